/** Opens one instance of DuckDB on a file, and recovers the log that a kill has left. */
import { rm } from 'node:fs/promises'
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { threadsForQueries } from '../connections/engine-threads.ts'
import { pathError } from '../database-path.ts'
import type { DuckDbOptions } from '../duckdb-options.ts'
import { applySandbox, configuration } from '../instance.ts'
import { openDatabase, runStatement, strings } from '../raw-database.ts'
import { readFailure } from '../sql-error.ts'
import { StatementClassifier } from '../statements/classifier.ts'
import { macroLookup } from '../statements/function-lookup.ts'
import { CheckpointRecord, hasForeignCheckpoint } from './checkpoint-record.ts'
import { CHECKPOINT_SETTINGS } from './checkpoints.ts'
import { DatabaseFileEngine } from './database-file-engine.ts'
import { checkNoLogElsewhere } from './file-owners.ts'
import { HEAD_BYTES } from './file-format.ts'
import { FileWatch } from './file-watch.ts'
import {
  inspectLog,
  keepLogCopy,
  type LogOwner,
  logPathOf,
  readLogOwner,
  setLogAside,
} from './log-file.ts'
import { LOGGING_SETTING, makeLoggable } from './written-blocks.ts'
import { MOVING_UPDATES_SETTING } from '../connections/engine-connection.ts'

const USED_BYTES = `SELECT (used_blocks * block_size)::VARCHAR FROM pragma_database_size()
  WHERE database_name = current_database()`

/** A recovery may finish an interrupted checkpoint, and make one of its own. */
const RECOVERY_CHECKPOINTS = 2

export interface FileOpening {
  readonly options: DuckDbOptions
  readonly path: string
  readonly spillDir: string
  /** The log of the instance that served the path before. */
  readonly earlierLog: LogOwner | null
}

/** No other instance of this process may have the file open. @throws MeshError ERR_DATABASE_PATH */
export async function openDatabaseFile(opening: FileOpening): Promise<DatabaseFileEngine> {
  const { options, path } = opening
  const { database, role, log } = options
  let watch: FileWatch | undefined
  let instance: duckdb.Database | undefined
  const connections: duckdb.Connection[] = []
  try {
    watch = new FileWatch({ database, path, role })
    const record = await openRecord(opening, watch)
    const open = openWithLog.bind(null, opening, watch)
    instance = await (watch.owner === null ? open() : record.announce(open, RECOVERY_CHECKPOINTS))
    const connection = await duckdb.connect(instance)
    connections.push(connection)
    // DuckDB would remove whatever log lies at the path by then. `Checkpoints` looks first.
    await runStatement(connection, 'PRAGMA disable_checkpoint_on_shutdown')
    if (watch.owner === null) await checkWhole(opening, watch, connection)
    const { realPath } = watch
    if (role === 'primary') await watch.write(() => makeLoggable(connection, realPath))
    const ownSettings = [
      ...Object.keys(CHECKPOINT_SETTINGS),
      LOGGING_SETTING,
      MOVING_UPDATES_SETTING,
    ]
    await applySandbox(connection, [], [], role === 'primary' ? ownSettings : [])
    while (connections.length < 3) connections.push(await duckdb.connect(instance))
    const [, parser, macros] = connections as [Connection, Connection, Connection]
    const classifier = await StatementClassifier.create(parser, macroLookup(macros))
    const computingMax = threadsForQueries(process.env.UV_THREADPOOL_SIZE)
    log.info(
      { database, path, kind: 'file', role, computingMax },
      `Database ${database} is open: ${path}.`,
    )
    return new DatabaseFileEngine(options, { instance, classifier, connection, watch, record })
  } catch (error) {
    for (const connection of connections) duckdb.disconnect_sync(connection)
    if (instance !== undefined) duckdb.close_sync(instance)
    watch?.close()
    if (error instanceof MeshError) throw error
    throw pathError(
      database,
      `${path} cannot be opened: ${summaryOf(error)}`,
      'Check that it is a sound DuckDB file, that the node may read it, and that no other process has it open for writing.',
      path,
    )
  }
}

type Connection = duckdb.Connection

async function openRecord(
  { options, path }: FileOpening,
  { descriptor }: FileWatch,
): Promise<CheckpointRecord> {
  const { database, checkpointRecord = null, log } = options
  if (checkpointRecord !== null && hasForeignCheckpoint(descriptor, checkpointRecord))
    throw pathError(
      database,
      `another program has changed or replaced ${path}.`,
      `Put the right file back, or see rdb db:nodes ${database}.`,
      path,
    )
  const record = new CheckpointRecord({ database, descriptor, log })
  await record.keepAt(checkpointRecord)
  return record
}

async function openWithLog(opening: FileOpening, watch: FileWatch): Promise<duckdb.Database> {
  const { options, path, spillDir } = opening
  const { database, role, log } = options
  const isPrimary = role === 'primary'
  const access_mode = isPrimary ? 'READ_WRITE' : 'READ_ONLY'
  const open = (): Promise<duckdb.Database> => {
    const work = (): Promise<duckdb.Database> =>
      openDatabase(path, { access_mode, ...configuration(options, spillDir) })
    return isPrimary ? watch.write(work) : work()
  }
  await checkOwner(opening, watch)
  if (watch.owner === null) {
    if (isPrimary) await checkNoLogElsewhere(database, watch.realPath)
    return await open()
  }
  const logPath = logPathOf(watch.realPath)
  const failure = (reason: string, copy: string | null): MeshError =>
    pathError(
      database,
      `the log ${logPath} cannot be replayed: ${reason}`,
      isPrimary
        ? `Restore a backup, or move the log away to serve the file without its last writes. ${copy} is a copy of the log.`
        : 'Serve the file once with role=primary, which recovers the log, or replace it by a copy without a log.',
      path,
    )
  const state = await inspectLog(watch.realPath)
  let copy = isPrimary && state !== 'whole' ? await keepLogCopy(watch.realPath) : null
  if (state === 'junk') throw failure('it is not a log of DuckDB.', copy)
  if (state === 'damaged') throw failure('an entry is damaged, and commits follow it.', copy)
  // Garbled bytes may have been commits, so a follower that has them must take over.
  if (state === 'garbled' && typeof options.checkpointRecord === 'string')
    throw failure('its end is overwritten, and may have held commits.', copy)
  if (state !== 'whole')
    log.warn(
      { database, path: logPath, copy },
      `The log of ${database} ends within a commit, as after a crash. That commit is left out.`,
    )
  try {
    return await open()
  } catch (error) {
    if (!/\bWAL\b/.test(readFailure(error).message)) throw error
    if (!isPrimary) throw failure(summaryOf(error), null)
  }
  copy ??= await keepLogCopy(watch.realPath)
  try {
    await watch.write(() => replayAttached(path, configuration(options, spillDir)))
  } catch (error) {
    throw failure(summaryOf(error), copy)
  }
  if (state === 'whole') await rm(copy)
  log.info({ database, path: logPath }, `The log of ${database} is recovered.`)
  return await open()
}

/** Keeps the log of a replaced file from being replayed on its successor. */
async function checkOwner(
  { options, path, earlierLog }: FileOpening,
  watch: FileWatch,
): Promise<void> {
  const { database, role, log } = options
  const { realPath } = watch
  if (!watch.isLogOfAnother(earlierLog) && !watch.isLogOfAnother(readLogOwner(realPath))) return
  if (role !== 'primary')
    throw pathError(
      database,
      `${logPathOf(realPath)} is the log of the file that ${path} has replaced.`,
      'Remove that log, or replace it by the log of the new file.',
      path,
    )
  const aside = await setLogAside(realPath)
  watch.adoptLog()
  log.warn(
    { database, path: aside },
    `The file of ${database} was replaced. The last writes to the old file are in ${aside}, and not in the new one.`,
  )
}

/**
 * Replays the log into the file. While DuckDB opens a file, it lacks most functions and the time
 * zones, which an ALTER TABLE in the log may need. An instance that is running has them.
 */
export async function replayAttached(
  path: string,
  settings: Parameters<typeof openDatabase>[1],
): Promise<void> {
  const instance = await openDatabase(':memory:', settings)
  const connection = await duckdb.connect(instance)
  try {
    await runStatement(connection, "SET GLOBAL TimeZone = 'UTC'")
    // Without a name the database is called as when it is served, which its macros may rely on.
    await runStatement(connection, `ATTACH ${sqlString(path)} (TYPE duckdb)`)
    const names = 'SELECT database_name FROM duckdb_databases() WHERE path IS NOT NULL'
    const [[name = ''] = []] = await strings(await duckdb.query(connection, names))
    await runStatement(connection, `CHECKPOINT ${sqlIdentifier(name)}`)
  } finally {
    duckdb.disconnect_sync(connection)
    duckdb.close_sync(instance)
  }
}

/** Refuses a file whose end is missing. DuckDB would fail only the queries that read there. */
async function checkWhole(
  { options, path }: FileOpening,
  { bytes }: FileWatch,
  connection: Connection,
): Promise<void> {
  const [[used = '0'] = []] = await strings(await duckdb.query(connection, USED_BYTES))
  const neededBytes = HEAD_BYTES + Number(used)
  if (bytes >= neededBytes) return
  throw pathError(
    options.database,
    `${path} is incomplete: it has ${bytes} of at least ${neededBytes} bytes.`,
    'Copy it again under another name, and rename the complete copy.',
    path,
  )
}

/** DuckDB adds a stack trace to its internal errors. */
function summaryOf(error: unknown): string {
  return readFailure(error).message.split('\nThis error signals')[0] ?? ''
}
