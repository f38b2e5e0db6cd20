/**
 * Evens out the reads of PostgreSQL sessions among copies. A session keeps its connection between
 * transactions, and no server refuses its statements, so a queue would grow at one copy for the
 * seconds that load reports take. The entry node knows at once how many of its statements each
 * copy has, and moves a read if that halves its wait:
 *
 *     reliefRatio × (statements there + 1) ≤ statements here
 *
 * A session that needs a new connection anyway takes the copy with the fewest statements.
 *
 * An overloaded copy takes such reads only from another overloaded one, or from a crowded one.
 * Otherwise the last copy below its threshold would get the whole load.
 */
import { eligibilityOf, tiers } from './candidates.ts'
import { findObstacle } from './local-obstacle.ts'
import type { RoutingOptions } from './options.ts'
import type { LocalView, PeerView, RouteRequest } from './types.ts'

/** From this many statements on, sessions wait for a connection of a default pool. */
const CROWDED = 8

export interface LessBusyInput {
  readonly request: RouteRequest
  readonly local: LocalView
  readonly peers: () => readonly PeerView[]
  readonly options: RoutingOptions
}

/** The copy where the read would run. */
export interface BusyCopy {
  readonly peerId: string
  /** Recent duration of this node's statements there. */
  readonly statementMs: number
  /** Whether the session has a connection there, which a move would give up. */
  readonly isConnected: boolean
}

/** Returns the copy that should take the read instead; null if there is none. */
export function lessBusy(
  from: BusyCopy,
  statementsAt: (peerId: string) => number,
  { request, local, peers, options }: LessBusyInput,
): LocalView | PeerView | null {
  const { localOnly, preferRemote, pinnedTo, stickTo } = request.hints
  if (request.access !== 'read' || localOnly || (pinnedTo ?? stickTo) !== null) return null
  const obstacle = findObstacle(request, local)?.kind
  const isLocal = from.peerId === local.peerId
  if (isLocal && obstacle !== 'overload') return null
  const all = peers()
  const peer = all.find(({ peerId }) => peerId === from.peerId)
  const statements = statementsAt(from.peerId)
  const { fresh, stale, overloaded } = tiers(all, eligibilityOf(request, local, options))
  const takesOverloaded = isLocal || peer?.overloaded === true || statements >= CROWDED
  // A longer way must not use up the time that the move saves.
  const withinMs = (peer?.latencyMs ?? 0) + Math.min(options.tieMsMax, from.statementMs / 2)
  const copies: Array<LocalView | PeerView> = [
    ...fresh,
    ...stale,
    ...(takesOverloaded ? overloaded.filter(({ state }) => state === 'alive') : []),
  ].filter(({ latencyMs }) => latencyMs !== null && latencyMs <= withinMs)
  if (obstacle === undefined) copies.unshift(local)
  else if (obstacle === 'overload' && takesOverloaded && !preferRemote) copies.push(local)
  let best: LocalView | PeerView | null = null
  for (const copy of copies)
    if (best === null || statementsAt(copy.peerId) < statementsAt(best.peerId)) best = copy
  const ratio = from.isConnected ? options.reliefRatio : 1
  return best !== null && ratio * (statementsAt(best.peerId) + 1) <= statements ? best : null
}
