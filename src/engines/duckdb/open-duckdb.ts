/**
 * Opens a database: a DuckDB file, data files that become tables, or one in memory. Queries reach
 * no other files, extensions or settings.
 */
import { resolve } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { threadsForQueries } from './connections/engine-threads.ts'
import { inspectDatabasePath, pathError } from './database-path.ts'
import { DatabaseFileEngine } from './database-file-engine.ts'
import type { DuckDbEngine, DuckDbOptions } from './duckdb-options.ts'
import { applySandbox, configuration, spillFolder } from './instance.ts'
import { MemoryEngine } from './memory-database.ts'
import { openDatabase } from './raw-database.ts'
import { readFailure } from './sql-error.ts'
import { StatementClassifier } from './statements/classifier.ts'
import { macroLookup } from './statements/function-lookup.ts'
import { DataFilesEngine } from '../files/tables/data-files-engine.ts'

/** @throws MeshError ERR_DATABASE_PATH */
export async function openDuckDb(options: DuckDbOptions): Promise<DuckDbEngine> {
  if (options.memory !== undefined) return await MemoryEngine.open(options, options.memory)
  const path = resolve(options.path)
  const { kind } = await inspectDatabasePath(options.database, path, options.role)
  return await (kind === 'duckdb'
    ? openDatabaseFile(options, path)
    : DataFilesEngine.open(options, path, kind))
}

async function openDatabaseFile(options: DuckDbOptions, path: string): Promise<DuckDbEngine> {
  const spillDir = await spillFolder(options)
  const writable = options.role === 'primary'
  let database: duckdb.Database
  try {
    database = await openDatabase(path, {
      access_mode: writable ? 'READ_WRITE' : 'READ_ONLY',
      ...configuration(options, spillDir),
    })
  } catch (error) {
    throw pathError(
      options.database,
      `${path} cannot be opened: ${readFailure(error).message}`,
      'Check that the node may read it, and that no other process has it open for writing.',
      path,
    )
  }
  try {
    const connection = await duckdb.connect(database)
    await applySandbox(connection, [], [])
    const lookup = macroLookup(await duckdb.connect(database))
    const classifier = await StatementClassifier.create(connection, lookup)
    options.log.info(
      {
        database: options.database,
        path,
        kind: 'file',
        role: options.role,
        computingMax: threadsForQueries(process.env.UV_THREADPOOL_SIZE),
      },
      `Database ${options.database} is open: ${path}.`,
    )
    return new DatabaseFileEngine(options, database, classifier)
  } catch (error) {
    duckdb.close_sync(database)
    throw pathError(
      options.database,
      `${path} cannot be served: ${readFailure(error).message}`,
      'Check that it is a sound DuckDB file.',
      path,
    )
  }
}
