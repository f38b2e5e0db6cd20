/** The page of a node: why and since when it is in its state, where it runs, and its databases. */
import type { MemberRecordView, MemberView } from '../../../../../mesh/membership/views.ts'
import type { DatabaseView } from '../../../../../databases/views.ts'
import type { EventView } from '../../../../events/views.ts'
import type { LiveMemberView, LiveStateView } from '../../../../live-views.ts'
import { conditionOf, conditionWord, isUp } from '../../state/condition.ts'
import { type DashboardState, endedWallMs, type ShownQuery } from '../../state/dashboard-state.ts'
import { hrefOf } from '../../state/route.ts'
import { asSentence } from '../../state/sentence.ts'
import { FactSheet, TextTable } from './changing-parts.ts'
import { ForecastPart } from './forecast-part.ts'
import { conditionMark, element, emptyNote, setText } from '../elements.ts'
import { EventList } from '../events-view.ts'
import {
  formatMoment,
  formatMs,
  formatPercent,
  formatPlace,
  formatSince,
  formatSpan,
  UNKNOWN,
} from '../format.ts'
import { routePhrase, statementTitle } from '../summaries.ts'
import { roleWord } from '../../state/role-word.ts'

const nearestShown = 4
const eventsShown = 20
const queriesShown = 5

export class NodePage {
  readonly #mark = element('span')
  readonly #name = element('h2', { tabindex: '-1' })
  readonly #state = element('span', { class: 'details-state' })
  readonly #why = element('p', { class: 'details-why' })
  readonly #facts = new FactSheet()
  readonly #databases = new TextTable('Databases of the node', [
    ['Database', 'name'],
    ['Role', ''],
    ['Ready', ''],
    ['Lag', 'number'],
    ['Engine', ''],
    ['Differs from', 'wraps'],
  ])
  readonly #noDatabase = element('p', { class: 'quiet' }, 'It has no copy of a database.')
  readonly #queries = new TextTable('Last queries to and from the node', [
    ['Statement', 'statement'],
    ['Database', ''],
    ['Route', 'wraps'],
    ['Duration', 'number'],
    ['Ended', 'number'],
  ])
  readonly #exchange = element(
    'div',
    { class: 'details-part' },
    element('h3', {}, 'Last queries to and from it'),
    this.#queries.element,
  )
  readonly #forecast = new ForecastPart()
  readonly #eventRegion = element('div', { class: 'details-events' })
  readonly #events = new EventList(this.#eventRegion, eventsShown, {
    title: 'No events',
    detail: 'Its joins, failures and returns will appear here.',
  })
  readonly element = element(
    'div',
    { class: 'details stacked' },
    element('div', { class: 'details-head' }, this.#mark, this.#name, this.#state),
    this.#why,
    this.#facts.element,
    element('h3', {}, 'Databases'),
    this.#databases.element,
    this.#noDatabase,
    this.#forecast.element,
    this.#exchange,
    element('h3', {}, 'Events'),
    this.#eventRegion,
    element('p', {}, this.#events.toggle),
  )
  readonly unknown = emptyNote(
    'This node is not a member',
    'It may have another name, or have left long ago.',
  )

  /** Returns whether the mesh has the node. */
  draw({ live, selected, details, events, databases, queries }: DashboardState): boolean {
    const member = live?.members.find(({ peerId }) => peerId === selected)
    if (live === null || member === undefined) return false
    const known = details?.members.find(({ record }) => record.peerId === selected) ?? null
    const own = events.filter(({ event }) =>
      'record' in event
        ? event.record.peerId === member.peerId
        : event.type === 'failover' && event.peerId === member.peerId,
    )
    const avoided = live.avoidedCopies?.find(({ peerId }) => peerId === selected)
    this.#drawHead(member, live)
    setText(
      this.#why,
      whyText(member, {
        events: own.map(({ event }) => event),
        statusReason: avoided
          ? `its copy of ${avoided.database} ${avoided.reason}`
          : (details?.copies.find(({ peerId }) => peerId === selected)?.statusReason ?? null),
        suspectedBy: known?.suspectedBy ?? [],
      }),
    )
    this.#why.hidden = this.#why.textContent === ''
    this.#facts.draw(factsOf(member, { live, known, events: own.map(({ event }) => event) }))
    this.#drawDatabases(member, known, databases)
    this.#forecast.draw(
      details?.forecasts.find(({ database }) => member.isLocal && database === null),
    )
    this.#drawQueries(member, queries, live.atWallMs)
    this.#events.draw(own)
    return true
  }

  #drawHead(member: LiveMemberView, { atWallMs }: LiveStateView): void {
    const condition = conditionOf(member)
    if (this.#mark.dataset['condition'] !== condition) {
      this.#mark.dataset['condition'] = condition
      this.#mark.replaceChildren(conditionMark(condition))
    }
    setText(this.#name, member.name)
    const { stateSinceWallMs, state } = member
    // A status may have changed later than the state.
    const since =
      stateSinceWallMs === undefined
        ? ''
        : state === 'alive'
          ? `, up for ${formatSpan(atWallMs - stateSinceWallMs)}`
          : ` ${formatSince(stateSinceWallMs, atWallMs)}`
    setText(this.#state, `${conditionWord(member)}${since}`)
  }

  #drawDatabases(
    member: LiveMemberView,
    known: MemberView | null,
    views: readonly DatabaseView[],
  ): void {
    const { databases, peerId } = member
    this.#databases.element.hidden = databases.length === 0
    this.#noDatabase.hidden = databases.length > 0
    const copies = new Map(
      views.map(({ name, copies }) => [name, copies.find((copy) => copy.peerId === peerId)]),
    )
    this.#databases.draw(
      databases.map((offered) => {
        const { name, differsFrom = [] } = offered
        const copy = isUp(member) ? copies.get(name) : { ready: false, lagMs: null }
        return {
          key: name,
          href: hrefOf({ page: 'database', name, query: '' }),
          cells: [
            name,
            roleWord(offered),
            copy === undefined ? UNKNOWN : copy.ready ? 'yes' : 'no',
            formatMs(copy?.lagMs ?? null),
            known?.record.databases.find((offer) => offer.name === name)?.engine ?? UNKNOWN,
            differsFrom.join(', ') || UNKNOWN,
          ],
        }
      }),
    )
  }

  /** Shows the last queries that the local node sent to the peer, or got from it. */
  #drawQueries(peer: LiveMemberView, queries: readonly ShownQuery[], nowMs: number): void {
    const exchanged = queries
      .filter(({ query }) => query.executedBy?.peerId === peer.peerId || query.sentBy === peer.name)
      .slice(0, queriesShown)
    this.#exchange.hidden = peer.isLocal || exchanged.length === 0
    this.#queries.draw(
      exchanged.map(({ key, query }) => ({
        key,
        cells: [
          statementTitle(query),
          query.database,
          routePhrase(query),
          formatMs(query.durationMs),
          formatMoment(endedWallMs(query), nowMs),
        ],
      })),
    )
  }
}

interface Sources {
  readonly live: LiveStateView
  readonly known: MemberView | null
  /** Events of this node, latest first. */
  readonly events: readonly EventView[]
}

function lastSeenText({ state }: LiveMemberView, { live, known, events }: Sources): string {
  const { atWallMs: nowMs } = live
  if (state === 'failed') {
    const failure = events.find((event) => event.type === 'member-failed')
    const unansweredMs = failure !== undefined && 'record' in failure ? failure.sinceProbeMs : null
    // The first unanswered probe came at most one probe interval after the last answer.
    return failure === undefined || unansweredMs === null
      ? ''
      : `before ${formatMoment(failure.atWallMs - unansweredMs, nowMs)}`
  }
  const ageMs = known?.load?.ageMs ?? null
  return ageMs === null ? '' : ageMs < 10_000 ? 'now' : `${formatSpan(ageMs)} ago`
}

function factsOf(
  member: LiveMemberView,
  { live, known, events }: Sources,
): ReadonlyArray<readonly [string, string]> {
  const { peerId, isLocal, latencyMs, cpuPercent, memoryPercent, inFlight, place } = member
  const { clockAheadMs = null, record } = known ?? {}
  return [
    ['Last seen', lastSeenText(member, { live, known, events })],
    ['Round trip', isLocal ? 'this node' : formatMs(isUp(member) ? latencyMs : null)],
    ['CPU', `${formatPercent(cpuPercent)}${member.isDrill === true ? ' (drill)' : ''}`],
    ['Memory', formatPercent(memoryPercent)],
    ['Queries in flight', String(inFlight ?? UNKNOWN)],
    ['Place', formatPlace(place)],
    ['Coordination', voteText(member)],
    ['Version', record === undefined ? '' : versionText(record)],
    ['Labels', record === undefined ? '' : labelsText(record)],
    [
      'Clock',
      clockAheadMs === null || Math.abs(clockAheadMs) < 1000
        ? ''
        : `${formatSpan(Math.abs(clockAheadMs))} ${clockAheadMs > 0 ? 'behind' : 'ahead of'} this node`,
    ],
    ['Nearest', isUp(member) ? nearestTo(peerId, live) : ''],
    ['Address', record?.tcpMultiaddrs.join('\n') ?? ''],
    ['PostgreSQL', isLocal ? (live.postgres ?? '') : ''],
    ['UDP', record === undefined ? '' : `${record.udpHost}:${record.udpPort}`],
    ['PeerId', peerId],
  ]
}

function voteText({ vote, voteProblem }: LiveMemberView): string {
  if (voteProblem !== undefined) return `cannot vote: ${voteProblem}`
  return vote === undefined ? '' : vote === 'leader' ? 'leads' : 'votes'
}

function nearestTo(peerId: string, { members, distances }: LiveStateView): string {
  const names = new Map(members.map((member) => [member.peerId, member.name]))
  return distances
    .filter(({ from, to }) => from === peerId || to === peerId)
    .sort((one, other) => one.rttMs - other.rttMs)
    .slice(0, nearestShown)
    .map(({ from, to, rttMs, isMeasured }) => {
      const name = names.get(from === peerId ? to : from) ?? ''
      return `${name} ${isMeasured ? '' : '≈ '}${formatMs(rttMs)}`
    })
    .join(', ')
}

/** Returns why the node is in its state; empty if it is healthy or nothing is known. */
function whyText(
  { state, status, overloaded }: Pick<LiveMemberView, 'state' | 'status' | 'overloaded'>,
  {
    events,
    statusReason,
    suspectedBy,
  }: {
    /** Events of this node, latest first. */
    readonly events: readonly EventView[]
    readonly statusReason: string | null
    readonly suspectedBy: readonly string[]
  },
): string {
  if (state === 'alive')
    return status === 'healthy' && !overloaded ? '' : asSentence(statusReason ?? '')
  const types = {
    failed: 'member-failed',
    suspect: 'member-suspected',
    left: 'member-left',
    joining: 'member-joined',
  } as const
  const event = events.find(({ type }) => type === types[state])
  const accusers =
    event !== undefined && 'suspectedBy' in event && event.suspectedBy !== null
      ? [event.suspectedBy, ...event.confirmedBy]
      : suspectedBy
  return [
    asSentence(event?.reason ?? ''),
    accusers.length === 0 ? '' : `Reported by ${accusers.join(', ')}.`,
  ]
    .filter((text) => text !== '')
    .join(' ')
}

/** Returns "disk=ssd, gpu"; empty without labels. */
function labelsText({ labels }: Pick<MemberRecordView, 'labels'>): string {
  return Object.entries(labels)
    .map(([key, value]) => (value === '' ? key : `${key}=${value}`))
    .join(', ')
}

/** Returns "0.3.0+ebb01667" like base/core/version-text.ts, which the browser cannot load. */
function versionText({ softwareVersion, softwareBuild }: MemberRecordView): string {
  return softwareBuild === undefined ? softwareVersion : `${softwareVersion}+${softwareBuild}`
}
