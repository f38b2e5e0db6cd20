/**
 * The plane of the databases that this node serves: an engine for each, what they can do at the
 * moment, how loaded the host is, and the queue in front of them.
 */
import { availableParallelism, totalmem } from 'node:os'
import { join } from 'node:path'
import { socketPathFor } from '../../base/local/runtime-file.ts'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'
import { loadPrimaryMemories, savePrimaryMemories } from '../writer/primaries-file.ts'
import { QueryGate } from '../../queries/admission/core/admission.ts'
import { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { inspectDatabasePath } from '../../engines/duckdb/database-path.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { type Closers, openPlane, type Stoppable } from '../../base/closers.ts'
import type { DatabaseOptions } from '../options.ts'
import { thresholdsOf } from '../../mesh/load/options.ts'
import { Listeners } from '../../base/listeners.ts'
import { QueryGateDriver } from '../../queries/admission/admission-driver.ts'
import { openInTime, START_OPEN_TIMEOUT_MS } from './opening.ts'
import { ServiceWatch } from '../../queries/routing/service-times.ts'
import { type EngineListener, EngineStates } from './states.ts'
import type { NodeContext } from '../../node/context.ts'
import { EngineProcesses } from '../../engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../engines/processes/remote-engine.ts'
import { Primaries } from '../writer/primaries.ts'
import { EngineUses } from './uses.ts'

/** Share of the memory of the cgroup or host. The application on the same host needs the rest. */
const memoryShareDefault = 0.25

interface EnginesNeeds extends NodeContext {
  readonly selfPeerId: string
}

export interface Engines extends Stoppable {
  /** Engines by database name. Only the registry adds and removes them. */
  readonly engines: Map<string, QueryEngine>
  readonly states: EngineStates
  readonly primaries: Primaries
  readonly listeners: Listeners<EngineListener>
  readonly monitor: LoadMonitor
  readonly gate: QueryGateDriver
  readonly uses: EngineUses
  readonly processes: EngineProcesses
  /** @throws MeshError ERR_DATABASE_PATH, ERR_OPTION_INVALID */
  open(database: DatabaseOptions): Promise<QueryEngine>
}

/** @throws MeshError ERR_DATABASE_PATH; whatever a plug-in throws */
export async function openEngines(needs: EnginesNeeds): Promise<Engines> {
  const { options, plugins, selfPeerId, dataDir, clock, log } = needs
  return await openPlane(log, async (closers) => {
    const processes = new EngineProcesses({
      nodeSocketPath: await socketPathFor(dataDir),
      clock,
      log,
    })
    closers.add('engine processes', () => processes.stop())
    const engines = await openDatabases(needs, processes, closers)
    const monitor = new LoadMonitor({
      peerId: selfPeerId,
      intervalMs: options.loadIntervalMs,
      thresholds: thresholdsOf(options),
      thresholdsOf: new Map([
        ...options.databases
          .filter(({ thresholds }) => Object.keys(thresholds).length > 0)
          .map(({ name, thresholds }) => [name, thresholds] as const),
        ...plugins.thresholdsOf,
      ]),
    })
    const listeners = new Listeners<EngineListener>(log)
    const primaries = new Primaries({
      self: { peerId: selfPeerId, name: options.name },
      engines,
      memories: await loadPrimaryMemories(dataDir, log),
      save: (memories) => savePrimaryMemories(dataDir, memories),
      clock,
      log,
    })
    closers.keep('primaries', primaries)
    const states = new EngineStates({ engines, monitor, listeners, primaries })
    closers.add('engine states', () => {
      states.stop()
    })
    const services = new ServiceWatch(clock, options.routing.decision, log)
    const gate = new QueryGateDriver(new QueryGate(options.routing.gate), clock, services)
    return {
      engines,
      states,
      primaries,
      listeners,
      monitor,
      gate,
      uses: new EngineUses(),
      processes,
      open: (database) => openDatabase(database, needs, processes),
    }
  })
}

async function openDatabases(
  needs: EnginesNeeds,
  processes: EngineProcesses,
  closers: Closers,
): Promise<Map<string, QueryEngine>> {
  const { options, plugins, clock, log } = needs
  const engines = new Map<string, QueryEngine>()
  closers.add('databases', async () => {
    await Promise.all([...engines.values()].map((engine) => engine.close()))
  })
  for (const { name, open } of plugins.databases) engines.set(name, await open(log))
  for (const database of options.databases) {
    const engine = await openInTime({
      database: database.name,
      open: () => openDatabase(database, needs, processes),
      timeoutMs: START_OPEN_TIMEOUT_MS,
      clock,
      log,
    })
    engines.set(database.name, engine)
  }
  return engines
}

async function openDatabase(
  { name, path, role, threads, memoryBytes, tables, serveStaleMs }: DatabaseOptions,
  { options, dataDir, log, clock }: NodeContext,
  processes: EngineProcesses,
): Promise<QueryEngine> {
  if (isUrl(path)) {
    // The library is large, so load it only when a database needs it.
    const { openPostgres } = await import('../../engines/postgres/open-postgres.ts')
    return await openPostgres({ database: name, url: path, log })
  }
  const { kind, bytes } = await inspectDatabasePath(name, path, role)
  const database = {
    database: name,
    path,
    role,
    threads: threads ?? availableParallelism(),
    memoryLimitBytes: memoryBytes ?? grantedMemoryBytes() * memoryShareDefault,
    // A folder of its own: databases may be named like other files in the data folder.
    tempDir: join(dataDir, 'spill'),
    cacheDir: join(dataDir, 'table-cache'),
    cacheBytesMax: options.tableCacheBytes,
    tables,
    serveStaleMs,
    concurrentQueriesMax: options.inFlightMax,
    transactionsMax: options.transactionsMax,
  }
  return new RemoteEngine(
    { database: name, role, isReadOnly: kind !== 'duckdb', bytes, options: () => database },
    { processes, clock },
  )
}

function grantedMemoryBytes(): number {
  // 0 or a figure beyond the host's memory both mean: no limit.
  const constrained = process.constrainedMemory()
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem()
}
