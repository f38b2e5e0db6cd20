/** `createNode()` starts a node inside a program, with engines and strategies of the program. */
import type { LoadThresholds } from '../mesh/load/core/types.ts'
import type { StrategyFactory } from '../queries/routing/core/strategies/registry.ts'
import { MeshError } from '../base/errors.ts'
import type { EngineDatabaseSettings, NodeSettings } from './config/node-settings.ts'
import { DATABASE_THRESHOLDS, readThresholds } from '../databases/options.ts'
import { parseOwnOptions } from './config/options.ts'
import {
  checkedStrategy,
  checkEngine,
  type EngineFactory,
  type NodePlugins,
  type PluginDatabase,
} from './plugins.ts'
import { type Log, silentLog } from '../base/log.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { databaseNameForm } from '../base/name-forms.ts'
import { startWithKeptBuild } from './keep-library-build.ts'
import { type OperatedNode, startOperatedNode } from './start-operated-node.ts'
import { isMapping, type Fields } from '../base/json-fields.ts'

export interface NodeAdditions {
  /** The logger, for example one of pino. By default nothing is logged. */
  readonly log?: Log
  /** Engine factories, by the name that databases give as their `engine`. */
  readonly engines?: Readonly<Record<string, EngineFactory>>
  /**
   * Routing strategies, by the name that options, databases and hints use. They may replace
   * built-in ones.
   */
  readonly strategies?: Readonly<Record<string, StrategyFactory>>
}

type Closable = Pick<QueryEngine, 'close'>

/** Names that a query hint can contain. */
const strategyPattern = /^[\w-]{1,40}$/

/**
 * Starts a node and joins its mesh. Relative paths start at the working folder. The node ignores
 * environment variables and configuration files, and leaves signals to the program. It closes the
 * given engines when it stops, and also when it fails to start.
 * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, or an error of the data folder, key,
 * keyring, databases, address or port. An unreachable seed is no error: the node retries it.
 */
export async function createNode(
  settings: NodeSettings = {},
  additions: NodeAdditions = {},
): Promise<OperatedNode> {
  const log = additions.log ?? silentLog
  const unopened = new Set<Closable>()
  try {
    const { tree, plugins } = separate(settings, additions, unopened)
    const own = parseOwnOptions(tree, process.cwd())
    return await startWithKeptBuild(own.options, log, () =>
      startOperatedNode(own.options, { log, plugins, own }),
    )
  } catch (error) {
    await Promise.allSettled([...unopened].map((engine) => engine.close()))
    throw error
  }
}

/** Separates the options that the schema knows from the plugins of the program. */
function separate(
  settings: NodeSettings,
  { engines = {}, strategies: factories = {} }: NodeAdditions,
  unopened: Set<Closable>,
): { readonly tree: object; readonly plugins: NodePlugins } {
  const strategies = checkStrategies(factories)
  const isOwn = (name: unknown): name is string =>
    typeof name === 'string' && Object.hasOwn(strategies, name)
  const { strategy, databases: given, ...others } = settings as Fields
  const entries = isMapping(given) ? Object.entries(given) : []
  // Collect all engines before any check can fail, so that each of them is closed.
  for (const [, database] of entries)
    if (isMapping(database) && isClosable(database['engine'])) unopened.add(database['engine'])

  const databases: PluginDatabase[] = []
  const strategyOf = new Map<string, string>()
  const thresholds = new Map<string, Readonly<Partial<LoadThresholds>>>()
  const known: Array<readonly [string, unknown]> = []
  for (const [name, database] of entries) {
    if (!isMapping(database)) {
      known.push([name, database])
      continue
    }
    const { strategy: wanted, ...fields } = database
    const hasEngine = 'engine' in database
    // The schema knows only built-in strategies, and only databases without an engine.
    const isPlugin = isOwn(wanted) || (hasEngine && typeof wanted === 'string')
    if (isPlugin) strategyOf.set(name, wanted)
    const rest = isPlugin ? fields : database
    if (hasEngine) {
      const own = Object.entries(rest).filter(([key]) => isThreshold(key))
      if (own.length > 0) thresholds.set(name, readThresholds(name, Object.fromEntries(own)))
      databases.push(
        pluginDatabase(name, rest as Fields & EngineDatabaseSettings, engines, unopened),
      )
    } else known.push([name, rest])
  }
  return {
    tree: {
      ...others,
      http: { listen: 'off', ...settings.http },
      postgres: { listen: 'off', ...settings.postgres },
      // A strategy of the program replaces the option, but the option must still count as given.
      ...(strategy === undefined ? {} : { strategy: isOwn(strategy) ? 'nearest' : strategy }),
      ...(given === undefined
        ? {}
        : { databases: isMapping(given) ? Object.fromEntries(known) : given }),
    },
    plugins: {
      databases,
      strategies,
      strategy: isOwn(strategy) ? strategy : null,
      strategyOf,
      thresholdsOf: thresholds,
    },
  }
}

function checkStrategies(factories: Readonly<Record<string, StrategyFactory>>) {
  const unnamed = Object.keys(factories).find((name) => !strategyPattern.test(name))
  if (unnamed !== undefined)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `a strategy cannot be called ${JSON.stringify(unnamed)}: use up to 40 letters, digits, hyphens and underscores`,
    )
  return Object.fromEntries(
    Object.entries(factories).map(([name, create]) => [name, checkedStrategy(name, create)]),
  )
}

function pluginDatabase(
  name: string,
  { engine, settings, ...others }: Fields & EngineDatabaseSettings,
  engines: Readonly<Record<string, EngineFactory>>,
  unopened: Set<Closable>,
): PluginDatabase {
  if (!databaseNameForm.test(name))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `a database cannot be called ${JSON.stringify(name)}: start with a letter or underscore, then use up to 62 letters, digits, underscores and hyphens`,
    )
  const unknown = Object.keys(others).filter((key) => !isThreshold(key))
  if (unknown.length > 0)
    throw new MeshError(
      'ERR_OPTION_UNKNOWN',
      `unknown option ${unknown.join(', ')} of the database ${name}, which has its own engine`,
      { nextStep: 'Use engine, strategy, thresholds and settings; settings go to the engine.' },
    )
  if (typeof engine !== 'string') {
    checkEngine(engine, name)
    return {
      name,
      open: () => {
        unopened.delete(engine)
        return Promise.resolve(engine)
      },
    }
  }
  const create = Object.hasOwn(engines, engine) ? engines[engine] : undefined
  if (create === undefined) {
    const names = Object.keys(engines).join(', ')
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `no engine is called ${JSON.stringify(engine)}, which the database ${name} uses`,
      { nextStep: names === '' ? 'Pass it to createNode in engines.' : `Use one of ${names}.` },
    )
  }
  return {
    name,
    open: async (log) => {
      const opened = await create({ database: name, settings, log: log.child({ database: name }) })
      try {
        return checkEngine(opened, name)
      } catch (error) {
        if (isClosable(opened)) await opened.close()
        throw error
      }
    },
  }
}

function isThreshold(key: string): boolean {
  return Object.hasOwn(DATABASE_THRESHOLDS, key)
}

function isClosable(value: unknown): value is Closable {
  return isMapping(value) && typeof value['close'] === 'function'
}
