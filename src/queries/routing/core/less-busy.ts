/**
 * Evens out reads among copies. A queue would grow at one copy for the seconds that load reports
 * take, but the entry node knows at once how many of its statements each copy has. A PostgreSQL
 * session keeps its connection between transactions, and moves only to an idle copy, or if that
 * halves its wait:
 *
 *     reliefRatio × (statements there + 1) ≤ statements here
 *
 * A query, or a session that needs a new connection, takes the copy with the fewest statements.
 *
 * All statements pass through the entry node, so a queue at its own copy delays those at the peers,
 * too. While it shares its load, that copy therefore counts as several times as busy.
 *
 * An overloaded copy takes such reads only from one that is overloaded, crowded or more loaded,
 * or from a local queue that is at least as long as its own. Otherwise the last copy below its
 * threshold would get the whole load.
 *
 * A busy entry node makes its peers look worse than they are: their round trips grow, and their
 * statements wait for this node. So a peer that only seems far takes reads like an overloaded one,
 * and a local queue takes none back from a peer that has room.
 */
import { eligibilityOf, isSlow, tiers } from './candidates.ts'
import { withFirst, type Choice, type Situation } from './choice.ts'
import { findObstacle, prefersRemote } from './local-obstacle.ts'
import { hasPrices } from './prices.ts'
import { nearest } from './strategies/nearest.ts'
import type { LocalView, PeerView } from './types.ts'

/** A move costs about a millisecond, so sessions with quicker statements than this stay. */
export const WORTH_MOVING_MS = 5
/** From this many statements on, sessions wait for a connection of a default pool. */
export const CROWDED = 8
const LOCAL_WEIGHT = 3
/** With all cores in use, a further local read takes the CPU that this node needs to feed peers. */
const QUEUED_LOCAL_WEIGHT = 8
/** After a read at the primary, the next one at a replica must ask the primary for its position. */
const PRIMARY_WEIGHT = 1.5
/**
 * Once this many reads share each question for the primary's position, a queue there holds up the
 * replicas, too. The primary then weighs more, and counts those reads as its own. If its CPU is
 * busy, it also passes reads to overloaded replicas.
 */
const SHARED_QUESTION_READS = 2.5
const ASKED_PRIMARY_WEIGHT = 4
export const BUSY_CPU_PERCENT = 50

/** The statements of this node's clients at one node. */
export interface NodeStatements {
  /** Statements that run there, or wait for a connection there. */
  count: number
  recentMs: number
}

/** The waits at the copies, which this node knows at once from its own statements. */
export interface Queues {
  /** A session stays for many statements, so even short ones are worth the least busy copy. */
  readonly isSession: boolean
  readonly at: (peerId: string) => NodeStatements
  /** The shortest recent round trip, since a busy host inflates the others. Null if unmeasured. */
  readonly distanceMsTo: (peerId: string) => number | null
  /** Whether the local copy has relieved an overload by sharing its reads, and still needs to. */
  readonly isSharing: boolean
  /** Whether the next read would wait for a core at the local copy. */
  readonly hasQueue: boolean
  /** The reads that wait for the primary's position now, and for a recent question on average. */
  readonly waitingForPosition: { readonly now: number; readonly mean: number }
  /** How long a replica would wait for that position; null if not at all, or hardly. */
  readonly questionMs: number | null
  /** Whether this node's short reads would queue if they all ran at the primary. */
  readonly isPrimaryBusy: boolean
}

export function isBusy({ count, recentMs }: NodeStatements, isLocal: boolean): boolean {
  return recentMs >= WORTH_MOVING_MS && (count > 0 || isLocal)
}

/** Sessions, hints, prices and other strategies than the default keep their own choice. */
export function followsQueues({ request, local, peers, strategy }: Situation): boolean {
  const { localOnly, pinnedTo, stickTo } = request.hints
  const isFree = request.access === 'read' && !localOnly && (pinnedTo ?? stickTo) === null
  return isFree && strategy.name === nearest.name && !hasPrices(local, peers())
}

export function byQueues(usual: Choice, situation: Situation, queues: Queues): Choice | null {
  const { request, local } = situation
  const isLocal = usual.chain.length === 0
  const { peerId } = usual.chain[0] ?? local
  if (!isBusy(queues.at(peerId), isLocal) && (isLocal || !queues.isSession)) return null
  const copy = lessBusy({ peerId, isConnected: false }, situation, queues)
  if (copy === null) return null
  const cause =
    isLocal && usual.otherwise === 'local' ? 'Local reads have had to queue' : usual.reason
  const reason = `${cause}; ${copy.name} has the fewest statements from here`
  if ('latencyMs' in copy)
    return { ...usual, reason, chain: withFirst(copy, usual.chain), isRelief: copy.overloaded }
  const otherwise = findObstacle(request, local) === null ? 'local' : 'local-overloaded'
  return { ...usual, reason, chain: [], otherwise }
}

/**
 * Returns the copy that should take the read instead; null if there is none. `isConnected`: the
 * session has a connection at the present one, which a move would give up.
 */
export function lessBusy(
  from: { readonly peerId: string; readonly isConnected: boolean },
  situation: Situation,
  queues: Queues,
): LocalView | PeerView | null {
  const { request, local, peers, options } = situation
  const obstacle = findObstacle(request, local)?.kind
  const isShared = obstacle === 'overload' || (obstacle === undefined && queues.isSharing)
  const isLocal = from.peerId === local.peerId
  if (isLocal && (!isShared || request.costMs === 0)) return null
  if (!followsQueues(situation)) return null
  const source = isLocal ? local : peers().find(({ peerId }) => peerId === from.peerId)
  if (source === undefined) return null
  const { now: waiting, mean } = queues.waitingForPosition
  const holdsUpReplicas = ({ peerId, role }: LocalView | PeerView): boolean =>
    mean >= SHARED_QUESTION_READS && role === 'primary' && peerId !== local.peerId
  const statementsAt = (copy: LocalView | PeerView): number => {
    const { peerId, role } = copy
    if (holdsUpReplicas(copy))
      return (queues.at(peerId).count + waiting + 1) * ASKED_PRIMARY_WEIGHT - 1
    const peerWeight = role === 'primary' ? PRIMARY_WEIGHT : 1
    const sharedWeight = queues.hasQueue ? QUEUED_LOCAL_WEIGHT : LOCAL_WEIGHT
    const ownWeight = isShared ? sharedWeight : 1
    return (queues.at(peerId).count + 1) * (peerId === local.peerId ? ownWeight : peerWeight) - 1
  }
  const statements = statementsAt(source)
  if (statements <= (isShared ? 0 : 1)) return null
  const isCrowded = queues.at(from.peerId).count >= CROWDED
  const isPressed =
    source.overloaded ||
    isCrowded ||
    (holdsUpReplicas(source) && (source.cpuPercent ?? 0) >= BUSY_CPU_PERCENT)
  const queued = isLocal && queues.hasQueue ? queues.at(from.peerId).count : -1
  const takesRead = ({ peerId, cpuPercent, memoryPercent }: LocalView | PeerView): boolean =>
    isPressed ||
    queues.at(peerId).count <= queued ||
    Math.max(cpuPercent ?? 100, memoryPercent ?? 100) < (source.cpuPercent ?? 0)
  const eligibility = eligibilityOf(request, local, options)
  const { fresh, stale, degraded, overloaded } = tiers(peers(), eligibility)
  const seemingFar = queues.hasQueue
    ? degraded.filter((peer) => !isSlow(peer, eligibility.slowFromMs))
    : []
  // A longer way must not use up the time that the move saves.
  const withinMs =
    (isLocal ? 0 : (queues.distanceMsTo(from.peerId) ?? 0)) +
    Math.max(
      options.tieMs,
      Math.min(isCrowded ? Infinity : options.tieMsMax, queues.at(from.peerId).recentMs / 2),
    )
  const copies: Array<LocalView | PeerView> = [
    ...fresh,
    ...stale,
    ...[...seemingFar, ...overloaded].filter((peer) => peer.state === 'alive' && takesRead(peer)),
  ].filter(({ peerId }) => (queues.distanceMsTo(peerId) ?? Infinity) <= withinMs)
  const hasRoom = !source.overloaded || ('isCalm' in source && source.isCalm === true)
  const mayReturn = takesRead(local) && !prefersRemote(request) && !(queues.hasQueue && hasRoom)
  if (obstacle === undefined) copies.unshift(local)
  else if (obstacle === 'overload' && mayReturn) copies.push(local)
  let best: LocalView | PeerView | null = null
  for (const copy of copies)
    if (best === null || statementsAt(copy) < statementsAt(best)) best = copy
  if (best === null) return null
  const ratio = from.isConnected && statementsAt(best) > 0 ? options.reliefRatio : 1
  return ratio * (statementsAt(best) + 1) <= statements ? best : null
}
