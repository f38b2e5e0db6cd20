/** Control methods that export a database, and bring back an earlier state of one. */
import { timeText } from '../../../databases/archive/archive-text.ts'
import { mkdir, rm } from 'node:fs/promises'
import { isAbsolute, join } from 'node:path'
import { flag, invalid, nullable, text, within } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import { MeshError } from '../../../base/errors.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import { databaseName } from '../../../databases/control.ts'
import { ALL_TABLES } from '../../../engines/files/table-options.ts'
import type { WriteOptions } from '../../../databases/replication/backups/write-state.ts'
import {
  type KeptState,
  mayLackSinceMs,
  stateAt,
} from '../../../databases/replication/core/coverage.ts'
import type { State } from '../../../databases/replication/core/state.ts'
import {
  peersOf,
  replicaOf,
  type ReplicationDeps,
} from '../../../databases/replication/open-replication.ts'
import { copyFolderOf } from '../../../databases/replication/paths.ts'
import type { EngineProcesses } from '../../../engines/processes/engine-processes.ts'
import { DATABASES_FOLDER } from '../../backup/folder-contents.ts'
import { checkNewName, type CreationDeps } from '../create-database.ts'
import type {
  CopyProgress,
  DatabaseEntry,
  ExportView,
  KeptStateView,
  RecoveryView,
} from '../views.ts'
import { withCompaction } from './compaction.ts'

export interface Deps extends CreationDeps, ReplicationDeps {
  readonly engines: {
    readonly processes: Pick<EngineProcesses, 'create' | 'checkpoint' | 'compact'>
  }
}

interface Export {
  readonly database: string
  readonly path: string
  readonly isLocal: boolean
  readonly withDeleted: boolean
}

interface Recovery {
  readonly database: string
  readonly name: string
  /** Exactly one of the two is null. */
  readonly wallMs: number | null
  readonly sequence: number | null
}

const PROGRESS_MS = 200

export const backupMethods = {
  /** Ends when the caller disconnects, and leaves nothing behind then. */
  'database-export': method(
    { database: databaseName, path: text('path'), isLocal: flag, withDeleted: flag },
    exporting,
  ),
  'database-states': method({ database: databaseName }, (deps: Deps, { database }) =>
    keptStates(deps, database),
  ),
  /**
   * Writes the state of `database` with that `sequence`, or at `wallMs`, and serves it as `name`.
   */
  'database-recover': method(
    {
      database: databaseName,
      name: databaseName,
      wallMs: nullable(within(0, Number.MAX_SAFE_INTEGER, 'the time')),
      sequence: nullable(within(0, Number.MAX_SAFE_INTEGER, 'the state')),
    },
    (deps: Deps, request, signal) => recovering(deps, request, signal),
  ),
}

function exporting(
  deps: Deps,
  { database, path, isLocal, withDeleted }: Export,
  signal: AbortSignal,
): AsyncGenerator<CopyProgress<ExportView>> {
  return withProgress(deps, { database, path, signal }, async (options) => {
    if (!isAbsolute(path)) throw invalid('the path of an export must be absolute')
    const { exportDatabase } = await import('../../../databases/replication/backups/export.ts')
    const owner = deps.databases.get(database)
    const copies = { owner, replica: replicaOf(owner), peers: peersOf(database, deps) }
    const run = (given: WriteOptions) => exportDatabase({ ...deps, ...copies, isLocal }, given)
    // The backup of a node keeps the blocks that its copy shares with the others.
    const exported = await (isLocal || withDeleted
      ? run(options)
      : withCompaction(deps.engines.processes, options, run))
    return { database, path, ...exported }
  })
}

async function keptStates({ dataDir }: Deps, database: string): Promise<KeptStateView[]> {
  const { KeptStore } = await import('../../../databases/replication/backups/kept-store.ts')
  const states = await new KeptStore(copyFolderOf(dataDir, database)).list()
  if (states.length > 0) return states
  throw new MeshError('ERR_DATABASE_UNKNOWN', `this node has no earlier states of ${database}`, {
    nextStep: `Run the command at a node that keeps them: one whose ${database} has a setting such as keep=24h.`,
  })
}

async function* recovering(
  deps: Deps,
  request: Recovery,
  signal: AbortSignal,
): AsyncGenerator<CopyProgress<RecoveryView>> {
  const { dataDir, registry } = deps
  const { database, name, wallMs } = request
  const { KeptStore } = await import('../../../databases/replication/backups/kept-store.ts')
  const { writeState } = await import('../../../databases/replication/backups/write-state.ts')
  const store = new KeptStore(copyFolderOf(dataDir, database))
  if (wallMs !== null)
    await replicaOf(deps.databases.get(database))?.keeper?.untilCovered(wallMs, signal)
  const kept = chooseState(await keptStates(deps, database), request)
  const state = await store.read(kept)
  if (state === null) throw invalid(`state ${kept.sequence} has just expired`)
  const { folder, entry } = placeOf(join(dataDir, DATABASES_FOLDER), name, state)
  checkNewName(deps, name, entry)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  yield* withProgress(deps, { database: name, path: entry.path, signal }, async (options) => {
    await writeState((missed) => {
      if (missed.length > 0)
        throw new MeshError(
          'ERR_DATA_DIR_UNUSABLE',
          `state ${kept.sequence} is damaged or has expired`,
          {
            nextStep: `Choose another one from rdb db:states ${database}.`,
          },
        )
      return Promise.resolve({ state, fetch: ({ hash }) => store.readBlock(hash) })
    }, options)
    try {
      const view = await registry.register({ name, entry, save: true }, signal)
      return { ...view, notes: [...view.notes, ...inexactNotes(kept, request)], state: kept }
    } catch (error) {
      await rm(entry.path, { recursive: true, force: true })
      throw error
    }
  })
}

function chooseState(
  states: readonly KeptState[],
  { database, wallMs, sequence }: Recovery,
): KeptState {
  if (wallMs === null) {
    const numbered = states.findLast((state) => state.sequence === sequence)
    if (numbered !== undefined) return numbered
    throw invalid(`no state ${sequence} is kept`, `rdb db:states ${database} lists those that are.`)
  }
  const found = stateAt(states, wallMs)
  if (!('nearestMs' in found)) return found
  const nearest = found.nearestMs.map((ms) => `--at ${timeText(ms)}`).join(' or ')
  throw invalid(
    `no state of ${timeText(wallMs)} is kept: this node does not cover that moment of ${database}`,
    `Try another node with keep, or recover a moment near it: ${nearest}.`,
  )
}

function inexactNotes(kept: KeptState, { wallMs }: Recovery): string[] {
  if (wallMs === null) return []
  const sinceMs = mayLackSinceMs(kept, wallMs)
  if (sinceMs === null) return []
  return [
    `The state may lack commits from ${timeText(sinceMs)} to ${timeText(wallMs)}. No closer one is kept.`,
  ]
}

/** Data files keep their name, because the names of tables depend on it. */
function placeOf(
  databases: string,
  name: string,
  { description: { kind, root, tables, strict } }: State,
): { readonly folder: string; readonly entry: DatabaseEntry & { readonly path: string } } {
  if (kind === 'duckdb')
    return {
      folder: databases,
      entry: { path: join(databases, `${name}.duckdb`), role: 'primary' },
    }
  const { [ALL_TABLES]: all, ...named } = tables
  // The configuration file takes these, although no flag does.
  const settings: object = {
    ...(Object.keys(named).length > 0 && { tables: named }),
    ...all,
    ...(strict && { strict }),
  }
  return {
    folder: join(databases, name),
    entry: { path: join(databases, name, root), ...settings },
  }
}

async function* withProgress<View>(
  { engines, clock }: Deps,
  target: Pick<WriteOptions, 'database' | 'path' | 'signal'>,
  work: (options: WriteOptions) => Promise<View>,
): AsyncGenerator<CopyProgress<View>> {
  const latest = { doneBytes: 0, totalBytes: 0, isDone: false }
  const view = work({
    ...target,
    checkpoint: (path) => engines.processes.checkpoint(target.database, path),
    onProgress: (progress) => Object.assign(latest, progress),
  })
  const ended = Promise.allSettled([view]).then(() => (latest.isDone = true))
  for (;;) {
    await waitAtMost(clock, PROGRESS_MS, ended)
    if (latest.isDone) break
    yield { kind: 'copying', doneBytes: latest.doneBytes, totalBytes: latest.totalBytes }
  }
  yield { kind: 'done', view: await view }
}
