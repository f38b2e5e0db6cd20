/**
 * Strategies and engines that a program adds to its node. They are checked here, so that a fault in
 * one is not mistaken for a fault of the mesh.
 */
import type { MeshOptions } from '../mesh/transport/libp2p/network.ts'
import type { LoadThresholds } from '../mesh/load/core/types.ts'
import type { StrategyFactory } from '../queries/routing/core/strategies/registry.ts'
import type {
  RankContext,
  Ranking,
  RoutingStrategy,
} from '../queries/routing/core/strategies/strategy.ts'
import type { PeerView } from '../queries/routing/core/types.ts'
import { MeshError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { Tracing } from '../base/tracing.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { engineForm } from '../base/name-forms.ts'

export interface EngineContext {
  /** The engine's `database` must be this name. */
  readonly database: string
  /** The `settings` of the database. */
  readonly settings: unknown
  readonly log: Log
}

/** Opens an engine for one database. The node closes it when it stops or fails to start. */
export type EngineFactory = (context: EngineContext) => Promise<QueryEngine>

export interface PluginDatabase {
  readonly name: string
  readonly open: (log: Log) => Promise<QueryEngine>
}

export interface NodePlugins {
  readonly databases: readonly PluginDatabase[]
  readonly strategies: Readonly<Record<string, StrategyFactory>>
  /** Overrides the option `strategy` with one of `strategies`. */
  readonly strategy: string | null
  /** Overrides the strategies of databases, by name. */
  readonly strategyOf: ReadonlyMap<string, string>
  /** Overrides the thresholds of databases, by name. */
  readonly thresholdsOf: ReadonlyMap<string, Readonly<Partial<LoadThresholds>>>
  readonly tracing?: Tracing | undefined
  /** Receives libp2p's own measurements. */
  readonly libp2pMetrics?: MeshOptions['metrics']
}

export const NO_PLUGINS: NodePlugins = Object.freeze({
  databases: [],
  strategies: {},
  strategy: null,
  strategyOf: new Map<string, string>(),
  thresholdsOf: new Map<string, LoadThresholds>(),
})

const methods = ['isReady', 'classify', 'execute', 'close'] as const

/** @throws MeshError ERR_OPTION_INVALID unless it is an engine of this database */
export function checkEngine(engine: unknown, database: string): QueryEngine {
  const refuse = (why: string): never => {
    throw new MeshError('ERR_OPTION_INVALID', `the engine of ${database} ${why}`, {
      nextStep: 'See QueryEngine in docs/guides/library.md.',
      details: { database },
    })
  }
  if (typeof engine !== 'object' || engine === null) return refuse('is no object')
  const { database: own, kind, role } = engine as Partial<QueryEngine>
  const missing = methods.filter(
    (method) => typeof (engine as Partial<QueryEngine>)[method] !== 'function',
  )
  if (missing.length > 0) return refuse(`has no ${missing.join(', ')}`)
  if (own !== database) return refuse(`serves ${JSON.stringify(own)}`)
  if (typeof kind !== 'string' || !engineForm.test(kind))
    return refuse(
      `is of the kind ${JSON.stringify(kind)}; a kind has up to 32 lower-case letters, digits and hyphens, a letter first`,
    )
  if (role !== 'primary' && role !== 'replica')
    return refuse(`has the role ${JSON.stringify(role)}; it is primary or replica`)
  return engine as QueryEngine
}

/**
 * Wraps a factory so that every ranking is checked: a wrong index would fail far from its cause.
 * @throws MeshError ERR_OPTION_INVALID when it makes no strategy
 */
export function checkedStrategy(name: string, create: StrategyFactory): StrategyFactory {
  const make: StrategyFactory = (random) => checked(name, create(random))
  make()
  return make
}

function checked(name: string, strategy: RoutingStrategy): RoutingStrategy {
  if (
    typeof (strategy as Partial<RoutingStrategy> | undefined)?.score !== 'function' ||
    typeof (strategy as Partial<RoutingStrategy>).rank !== 'function'
  ) {
    throw new MeshError('ERR_OPTION_INVALID', `the strategy ${name} has no score() or no rank()`, {
      nextStep: 'createScoringStrategy makes one out of a score.',
    })
  }
  return {
    name,
    ...(strategy.isStateless === undefined ? {} : { isStateless: strategy.isStateless }),
    ...(strategy.usesProbes === undefined ? {} : { usesProbes: strategy.usesProbes }),
    score: (candidates, context) => strategy.score(candidates, context),
    rank: (candidates: readonly PeerView[], context: RankContext): Ranking => {
      const ranking = strategy.rank(candidates, context)
      const { order } = ranking
      const isSound =
        order.length === Math.min(context.places, candidates.length) &&
        new Set(order).size === order.length &&
        order.every((index) => candidates[index] !== undefined)
      if (!isSound)
        throw new MeshError(
          'ERR_INTERNAL',
          `the strategy ${name} ranked [${order.slice(0, 8).join(', ')}] of ${candidates.length} candidates for ${context.places} positions`,
          {
            nextStep:
              'Correct its rank(): distinct indices of candidates, best first, as many as context.places.',
          },
        )
      return ranking
    },
  }
}
