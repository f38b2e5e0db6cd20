/** The input of a plan's rules (plan-route.ts), and the order of copies that they work out. */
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
  /** In any order. Not called for an unexplained query that runs here. */
  readonly peers: () => readonly PeerView[]
  readonly random: Random
  readonly options: RoutingOptions
  readonly strategy: RoutingStrategy
  /** Absent for a forwarded query, and where several servers take writes. */
  readonly measured?: Measured | undefined
  /** Whether a copy has lately lacked commits that reads had to see. */
  readonly isBehind?: (peerId: string) => boolean
  /** A copy has refused this read already, because it lacked such commits. */
  readonly isDetour?: boolean
  /** The local copy was slow a moment ago, so it keeps a read only if it has no queue. */
  readonly wasSlow?: boolean
  /** PeerId of a sick peer that should get this read, to show whether it is well again. */
  readonly trialAt?: string | null
}

export interface Choice {
  /** The peers to ask, the first one first. */
  readonly chain: readonly PeerView[]
  /** The outcome if there is no peer, or none answers. */
  readonly otherwise: 'local' | 'local-overloaded' | RefusalCode
  /** Why the query leaves the local copy; absent if it stays, or leaves only for a price. */
  readonly obstacle?: ObstacleCode
  /** The state of the local copy, which holds wherever the query runs. */
  readonly cause: string
  /** Continues `cause` with what has led to the first copy. It changes along with that copy. */
  readonly because?: string
  /** This read stays at the local copy, but an equal one may leave at any moment. */
  readonly mayLeave?: boolean
  /** The first peer is overloaded too, but better than this node. */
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
