/** The input of a plan's rules (plan-route.ts), and the order of copies that they work out. */
import type { Random } from '../../../base/core/random.ts'
import type { RoutePrice } from '../../../query-protocol/core/route-explanation.ts'
import type { RoutingOptions } from './options.ts'
import type { RoutingStrategy } from './strategies/strategy.ts'
import type {
  LastResort,
  LoadShare,
  LocalView,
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
}

export interface Choice {
  /** The peers to ask, the first one first. */
  readonly chain: readonly PeerView[]
  /** The outcome if there is no peer, or none answers. */
  readonly otherwise: 'local' | 'local-overloaded' | RefusalCode
  readonly reason: string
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
