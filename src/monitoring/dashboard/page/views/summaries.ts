/** Texts about the state of the mesh, for several views. */
import type { EventView } from '../../../events/views.ts'
import type { LiveStateView } from '../../../live-views.ts'
import type { AlertView } from '../../../alerts/views.ts'
import type { QueryRecord } from '../../../../queries/log/views.ts'
import { CONDITIONS, conditionName, conditionOf, conditionWord, isUp } from '../state/condition.ts'
import {
  type DashboardState,
  localMember,
  type Freshness,
  freshnessOf,
} from '../state/dashboard-state.ts'
import { formatClock, formatCount, formatMs } from './format.ts'

export interface Overview {
  readonly up: number
  readonly known: number
  readonly medianMs: number | null
  readonly farthestMs: number | null
  /** Members that are unhealthy or overloaded, except by a drill. */
  readonly attention: number
}

export function overviewOf({ members }: LiveStateView): Overview {
  const expected = members.filter(({ state }) => state !== 'left')
  const rtts = expected
    .flatMap((member) => (isUp(member) && !member.isLocal ? (member.latencyMs ?? []) : []))
    .sort((one, other) => one - other)
  return {
    up: expected.filter(isUp).length,
    known: expected.length,
    medianMs: rtts[Math.floor((rtts.length - 1) / 2)] ?? null,
    farthestMs: rtts.at(-1) ?? null,
    attention: expected.filter(
      (member) => !member.isDrill && (conditionOf(member) !== 'healthy' || member.overloaded),
    ).length,
  }
}

/** Returns "all healthy", "1 overloaded (drill)" or, for mixed conditions, "3 need attention". */
export function healthSummary({ members }: LiveStateView): string {
  const words = members
    .filter((member) => member.state !== 'left' && conditionOf(member) !== 'healthy')
    .map((member) => conditionWord(member).toLowerCase())
  if (words.length === 0) return 'all healthy'
  return `${words.length} ${new Set(words).size === 1 ? words[0] : 'need attention'}`
}

/** Returns "3 nodes: 2 healthy, 1 failed. Round trips from here: 0.31 ms to 12.4 ms." */
export function meshSentence({ members }: LiveStateView): string {
  const words = CONDITIONS.toReversed()
    .flatMap((condition) => members.filter((member) => conditionOf(member) === condition))
    .map((member) => conditionName(member).toLowerCase())
  const counts = [...new Set(words)].map(
    (word) => `${words.filter((other) => other === word).length} ${word}`,
  )
  const rtts = members.flatMap(({ latencyMs, isLocal }) => (isLocal ? [] : (latencyMs ?? [])))
  const range =
    rtts.length === 0
      ? 'No round trip is measured yet.'
      : `Round trips from here: ${formatMs(Math.min(...rtts))} to ${formatMs(Math.max(...rtts))}.`
  return `${formatCount(members.length, 'node')}: ${counts.join(', ')}. ${range}`
}

export type Weight = 'good' | 'bad' | 'warning' | 'plain'

const events: Readonly<Record<EventView['type'], readonly [words: string, weight: Weight]>> = {
  'member-joined': ['joined', 'good'],
  'member-updated': ['changed', 'plain'],
  'member-suspected': ['is suspected', 'warning'],
  'member-refuted': ['is no longer suspected', 'good'],
  'member-failed': ['failed', 'bad'],
  'member-left': ['left', 'plain'],
  'member-returning': ['is returning', 'warning'],
  'member-flapping': ['is flapping', 'warning'],
  'member-settled': ['is stable again', 'good'],
  'path-degraded': ['path degraded', 'warning'],
  'path-restored': ['path restored', 'good'],
  'partition-suspected': ['Partition suspected', 'bad'],
  'partition-healed': ['Partition healed', 'good'],
  'partition-ended': ['Partition ended', 'plain'],
  'quorum-lost': ['Quorum lost', 'bad'],
  'quorum-regained': ['Quorum regained', 'good'],
  'peer-ejected': ['Peer excluded from routing', 'warning'],
  'peer-returned': ['Peer included in routing again', 'good'],
  'hotspot-detected': ['Hotspot', 'warning'],
  'hotspot-ended': ['Hotspot ended', 'good'],
  'session-moved': ['Session moved to another server', 'warning'],
  'session-lost': ['Session ended with its server', 'warning'],
  failover: ['Failover', 'warning'],
  'server-joined': ['answers', 'good'],
  'server-failed': ['failed', 'bad'],
  'server-returned': ['is back', 'good'],
  'server-promoted': ['was promoted', 'warning'],
  'server-demoted': ['was demoted', 'warning'],
  'server-removed': ['was removed', 'plain'],
  'leader-elected': ['Leader elected', 'good'],
  'leader-lost': ['No leader', 'bad'],
  'group-founded': ['Coordination group founded', 'good'],
  'group-joined': ['Coordination group joined', 'plain'],
  'group-recovered': ['Coordination group recovered', 'warning'],
  'lease-acquired': ['Lease acquired', 'plain'],
  'lease-lost': ['Lease lost', 'warning'],
  'name-conflict': ['Name conflict', 'warning'],
  'name-conflict-ended': ['Name conflict ended', 'plain'],
  'restart-began': ['Rolling restart began', 'plain'],
  'node-restarting': ['Node restarts', 'plain'],
  'node-restarted': ['Node is back', 'good'],
  'restart-done': ['Rolling restart done', 'good'],
  'restart-stopped': ['Rolling restart stopped', 'bad'],
}

/** Returns a title such as "lyon-2 failed". Nodes of later versions may send unknown events. */
export function describeEvent(event: EventView): {
  readonly title: string
  readonly weight: Weight
} {
  const [words, weight] = (events as Partial<typeof events>)[event.type] ?? [event.type, 'plain']
  if ('record' in event) return { title: `${event.name} ${words}`, weight }
  if ('isListed' in event) return { title: `${event.node} ${words}`, weight }
  if (event.type === 'failover') return { title: `${words} of ${event.node}`, weight }
  const subject =
    'database' in event && event.database !== null
      ? (event.table ?? event.database)
      : 'keeper' in event
        ? event.name
        : 'lease' in event
          ? event.lease
          : null
  return { title: subject === null ? words : `${words}: ${subject}`, weight }
}

type RouteFields = 'decision' | 'executedBy' | 'latencyMs' | 'sentBy' | 'failedAttempts'

/** Returns where a query ran, such as "here" or "to lyon-2 (12 ms away)". */
export function routePhrase(query: Pick<QueryRecord, RouteFields>): string {
  return `${query.sentBy === null ? '' : `from ${query.sentBy}, `}${targetPhrase(query)}`
}

function targetPhrase({
  decision,
  executedBy,
  latencyMs,
  failedAttempts,
}: Pick<QueryRecord, RouteFields>): string {
  switch (decision) {
    case 'local':
      return 'here'
    case 'local-overloaded':
      return 'here, though overloaded'
    case 'refused':
      return 'refused'
    case 'failed':
      return 'before a decision'
    default:
      if (executedBy !== null)
        return `to ${executedBy.name}${latencyMs === null ? '' : ` (${formatMs(latencyMs)} away)`}`
      // The node does not record at which peer a query failed.
      return `to ${failedAttempts.map(({ name }) => name).join(', then to ') || 'a peer'}`
  }
}

/** Returns the text of an empty alert list, which gives no all-clear while disconnected. */
export function noAlerts(freshness: Freshness): {
  readonly title: string
  readonly detail: string
} {
  switch (freshness.kind) {
    case 'now':
      return { title: 'No alerts', detail: 'No alert rule is violated.' }
    case 'old':
      return {
        title: 'Not known',
        detail: `There were no alerts at ${formatClock(freshness.atWallMs)}, when the node last answered.`,
      }
    case 'unknown':
      return { title: 'Not known yet', detail: 'Alerts will appear when the node answers.' }
  }
}

export function alertCount(freshness: Freshness, alerts: readonly AlertView[]): string {
  if (freshness.kind === 'old') return `as of ${formatClock(freshness.atWallMs)}`
  const firing = alerts.filter(({ state, isDrill }) => state === 'firing' && !isDrill).length
  return alerts.length === 0 ? '' : `${firing} firing`
}

/** Shows an old state in grey, with its time. */
export function quorumPill(
  { hasQuorum }: LiveStateView,
  freshness: Freshness,
): { readonly text: string; readonly weight: Weight } {
  const text = hasQuorum ? 'Quorum' : 'No quorum'
  return freshness.kind === 'old'
    ? { text: `${text} at ${formatClock(freshness.atWallMs)}`, weight: 'plain' }
    : { text, weight: hasQuorum ? 'good' : 'bad' }
}

/** Returns the statement on one line. */
export function statementTitle({ sql }: Pick<QueryRecord, 'sql'>): string {
  return sql === '' ? '(SQL not recorded)' : sql.replace(/\s+/g, ' ').trim()
}

/** Returns a title such as "(3) paris-a", or "(1) paris-a: sales" on the page of a database. */
export function tabTitle(
  state: Pick<DashboardState, 'live' | 'connection' | 'route'>,
  causes: number,
): string {
  const { route } = state
  const local = localMember(state)?.name ?? ''
  const mark =
    freshnessOf(state).kind === 'old' ? '(not connected) ' : causes === 0 ? '' : `(${causes}) `
  const node = `${mark}${local === '' ? 'ReedBase Mesh' : local}`
  const page = 'name' in route ? route.name : route.page === 'overview' ? local : route.page
  return page === local ? node : `${node}: ${page}`
}
