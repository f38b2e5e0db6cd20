/** The plans and figures that the simulations of routing share. */
import type { StrategyName } from '../../../src/query-protocol/core/strategy-names.ts'
import type { PlainStrategy } from './plain-balancer.ts'

/** The router or baseline that decides, and the nodes that have clients. */
export interface Routing {
  /**
   * `mesh`: every node has a copy, and clients. `gateway`: they all ask one node without a copy.
   */
  readonly shape: 'mesh' | 'gateway'
  readonly strategy: StrategyName | PlainStrategy
  /** Every query asks to go to a peer. */
  readonly isRemotePreferred?: boolean
  readonly hedgeAfterMs?: number
}

export function isPlain(strategy: StrategyName | PlainStrategy): strategy is PlainStrategy {
  return strategy === 'plain round robin' || strategy === 'plain least connections'
}

export type Figures = Readonly<Record<string, number>>

export const percent =
  (digits: number) =>
  (value: number): string =>
    `${(100 * value).toFixed(digits)} %`
