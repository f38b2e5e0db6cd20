/** The built-in routing strategies, which a node, a database or a query may name. */
export const STRATEGY_NAMES = [
  'nearest',
  'round-robin',
  'least-connections',
  'weighted-round-robin',
  'locality',
  'adaptive',
  'peak-ewma',
  'probe-pool',
] as const

export type StrategyName = (typeof STRATEGY_NAMES)[number]
