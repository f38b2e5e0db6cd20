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
import { findObstacle } from './local-obstacle.ts'
import type { RoutingOptions } from './options.ts'
import type { LocalView, PeerView, RouteRequest } from './types.ts'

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
const BUSY_CPU_PERCENT = 50

export interface LessBusyInput {
  readonly request: RouteRequest
  readonly local: LocalView
  readonly peers: () => readonly PeerView[]
  readonly options: RoutingOptions
  /** The read is too cheap to leave the local copy. */
  readonly isCheap?: boolean
}

/** The copy where the read would run. */
export interface BusyCopy {
  readonly peerId: string
  /** Recent duration of this node's statements there. */
  readonly statementMs: number
  /** Whether the session has a connection there, which a move would give up. */
  readonly isConnected: boolean
}

export interface SessionFigures {
  readonly statementsAt: (peerId: string) => number
  /**
   * The shortest recent round trip, because a busy host inflates the others. Null if unmeasured.
   */
  readonly distanceMsTo: (peerId: string) => number | null
  /** Whether the local copy has relieved an overload by sharing its reads, and still needs to. */
  readonly isSharing: boolean
  /** Whether the next read would wait for a core at the local copy. */
  readonly hasQueue: boolean
  /** The reads that wait for the primary's position now, and for a recent question on average. */
  readonly waitingForPosition?: { readonly now: number; readonly mean: number } | undefined
}

/** Returns the copy that should take the read instead; null if there is none. */
export function lessBusy(
  from: BusyCopy,
  figures: SessionFigures,
  { request, local, peers, options, isCheap }: LessBusyInput,
): LocalView | PeerView | null {
  const { localOnly, preferRemote, pinnedTo, stickTo } = request.hints
  if (request.access !== 'read' || localOnly || (pinnedTo ?? stickTo) !== null) return null
  const obstacle = findObstacle(request, local)?.kind
  const isShared = obstacle === 'overload' || (obstacle === undefined && figures.isSharing)
  const isLocal = from.peerId === local.peerId
  if (isLocal && (!isShared || isCheap === true)) return null
  const source = isLocal ? local : peers().find(({ peerId }) => peerId === from.peerId)
  if (source === undefined) return null
  const { now: waiting = 0, mean = 0 } = figures.waitingForPosition ?? {}
  const holdsUpReplicas = ({ peerId, role }: LocalView | PeerView): boolean =>
    mean >= SHARED_QUESTION_READS && role === 'primary' && peerId !== local.peerId
  const statementsAt = (copy: LocalView | PeerView): number => {
    const { peerId, role } = copy
    if (holdsUpReplicas(copy))
      return (figures.statementsAt(peerId) + waiting + 1) * ASKED_PRIMARY_WEIGHT - 1
    const peerWeight = role === 'primary' ? PRIMARY_WEIGHT : 1
    const sharedWeight = figures.hasQueue ? QUEUED_LOCAL_WEIGHT : LOCAL_WEIGHT
    const ownWeight = isShared ? sharedWeight : 1
    return (
      (figures.statementsAt(peerId) + 1) * (peerId === local.peerId ? ownWeight : peerWeight) - 1
    )
  }
  const statements = statementsAt(source)
  if (statements <= (isShared ? 0 : 1)) return null
  const isCrowded = figures.statementsAt(from.peerId) >= CROWDED
  const isPressed =
    source.overloaded ||
    isCrowded ||
    (holdsUpReplicas(source) && (source.cpuPercent ?? 0) >= BUSY_CPU_PERCENT)
  const queued = isLocal && figures.hasQueue ? figures.statementsAt(from.peerId) : -1
  const takesRead = ({ peerId, cpuPercent, memoryPercent }: LocalView | PeerView): boolean =>
    isPressed ||
    figures.statementsAt(peerId) <= queued ||
    Math.max(cpuPercent ?? 100, memoryPercent ?? 100) < (source.cpuPercent ?? 0)
  const eligibility = eligibilityOf(request, local, options)
  const { fresh, stale, degraded, overloaded } = tiers(peers(), eligibility)
  const seemingFar = figures.hasQueue
    ? degraded.filter((peer) => !isSlow(peer, eligibility.slowFromMs))
    : []
  // A longer way must not use up the time that the move saves.
  const withinMs =
    (isLocal ? 0 : (figures.distanceMsTo(from.peerId) ?? 0)) +
    Math.max(options.tieMs, Math.min(isCrowded ? Infinity : options.tieMsMax, from.statementMs / 2))
  const copies: Array<LocalView | PeerView> = [
    ...fresh,
    ...stale,
    ...[...seemingFar, ...overloaded].filter((peer) => peer.state === 'alive' && takesRead(peer)),
  ].filter(({ peerId }) => (figures.distanceMsTo(peerId) ?? Infinity) <= withinMs)
  const hasRoom = !source.overloaded || ('isCalm' in source && source.isCalm === true)
  const mayReturn = takesRead(local) && !preferRemote && !(figures.hasQueue && hasRoom)
  if (obstacle === undefined) copies.unshift(local)
  else if (obstacle === 'overload' && mayReturn) copies.push(local)
  let best: LocalView | PeerView | null = null
  for (const copy of copies)
    if (best === null || statementsAt(copy) < statementsAt(best)) best = copy
  if (best === null) return null
  const ratio = from.isConnected && statementsAt(best) > 0 ? options.reliefRatio : 1
  return ratio * (statementsAt(best) + 1) <= statements ? best : null
}
