/** The top of the page of a database: its copies, and how far they are behind. */
import type { LiveMemberView } from '../../../../live-views.ts'
import type { DatabaseCopyView, NodeView } from '../../../../../databases/views.ts'
import { conditionOf, conditionWord } from '../../state/condition.ts'
import type { DashboardState } from '../../state/dashboard-state.ts'
import { hasOwnRow } from '../../state/database-copies.ts'
import { type DatabaseSummary, summaryOf } from '../../state/database-summary.ts'
import { hrefOf } from '../../state/route.ts'
import { asSentence } from '../../state/sentence.ts'
import { type RowOfTexts, TextTable } from './changing-parts.ts'
import { CostliestPart } from './costliest-part.ts'
import { ForecastPart } from './forecast-part.ts'
import { ReadsPart } from './reads-part.ts'
import { element, emptyNote, setText } from '../elements.ts'
import { formatBytes, formatMs, formatPercent, formatRate, UNKNOWN } from '../format.ts'
import { roleWord } from '../../state/role-word.ts'

export class DatabasePage {
  readonly #name = element('h2', { tabindex: '-1' })
  readonly #state = element('span', { class: 'details-state' })
  readonly #why = element('p', { class: 'details-why' })
  readonly #copies = new TextTable('Copies', [
    ['Node', 'name'],
    ['Status', ''],
    ['Role', ''],
    ['Ready', ''],
    ['Lag', 'number'],
    ['Round trip', 'number'],
    ['CPU', 'number'],
    ['In flight', 'number'],
    ['Reason', 'why'],
  ])
  readonly #replication = new TextTable('Source and followers', [
    ['Node', 'name'],
    ['State', ''],
    ['Sequence', 'number'],
    ['Sent', 'number'],
    ['Received', 'number'],
    ['Disk', 'number'],
    ['Problem', 'why'],
  ])
  readonly #replicationHead = element('h3')
  readonly #reads = new ReadsPart()
  readonly #costliest = new CostliestPart()
  readonly #forecast = new ForecastPart()
  readonly #takeover = element('p', { class: 'details-why lines' })
  readonly element = element(
    'div',
    { class: 'details' },
    element('div', { class: 'details-head' }, this.#name, this.#state),
    this.#why,
    element('h3', {}, 'Copies'),
    this.#copies.element,
    this.#reads.element,
    this.#costliest.element,
    this.#replicationHead,
    this.#takeover,
    this.#replication.element,
    this.#forecast.element,
  )
  readonly unknown = emptyNote(
    'No node serves this database',
    'Check its name; rdb db:databases shows the databases of the mesh.',
  )

  /** Returns whether the mesh has the database. */
  draw(state: DashboardState, database: string): boolean {
    const { live, details, databases, queries } = state
    const known = databases.find(({ name }) => name === database)
    const summary = live === null ? null : summaryOf(database, live, queries, known)
    if (live === null || summary === null) return false
    setText(this.#name, database)
    setText(this.#state, summaryText(summary))
    const differences = (known?.differences ?? []).map((difference) => difference.summary)
    setText(this.#why, differences.map(asSentence).join(' '))
    this.#why.hidden = differences.length === 0
    const views = new Map(details?.copies.map((copy) => [copy.peerId, copy]))
    const ready = new Map(known?.copies.map((copy) => [copy.peerId, copy]))
    this.#copies.draw([
      ...(details?.copies ?? []).filter(({ isListed }) => isListed).map(serverRow),
      ...live.members
        .filter((member) => hasOwnRow(member, known))
        .filter((member) => member.databases.some(({ name }) => name === database))
        .map((member) =>
          copyRow(member, {
            database,
            view: views.get(member.peerId),
            copy: ready.get(member.peerId),
          }),
        ),
    ])
    this.#reads.draw(details?.reads)
    this.#costliest.draw(details?.costliest)
    this.#drawReplication(details?.copies ?? [])
    this.#forecast.draw(details?.forecasts.find((series) => series.database === database))
    return true
  }

  #drawReplication(nodes: readonly NodeView[]): void {
    const rows = nodes.flatMap(replicationRow)
    const { identity = null, epoch = null } =
      nodes.find(({ replication }) => replication?.activity === 'serving')?.replication ?? {}
    const stamp = identity === null ? '' : ` · identity ${identity}, epoch ${epoch ?? UNKNOWN}`
    setText(this.#replicationHead, `Source and followers${stamp}`)
    this.#replicationHead.hidden = this.#replication.element.hidden = rows.length === 0
    this.#replication.draw(rows)
    const sentences = nodes.flatMap(({ notes = [] }) => notes)
    setText(this.#takeover, sentences.join('\n'))
    this.#takeover.hidden = sentences.length === 0
  }
}

function replicationRow({ name, peerId, replication }: NodeView): RowOfTexts[] {
  if (replication === undefined) return []
  const { activity, progress, sequence, diskBytes, problem } = replication
  const share =
    progress === null
      ? ''
      : ` ${formatBytes(progress.doneBytes)} of ${formatBytes(progress.totalBytes)}`
  const cells = [
    name,
    activity + share,
    String(sequence ?? UNKNOWN),
    formatBytes(replication.sentBytes),
    formatBytes(replication.receivedBytes),
    diskBytes === null ? UNKNOWN : formatBytes(diskBytes),
    problem === null ? '' : `${problem.reason}. ${problem.nextStep}`,
  ]
  return [{ key: peerId, href: hrefOf({ page: 'node', name, query: '' }), cells }]
}

/** Returns "3 copies, 2 up · primary paris-a · 12.4 queries/s from here". */
export function summaryText({ copies, up, primaries, queriesPerSecond }: DatabaseSummary): string {
  return [
    `${copies === 1 ? '1 copy' : `${copies} copies`}${up === copies ? '' : `, ${up} up`}`,
    // Databases of data files have none.
    ...(primaries.length === 0
      ? []
      : [`${primaries.length === 1 ? 'primary' : 'primaries'} ${primaries.join(', ')}`]),
    `${formatRate(queriesPerSecond)} queries/s from here`,
  ].join(' · ')
}

function serverRow(server: NodeView): RowOfTexts {
  const { name, beside, status, overloaded, drill } = server
  return {
    // A row keeps its link, so another peer needs another row.
    key: `${name} ${beside?.name ?? ''}`,
    ...(beside && { href: hrefOf({ page: 'node', name: beside.name, query: '' }) }),
    condition: status,
    cells: [
      beside === undefined ? name : `${name} beside ${beside.name}`,
      status === 'unhealthy'
        ? 'Down'
        : conditionWord({ state: 'alive', status, overloaded, isDrill: drill }),
      status === 'unhealthy' ? UNKNOWN : server.role,
      status === 'unhealthy' ? 'no' : 'yes',
      formatMs(server.lagMs),
      formatMs(server.latencyMs),
      formatPercent(server.cpuPercent),
      String(server.inFlight ?? UNKNOWN),
      asSentence(server.statusReason ?? ''),
    ],
  }
}

function copyRow(
  member: LiveMemberView,
  {
    database,
    view,
    copy,
  }: {
    readonly database: string
    readonly view: NodeView | undefined
    readonly copy: DatabaseCopyView | undefined
  },
): RowOfTexts {
  const offered = member.databases.find(({ name }) => name === database)
  const role = offered === undefined ? '' : roleWord(offered)
  const isGone = member.state === 'failed' || member.state === 'left'
  // A member is also degraded while reads avoid its copy of a different database.
  const isWellHere =
    member.status === 'degraded' && !member.overloaded && view?.status === 'healthy'
  const rated = isWellHere ? { ...member, status: view.status } : member
  return {
    key: member.peerId,
    href: hrefOf({ page: 'node', name: member.name, query: '' }),
    condition: conditionOf(rated),
    cells: [
      member.name,
      conditionWord(rated),
      role,
      isGone ? 'no' : copy === undefined ? UNKNOWN : copy.ready ? 'yes' : 'no',
      role.endsWith('primary') ? UNKNOWN : formatMs(view?.lagMs ?? null),
      member.isLocal ? 'here' : formatMs(member.latencyMs),
      formatPercent(member.cpuPercent),
      String(member.inFlight ?? UNKNOWN),
      asSentence(view?.statusReason ?? ''),
    ],
  }
}
