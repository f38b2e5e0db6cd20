/**
 * Thresholds and strategy of each database, and the ping interval. Operators change them on the
 * running node and in its configuration file together.
 */
import type { ConfigFile, ConfigTree } from '../config/config-file.ts'
import { parseLatencyOptions } from '../../mesh/latency/core/options.ts'
import type { PeerLatencies } from '../../mesh/latency/core/peer-latencies.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { parseLoadOptions } from '../../mesh/load/core/options.ts'
import type { LoadThresholds } from '../../mesh/load/core/types.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { DatabaseEntry, MeasurementView, RoutingChange, RoutingConfigView } from './views.ts'
import type { NodesView } from '../../databases/views.ts'
import {
  DATABASE_THRESHOLDS,
  type DatabaseOptions,
  followFieldsOf,
  keepFieldsOf,
} from '../../databases/options.ts'
import { takeoverFieldsOf } from '../../databases/replication/takeover/options.ts'
import type { NodeOptions } from '../config/options.ts'
import { thresholdsOf } from '../../mesh/load/options.ts'
import { writeSize } from '../../base/options/values.ts'
import { writeDuration } from '../../base/options/core/quantity.ts'
import type { LatencyDriver } from '../../mesh/latency/latency-driver.ts'
import type { LoadDriver } from '../../mesh/load/load-driver.ts'
import type { DatabaseStrategies } from '../../queries/routing/database-strategies.ts'
import type { PreparedReload } from '../../base/options/reload.ts'
import type { NextStart } from '../restarts/next-start.ts'

type NodeRoutingOptions = Parameters<typeof thresholdsOf>[0] &
  Pick<NodeOptions, 'strategy' | 'pingIntervalMs'>

export interface DatabaseRoutingDeps {
  readonly options: NodeRoutingOptions & Pick<NodeOptions, 'databases' | 'latencyThresholdMs'>
  /** Thresholds of databases with custom engines. */
  readonly thresholdsOf: ReadonlyMap<string, Readonly<Partial<LoadThresholds>>>
  readonly strategyOf: ReadonlyMap<string, string>
  /** The configuration file; null when a program gave the options. */
  readonly config: Pick<ConfigFile, 'path' | 'change'> | null
  /** Null when a program gave the options. */
  readonly nextStart: Pick<NextStart, 'changeDatabase' | 'changeOption'> | null
  readonly nodeName: () => string
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  readonly nodes: (database: string) => NodesView
  readonly served: () => readonly string[]
  readonly databaseOf: (name: string) => DatabaseOptions | undefined
  readonly monitor: Pick<LoadMonitor, 'options' | 'thresholdsFor'>
  readonly loadDriver: Pick<LoadDriver, 'setThresholds' | 'setNodeThresholds' | 'lastReadingWallMs'>
  readonly strategies: Pick<DatabaseStrategies, 'nameOf' | 'set' | 'setStandard'>
  /**
   * Strategy that the program chose for the whole node, which no option replaces; otherwise null.
   */
  readonly standardStrategy: string | null
  readonly latencies: Pick<PeerLatencies, 'options' | 'size'>
  readonly latencyDriver: Pick<LatencyDriver, 'setPingInterval'>
  readonly uptimeMs: () => number
  readonly logFile: string | null
  readonly log: Log
}

/** Values that override those of the node for one database. */
interface Overrides {
  readonly thresholds: Readonly<Partial<LoadThresholds>>
  readonly strategy: string | null
}

interface State extends Overrides {
  readonly pingIntervalMs: number
}

const NO_OVERRIDES: Overrides = { thresholds: {}, strategy: null }

/** Options of the node that apply to databases without their own values. */
export const NODE_ROUTING_KEYS = [
  'cpuThreshold',
  'memoryThreshold',
  'overloadLeaveMargin',
  'overloadDwell',
  'strategy',
  'pingInterval',
] as const

export class DatabaseRouting {
  readonly #deps: DatabaseRoutingDeps
  readonly #own = new Map<string, Overrides>()
  /** Values from the settings of the whole mesh, for databases without their own. */
  readonly #shared = new Map<string, Overrides>()
  /** The latest options of the node. */
  #nodeOptions: NodeRoutingOptions

  constructor(deps: DatabaseRoutingDeps) {
    this.#deps = deps
    this.#nodeOptions = deps.options
    for (const { name, thresholds, strategy } of deps.options.databases)
      this.#own.set(name, { thresholds, strategy })
    for (const [name, thresholds] of deps.thresholdsOf)
      this.#own.set(name, { ...this.ownOf(name), thresholds })
    for (const [name, strategy] of deps.strategyOf)
      this.#own.set(name, { ...this.ownOf(name), strategy })
  }

  ownOf(name: string): Overrides {
    return this.#own.get(name) ?? NO_OVERRIDES
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  adopt(name: string, { thresholds, strategy }: Overrides): void {
    this.#putInForce(name, { thresholds, strategy }, this.#shared.get(name) ?? NO_OVERRIDES)
    this.#own.set(name, { thresholds, strategy })
  }

  /**
   * Sets the shared values of a database, which apply where it has none of its own; null removes
   * them.
   * @throws MeshError ERR_OPTION_INVALID; nothing changes then
   */
  share(name: string, shared: Overrides | null): void {
    this.#putInForce(name, this.ownOf(name), shared ?? NO_OVERRIDES)
    if (shared === null) this.#shared.delete(name)
    else this.#shared.set(name, shared)
  }

  /** Prepares new options of the node, which apply to databases without their own values. */
  prepare(options: NodeRoutingOptions): PreparedReload {
    return {
      apply: () => {
        const { loadDriver, strategies, latencyDriver, standardStrategy } = this.#deps
        const before = this.#nodeOptions
        this.#nodeOptions = options
        loadDriver.setNodeThresholds(thresholdsOf(options))
        strategies.setStandard(standardStrategy ?? options.strategy)
        // Keep the interval unless the option changed: a command may have set another one without
        // saving it.
        if (options.pingIntervalMs !== before.pingIntervalMs)
          latencyDriver.setPingInterval(options.pingIntervalMs)
      },
    }
  }

  #putInForce(name: string, own: Overrides, shared: Overrides): void {
    const { strategies, loadDriver, monitor } = this.#deps
    const thresholds = { ...shared.thresholds, ...own.thresholds }
    parseLoadOptions({ ...monitor.options, ...thresholds })
    strategies.set(name, own.strategy ?? shared.strategy)
    loadDriver.setThresholds(name, thresholds)
  }

  forget(name: string): void {
    this.adopt(name, NO_OVERRIDES)
    this.#own.delete(name)
  }

  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  view(
    database: string,
    isSaved: boolean | null = null,
    notes: readonly string[] = [],
  ): RoutingConfigView {
    const { monitor, strategies, latencies, options, nodeName, nodes, served, config } = this.#deps
    const thresholds = monitor.thresholdsFor(database)
    const own = this.ownOf(database)
    const shared = this.#shared.get(database) ?? NO_OVERRIDES
    const ownKeys = keysOf(own)
    return {
      database,
      node: nodeName(),
      isServedHere: served().includes(database),
      servers: nodes(database).nodes.map(({ name }) => name),
      cpuThresholdPercent: thresholds.cpuPercent,
      memoryThresholdPercent: thresholds.memoryPercent,
      overloadLeaveMarginPercent: thresholds.leaveMarginPercent,
      overloadDwellMs: thresholds.dwellMs,
      latencyThresholdMs: options.latencyThresholdMs,
      strategy: strategies.nameOf(database),
      pingIntervalMs: latencies.options.pingIntervalMs,
      own: ownKeys,
      shared: keysOf(shared).filter((key) => !ownKeys.includes(key)),
      file: config?.path ?? null,
      isSaved,
      notes,
    }
  }

  /**
   * Changes the file and the node together, or neither.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_NOT_SERVING, ERR_OPTION_INVALID, ERR_CONFIG_FILE
   */
  async change(
    database: string,
    change: RoutingChange,
    { save }: { readonly save: boolean },
  ): Promise<RoutingConfigView> {
    const { config, log, latencies, monitor } = this.#deps
    this.#checkServed(database, change)
    const before: State = {
      ...this.ownOf(database),
      pingIntervalMs: latencies.options.pingIntervalMs,
    }
    const after = changed(before, change)
    parseLoadOptions({ ...monitor.options, ...after.thresholds })
    parseLatencyOptions({ pingIntervalMs: after.pingIntervalMs })
    const apply = (): void => {
      try {
        this.#apply(database, after)
      } catch (error) {
        this.#apply(database, before)
        throw error
      }
    }
    const isSaved = save && config !== null
    let notes: readonly string[] = [
      config === null ? UNSAVED_NOTE : 'Not saved: the change is lost when the node stops.',
    ]
    if (isSaved)
      await config.change(
        (tree) => {
          this.#edit(tree, database, change)
        },
        async () => {
          notes = await this.#keep(database, change)
          apply()
        },
      )
    else apply()
    log.info({ database, change: { ...change }, saved: isSaved }, `changed routing of ${database}`)
    return this.view(database, isSaved, notes)
  }

  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  measurement(database: string | null): MeasurementView {
    const { latencies, monitor, loadDriver, options, nodes, served } = this.#deps
    const { cpuPercent, memoryPercent } =
      database === null ? monitor.options : monitor.thresholdsFor(database)
    const checks = [
      loadDriver.lastReadingWallMs,
      ...(database === null
        ? []
        : nodes(database).nodes.map(({ lastCheckWallMs }) => lastCheckWallMs)),
    ].filter((atMs) => atMs !== null)
    return {
      node: this.#deps.nodeName(),
      pid: process.pid,
      uptimeMs: this.#deps.uptimeMs(),
      database,
      databases: served(),
      pingIntervalMs: latencies.options.pingIntervalMs,
      thresholds: { cpuPercent, memoryPercent, latencyMs: options.latencyThresholdMs },
      peers: latencies.size,
      lastCheckWallMs: checks.length === 0 ? null : Math.max(...checks),
      log: this.#deps.logFile,
    }
  }

  #checkServed(database: string, change: RoutingChange): void {
    const { nodes, served } = this.#deps
    const servers = nodes(database).nodes.map(({ name }) => name)
    if (settingsOf(change).length === 0 || served().includes(database)) return
    throw new MeshError(
      'ERR_NOT_SERVING',
      `this node does not serve ${database}, so it cannot change its thresholds or strategy`,
      {
        nextStep: `Run the command on ${servers.length === 1 ? '' : 'one of '}${new Intl.ListFormat('en-GB').format(servers)}. Only --interval can be changed here.`,
      },
    )
  }

  #apply(database: string, { pingIntervalMs, ...own }: State): void {
    const { latencies, latencyDriver } = this.#deps
    this.adopt(database, own)
    if (latencies.options.pingIntervalMs !== pingIntervalMs)
      latencyDriver.setPingInterval(pingIntervalMs)
  }

  #edit(tree: ConfigTree, database: string, change: RoutingChange): void {
    const { pingIntervalMs } = change
    for (const [key, value] of settingsOf(change)) {
      // A database given with --db is not in the file yet, and its entry needs a path.
      const known = this.#deps.databaseOf(database)
      if (!tree.has(['databases', database]) && known !== undefined)
        tree.set(['databases', database], entryOf({ ...known, ...this.ownOf(database) }))
      tree.set(['databases', database, key], value)
    }
    if (pingIntervalMs !== undefined) tree.set(['pingInterval'], writeDuration(pingIntervalMs))
  }

  /** Keeps a saved change from the flags of the next start. Returns notes for the operator. */
  async #keep(database: string, change: RoutingChange): Promise<readonly string[]> {
    const { nextStart } = this.#deps
    if (nextStart === null) return []
    const keys = settingsOf(change).map(([key]) => key)
    return [
      ...(await nextStart.changeDatabase(database, keys)),
      ...(change.pingIntervalMs === undefined ? [] : await nextStart.changeOption('pingInterval')),
    ]
  }
}

function keysOf({ thresholds, strategy }: Overrides): RoutingConfigView['own'] {
  const given = Object.entries(DATABASE_THRESHOLDS).flatMap(([key, name]) =>
    thresholds[name] === undefined ? [] : [key as keyof typeof DATABASE_THRESHOLDS],
  )
  return strategy === null ? given : [...given, 'strategy']
}

export const UNSAVED_NOTE =
  'A program gave this node its options: the change is lost when the node stops.'

/** Returns the changed settings of the database, by their keys in the configuration file. */
function settingsOf(change: RoutingChange): Array<readonly [string, string | number | null]> {
  const { cpuThresholdPercent: cpuThreshold, memoryThresholdPercent: memoryThreshold } = change
  return Object.entries({ cpuThreshold, memoryThreshold, strategy: change.strategy }).flatMap(
    ([key, value]) => (value === undefined ? [] : [[key, value] as const]),
  )
}

/** Applies a change. A null value restores the node's own. */
function changed({ thresholds, strategy, pingIntervalMs }: State, change: RoutingChange): State {
  const given = {
    ...thresholds,
    ...(change.cpuThresholdPercent === undefined ? {} : { cpuPercent: change.cpuThresholdPercent }),
    ...(change.memoryThresholdPercent === undefined
      ? {}
      : { memoryPercent: change.memoryThresholdPercent }),
  }
  return {
    thresholds: Object.fromEntries(Object.entries(given).filter(([, value]) => value !== null)),
    strategy: change.strategy === undefined ? strategy : change.strategy,
    pingIntervalMs: change.pingIntervalMs ?? pingIntervalMs,
  }
}

/** Writes a database as the configuration file has it, without its defaults. */
export function entryOf({
  path,
  follow,
  keep,
  archive,
  takeover,
  role,
  threads,
  memoryBytes,
  strategy,
  consistency,
  transactionReads,
  writers,
  price,
  serveStaleMs,
  strict,
  convertText,
  encoding,
  slowQueries,
  thresholds,
}: Omit<DatabaseOptions, 'strategy' | 'name'> & Pick<Overrides, 'strategy'>): DatabaseEntry {
  const entry = {
    ...(follow === undefined ? { path } : followFieldsOf(follow)),
    ...(keep && keepFieldsOf(keep)),
    ...(archive && { archive: archive.url, archiveKeep: writeDuration(archive.keepMs) }),
    role: role === 'primary' ? role : null,
    ...(takeover && takeoverFieldsOf(takeover)),
    threads,
    memory: memoryBytes === null ? null : writeSize(memoryBytes),
    strategy,
    consistency,
    transactionReads,
    writers,
    within: price?.withinMs === undefined ? null : writeDuration(price.withinMs),
    cheapest: price?.cheapest === true ? 'true' : null,
    serveStale: serveStaleMs === null ? null : writeDuration(serveStaleMs),
    strict: strict === true ? 'true' : null,
    convertText: convertText?.toString(),
    encoding,
    slowAfter: slowQueries.afterMs === undefined ? null : writeDuration(slowQueries.afterMs),
    slowRows: slowQueries.rows,
    cpuThreshold: thresholds.cpuPercent,
    memoryThreshold: thresholds.memoryPercent,
    overloadLeaveMargin: thresholds.leaveMarginPercent,
    overloadDwell: thresholds.dwellMs === undefined ? null : writeDuration(thresholds.dwellMs),
  }
  return Object.fromEntries(
    Object.entries(entry).filter(([, value]) => value !== null && value !== undefined),
  ) as DatabaseEntry
}
