/** The input (`Situation`) and the output (`Choice`) of the routing rules in decide.ts. */
import type { Random } from '../../../base/core/random.ts'
import type { RoutePrice } from '../../../query-protocol/core/route-explanation.ts'
import type { Measured } from './estimate/measured.ts'
import type { RoutingOptions } from './options.ts'
import type { RoutingStrategy } from './strategies/strategy.ts'
import type {
  LastResort,
  LoadShare,
  LocalView,
  ObstacleCode,
  PeerView,
  RefusalCode,
  RouteRequest,
} from './types.ts'

export interface Situation {
  readonly nowMs: number
  readonly request: RouteRequest
  readonly local: LocalView
  /**
   * Returns the remote copies, in any order. It is lazy, so that a local query does not pay for it.
   */
  readonly peers: () => readonly PeerView[]
  readonly random: Random
  readonly options: RoutingOptions
  readonly strategy: RoutingStrategy
  /**
   * This node's measurements of the copies, for response-time estimates. Absent for a query from a
   * peer, and for a database with several writable servers.
   */
  readonly measured?: Measured | undefined
  /** Whether a copy recently lacked commits that a read had to see. */
  readonly isBehind?: (peerId: string) => boolean
  /** True if a copy has already refused this read because it lacked commits the read must see. */
  readonly isDetour?: boolean
  /** True if the local copy was recently slow. It then keeps a read only if it has no queue. */
  readonly wasSlow?: boolean
  /** PeerId of a sick peer that should get this read, as a test of whether it has recovered. */
  readonly trialAt?: string | null
}

export interface Choice {
  /** The peers to try, in failover order. */
  readonly chain: readonly PeerView[]
  /** The fallback if `chain` is empty or no peer answers: run the query locally, or refuse it. */
  readonly otherwise: 'local' | 'local-overloaded' | RefusalCode
  /** Why the query leaves the local copy; absent if it stays, or leaves only for a price. */
  readonly obstacle?: ObstacleCode
  /** The first part of the explanation: the state of the local copy, such as its CPU usage. */
  readonly cause: string
  /** The second part of the explanation, appended to `cause`: why the first copy was chosen. */
  readonly because?: string
  /** True if this read stays local, but an identical read might go to a peer at any moment. */
  readonly mayLeave?: boolean
  /** True if the chosen peer is also overloaded, but still a better choice than this node. */
  readonly isRelief?: boolean
  readonly share?: LoadShare | null
  readonly lastResort?: LastResort | null
  readonly price?: RoutePrice
}

export function isRefusal(otherwise: Choice['otherwise']): otherwise is RefusalCode {
  return otherwise !== 'local' && otherwise !== 'local-overloaded'
}

export function withFirst(first: PeerView, chain: readonly PeerView[]): PeerView[] {
  return [first, ...chain.filter((peer) => peer !== first)]
}
