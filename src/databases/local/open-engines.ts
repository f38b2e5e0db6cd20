/**
 * Opens an engine for each database that this node serves. It comes before the membership, so that
 * a node with a wrong path fails to start before any peer has seen it.
 */
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { openPlane, type Closers, type Stoppable } from '../../base/closers.ts'
import { socketPathFor } from '../../base/local/runtime-file.ts'
import type { Log } from '../../base/log.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { grantedMemoryBytes } from '../../base/process/granted.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'
import { unlessList } from '../../engines/postgres/server-list.ts'
import { WatchGroups } from '../../engines/postgres/watch/watch-group.ts'
import { EngineProcesses } from '../../engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../engines/processes/remote-engine.ts'
import type { DatabaseOffer } from '../../mesh/membership/core/types.ts'
import type { DatabaseOptions, DatabasesOptions } from '../options.ts'
import { copyFolderOf } from '../replication/paths.ts'
import { Replica, type ReplicaDeps, type ServedFiles } from '../replication/replica.ts'
import { ReplicatedEngine } from '../replication/replicated-engine.ts'
import { LocalCopy } from './local-copy.ts'
import { openInTime, START_OPEN_TIMEOUT_MS } from './opening.ts'
import { ALL_TABLES } from '../../engines/files/table-options.ts'
import { EngineUses } from './uses.ts'

/** An engine's default share of the cgroup's or host's memory. The application needs the rest. */
const memoryShareDefault = 0.25
/** Databases open in order, but the next one does not wait longer than this for a slow one. */
const headStartMs = 1_000

export interface EnginesDeps extends PlaneDeps {
  readonly options: DatabasesOptions & {
    readonly inFlightMax: number
    readonly drainMs: number
    readonly transactionsMax: number
  }
  /** Databases with custom engines, supplied by the program that runs the node. */
  readonly plugins: {
    readonly databases: ReadonlyArray<{
      readonly name: string
      readonly open: (log: Log) => Promise<QueryEngine>
    }>
  }
}

export interface Engines extends Stoppable {
  /** Engines by database name. Only the registry adds and removes them. */
  readonly engines: Map<string, QueryEngine>
  /** The local copies as this node's first record announces them. */
  readonly offers: readonly DatabaseOffer[]
  readonly uses: EngineUses
  readonly processes: EngineProcesses
  readonly watches: WatchGroups
  /** @throws MeshError ERR_DATABASE_PATH, ERR_OPTION_INVALID */
  open(database: DatabaseOptions): Promise<QueryEngine>
}

type Shared = Pick<Engines, 'processes' | 'watches'>

/** @throws MeshError ERR_DATABASE_PATH; whatever a plug-in throws */
export async function openEngines(deps: EnginesDeps): Promise<Engines> {
  const { dataDir, clock, log } = deps
  return await openPlane(log, async (closers) => {
    const processes = new EngineProcesses({
      nodeSocketPath: await socketPathFor(dataDir),
      clock,
      log,
    })
    closers.add('engine processes', () => processes.stop())
    const shared: Shared = { processes, watches: new WatchGroups() }
    const engines = await openConfigured(deps, shared, closers)
    return {
      engines,
      offers: [...engines.values()]
        .filter(unlessList)
        .flatMap((engine) => new LocalCopy(engine).offer(null) ?? []),
      uses: new EngineUses(),
      ...shared,
      open: (database) => openDatabase(database, deps, shared),
    }
  })
}

async function openConfigured(
  deps: EnginesDeps,
  shared: Shared,
  closers: Closers,
): Promise<Map<string, QueryEngine>> {
  const { options, plugins, clock, log } = deps
  const engines = new Map<string, QueryEngine>()
  closers.add('databases', async () => {
    await Promise.all([...engines.values()].map((engine) => engine.close()))
  })
  for (const { name, open } of plugins.databases) engines.set(name, await open(log))
  const failure = new AbortController()
  const openings: Array<Promise<QueryEngine | null>> = []
  for (const database of options.databases) {
    const opening = openInTime({
      database: database.name,
      open: () => openDatabase(database, deps, shared),
      timeoutMs: START_OPEN_TIMEOUT_MS,
      signal: failure.signal,
      clock,
      log,
    }).catch((error: unknown) => {
      failure.abort(error)
      return null
    })
    openings.push(opening)
    await waitAtMost(clock, headStartMs, opening)
  }
  for (const engine of await Promise.all(openings))
    if (engine !== null) engines.set(engine.database, engine)
  failure.signal.throwIfAborted()
  return engines
}

async function openDatabase(
  database: DatabaseOptions,
  deps: EnginesDeps,
  { processes, watches }: Shared,
): Promise<QueryEngine> {
  const { name, path, role, strict = false, follow, takeover, archive, keep } = database
  const { dataDir, log, clock } = deps
  if (isUrl(path)) {
    // The library is large, so load it only when a database needs it.
    const { openUrl } = await import('../../engines/postgres/open-postgres.ts')
    const { writers } = database
    const { drainMs } = deps.options
    return await openUrl({ database: name, url: path, writers, watches, drainMs, clock, log })
  }
  const replicaDeps: ReplicaDeps = {
    database: name,
    folder: copyFolderOf(dataDir, name),
    makeEngine: (files, gate, generation) =>
      new RemoteEngine(specOf(database, files, deps), {
        processes,
        clock,
        generation,
        enterWrite: gate.enter,
      }),
    clock,
    log,
  }
  const { convertText, encoding } = database
  const all = { ...(convertText !== undefined && { convertText }), ...(encoding && { encoding }) }
  const tables = { ...(Object.keys(all).length > 0 && { [ALL_TABLES]: all }), ...database.tables }
  const replica = await Replica.open(
    { path, role, tables, strict, follow, takeover, archive, keep },
    replicaDeps,
  )
  // The process starts while coordination confirms the writer. The file stays closed, because its
  // recovery would hide whether a replaced primary has unmerged commits.
  if (replica.source?.history.isAgreed === true) processes.startAhead()
  return new ReplicatedEngine(replica, processes.classifier)
}

function specOf(
  { name, threads, memoryBytes, serveStaleMs }: DatabaseOptions,
  files: ServedFiles,
  { options, dataDir }: EnginesDeps,
): ConstructorParameters<typeof RemoteEngine>[0] {
  const { path, role, kind, bytes, tables, strict, isFollowed, owners, hasLease } = files
  const database = {
    database: name,
    path,
    role,
    threads: threads ?? availableParallelism(),
    memoryLimitBytes: memoryBytes ?? grantedMemoryBytes() * memoryShareDefault,
    // Spill into a subfolder: databases may be named like other files in the data folder.
    tempDir: join(dataDir, 'spill'),
    cacheDir: join(dataDir, 'table-cache'),
    cacheBytesMax: options.tableCacheBytes,
    tables: strict ? { ...tables, [ALL_TABLES]: { ...tables[ALL_TABLES], strict } } : tables,
    serveStaleMs,
    isFollowed,
    concurrentQueriesMax: options.inFlightMax,
    // Recovery needs a transaction of its own while clients hold all others.
    transactionsMax: options.transactionsMax + 1,
  }
  return {
    database: name,
    role,
    isReadOnly: kind !== 'duckdb',
    bytes,
    options: () => ({
      ...database,
      owners: owners?.(),
      commitsSchemaAlone: hasLease?.() === true,
      checkpointRecord: files.checkpointRecord?.() ?? null,
    }),
  }
}
