/**
 * Groups alerts by their cause. A failed node or a lost network raises several alerts, but is shown
 * as one cause.
 */
import type { AvoidedCopy } from '../../../../databases/copies/core/trouble.ts'
import type { LiveMemberView } from '../../../live-views.ts'
import type { AlertView } from '../../../alerts/views.ts'
import { alertKey, type DashboardState } from './dashboard-state.ts'
import { movedWrites } from './moved-writes.ts'
import { asSentence } from './sentence.ts'

/** The page of the node or database to look at. */
export interface SubjectPage {
  readonly page: 'node' | 'database'
  readonly name: string
}

/** Databases that a failed node has left in the same state. */
export interface Consequence {
  readonly title: string
  readonly databases: readonly string[]
}

export interface Cause {
  readonly key: string
  readonly weight: 'bad' | 'warning' | 'plain'
  /** Null for the mesh as a whole. */
  readonly subjectPage: SubjectPage | null
  /** Follows the name of the node or database; empty when `detail` says it all. */
  readonly title: string
  readonly detail: string
  /** Moved writes, then the worst trouble; absent for alerts and restarts. */
  readonly consequences?: readonly Consequence[]
  readonly sinceWallMs: number | null
  readonly isDrill: boolean
  /** True if an operator ordered it or it is over, so nobody needs to act. */
  readonly isHarmless?: true
}

type CauseSource = Pick<DashboardState, 'live' | 'alerts' | 'events'>

/** Titles of the alert rules about a database that has lost a copy, the worst first. */
const consequenceTitles = new Map([
  ['noReadyCopy', 'No ready copy'],
  ['noPrimary', 'No primary'],
  ['lastCopy', 'One copy left'],
])

/** A partition is noticed after its first members have failed. */
const partitionNoticeMs = 60_000
/** A failover stays this long in the list if its node is up. */
const failoverShownMs = 300_000

/**
 * Returns the mesh's causes first, then failed nodes, other alerts by severity, avoided copies, and
 * last what needs no action: drills, recent failovers and a restart.
 */
export function causesOf({ live, alerts, events }: CauseSource): Cause[] {
  if (live === null) return []
  // The page's own list of alerts is newer than the live state, but cut after the first hundred.
  const all = new Map([...alerts, ...live.alerts, ...alerts].map((one) => [alertKey(one), one]))
  const firing = [...all.values()].filter(({ state }) => state === 'firing')
  const failed = live.members.filter(({ state }) => state === 'failed')
  const lost = failed.filter((member) => isBeyondPartition(member, live.partition))
  const lostNames = new Set(lost.map(({ name }) => name))
  const failedNames = new Set(failed.map(({ name }) => name))
  const mesh = meshCause({ live, firing, lost })
  const isMeshAlert = ({ rule }: AlertView): boolean => rule === 'quorum' || rule === 'partition'
  const reasonOf = ({ peerId }: LiveMemberView): string =>
    events.find(({ event }) => event.type === 'member-failed' && event.record.peerId === peerId)
      ?.event.reason ?? ''
  const failovers = events.flatMap(({ event }) =>
    event.type === 'failover' && event.atWallMs > live.atWallMs - failoverShownMs ? event : [],
  )
  // A server may call itself primary although the mesh sends it no writes.
  const takesWrites = (database: string): boolean =>
    !firing.some(({ rule, subject }) => rule === 'noPrimary' && subject === database)
  const movesOf = (nodes: readonly LiveMemberView[]): Consequence[] =>
    [...movedWrites(nodes, live.members, failovers)]
      .map(([to, names]) => ({
        title: `Writes now go to ${to}`,
        databases: names.filter(takesWrites),
      }))
      .filter(({ databases }) => databases.length > 0)
  return [
    ...(mesh === null ? [] : [{ ...mesh, consequences: movesOf(lost) }]),
    ...failed
      .filter(({ name }) => !lostNames.has(name))
      .map((member) =>
        failureCause(member, { firing, reason: reasonOf(member), moves: movesOf([member]) }),
      ),
    ...firing
      // The live state has the same copies, and has them before the alert fires.
      .filter(({ rule }) => rule !== 'copyAvoided')
      .filter(
        (alert) =>
          alert.isDrill ||
          !((mesh !== null && isMeshAlert(alert)) || failedNames.has(nodeOf(alert))),
      )
      .map((alert) => alertCause(alert, live.members)),
    ...(live.avoidedCopies ?? []).map(avoidedCause),
    ...live.members.flatMap((member) => {
      const failover = failovers.find(({ peerId }) => peerId === member.peerId)
      if (failover === undefined || member.state === 'failed') return []
      const moves = movesOf([member])
      return moves.length === 0 ? [] : failoverCause(member, failover.atWallMs, moves)
    }),
    ...(live.restart === undefined ? [] : [restartCause(live.restart)]),
  ].sort((one, other) => Number(needsNobody(one)) - Number(needsNobody(other)))
}

export function countCauses(causes: readonly Cause[]): number {
  return causes.filter((cause) => !needsNobody(cause)).length
}

function needsNobody({ isDrill, isHarmless }: Cause): boolean {
  return isDrill || isHarmless === true
}

function avoidedCause(copy: AvoidedCopy): Cause {
  const { database, peerId, name, reason, nextStep, sinceWallMs } = copy
  return {
    key: `avoided ${database} ${peerId}`,
    weight: 'warning',
    subjectPage: { page: 'database', name: database },
    title: '',
    detail: `The copy at ${name} ${reason}. ${nextStep}`,
    sinceWallMs,
    isDrill: false,
  }
}

/** The node has returned, or only its database server has failed. */
function failoverCause(
  { peerId, name }: LiveMemberView,
  sinceWallMs: number,
  consequences: readonly Consequence[],
): Cause {
  return {
    key: `failover ${peerId}`,
    weight: 'plain',
    subjectPage: { page: 'node', name },
    title: 'was replaced as primary',
    detail: '',
    consequences,
    sinceWallMs,
    isDrill: false,
    isHarmless: true,
  }
}

function restartCause({
  node,
  restarted,
  nodes,
  startedWallMs,
}: NonNullable<NonNullable<DashboardState['live']>['restart']>): Cause {
  return {
    key: 'restart',
    weight: 'plain',
    subjectPage: node === null ? null : { page: 'node', name: node },
    title: node === null ? 'Rolling restart' : 'restarts',
    detail: `${restarted} of ${nodes} nodes are back.`,
    sinceWallMs: startedWallMs,
    isDrill: false,
    isHarmless: true,
  }
}

function isBeyondPartition(
  { stateSinceWallMs }: LiveMemberView,
  partition: NonNullable<DashboardState['live']>['partition'],
): boolean {
  return partition !== null && stateSinceWallMs >= partition.sinceWallMs - partitionNoticeMs
}

function meshCause({
  live: { hasQuorum, partition },
  firing,
  lost,
}: {
  readonly live: NonNullable<DashboardState['live']>
  readonly firing: readonly AlertView[]
  readonly lost: readonly LiveMemberView[]
}): Cause | null {
  if (hasQuorum && partition === null) return null
  const alert = firing.find(({ rule }) => rule === (partition === null ? 'quorum' : 'partition'))
  const names = lost.map(({ name }) => name)
  const lostText =
    names.length > 4
      ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more`
      : names.join(', ')
  const detail = [
    partition === null
      ? 'This node reaches too few members.'
      : `${partition.away} ${partition.away === 1 ? 'node' : 'nodes'} became unreachable together${lostText === '' ? '' : ` (${lostText})`}; ${partition.reachable} on this side, including this node.`,
    hasQuorum ? '' : 'The minority policy decides which queries this node serves.',
  ]
  return {
    key: 'mesh',
    weight: 'bad',
    subjectPage: null,
    title: [
      hasQuorum ? '' : 'No quorum',
      partition === null ? '' : hasQuorum ? 'Partition' : 'partition',
    ]
      .filter((text) => text !== '')
      .join(', '),
    detail: detail.filter((text) => text !== '').join(' '),
    sinceWallMs: partition?.sinceWallMs ?? alert?.sinceWallMs ?? null,
    isDrill: false,
  }
}

function failureCause(
  { peerId, name, stateSinceWallMs }: LiveMemberView,
  {
    firing,
    reason,
    moves,
  }: {
    readonly firing: readonly AlertView[]
    readonly reason: string
    readonly moves: readonly Consequence[]
  },
): Cause {
  const related = firing.filter((alert) => !alert.isDrill && nodeOf(alert) === name)
  const consequences = [...consequenceTitles].map(([rule, title]) => ({
    title,
    databases: related
      .filter((alert) => alert.rule === rule)
      .map(({ subject }) => subject)
      .sort((one, other) => one.localeCompare(other, 'en', { numeric: true })),
  }))
  return {
    key: `node ${peerId}`,
    weight: 'bad',
    subjectPage: { page: 'node', name },
    title: 'failed',
    detail: asSentence(reason),
    consequences: [...moves, ...consequences.filter(({ databases }) => databases.length > 0)],
    sinceWallMs: stateSinceWallMs,
    isDrill: false,
  }
}

function alertCause(alert: AlertView, members: readonly LiveMemberView[]): Cause {
  const { rule, subject, severity, summary, sinceWallMs, isDrill } = alert
  return {
    key: `alert ${rule} ${subject} ${isDrill}`,
    weight: isDrill ? 'plain' : severity === 'critical' ? 'bad' : 'warning',
    subjectPage: pageOf(alert, members),
    title: '',
    detail: summary,
    sinceWallMs,
    isDrill,
  }
}

/** Returns the node or database that the alert is about: by default the node that reports it. */
function pageOf(alert: AlertView, members: readonly LiveMemberView[]): SubjectPage | null {
  const node = nodeOf(alert)
  // No member announces a database of listed servers. Their alerts are about `NAME at ADDRESS`.
  if (['serverDown', 'serverLag', 'noPrimary', 'noReadyCopy', 'lastCopy'].includes(alert.rule))
    return { page: 'database', name: alert.subject.replace(/ .*/, '') }
  const isDatabase = members.some(({ databases }) =>
    databases.some(({ name }) => name === alert.subject),
  )
  if (isDatabase) return { page: 'database', name: alert.subject }
  const name = members.some((member) => member.name === node)
    ? node
    : members.find(({ isLocal }) => isLocal)?.name
  return name === undefined ? null : { page: 'node', name }
}

/** Rules about a peer name it as their subject. */
function nodeOf({ subject, node }: AlertView): string {
  return node ?? subject
}
