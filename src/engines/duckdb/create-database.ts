/** Prepares DuckDB files that nobody serves yet. */
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import duckdb from '@duckdb/node-bindings'
import { writeFileAtomically } from '../../base/files/atomic-write.ts'
import { pathError } from './database-path.ts'
import { fileInTheWay } from './file/log-file.ts'
import { replayAttached } from './file/open-database-file.ts'
import { openDatabase } from './raw-database.ts'
import { readFailure } from './sql-error.ts'

/** The oldest DuckDB that can open the file. Foreign keys need its triggers. */
export const STORAGE_VERSION = 'v2.0.0'

/**
 * The file appears whole or not at all, and never takes the place of another.
 * @throws MeshError ERR_DATABASE_PATH
 */
export async function createDatabaseFile(database: string, path: string): Promise<void> {
  const taken = fileInTheWay(path)
  if (taken !== null)
    throw pathError(
      database,
      `${taken} exists already, and is never overwritten.`,
      taken === path
        ? `Give another path, or serve that file: rdb db:register ${database} ${path} --role primary`
        : 'Give another path, or move that log of an earlier database away.',
      path,
    )
  const draft = `${path}.${randomBytes(6).toString('hex')}.tmp`
  try {
    duckdb.close_sync(await openDatabase(draft, { storage_compatibility_version: STORAGE_VERSION }))
    await writeFileAtomically(path, await readFile(draft), { mode: 'create' })
  } catch (error) {
    throw pathError(
      database,
      `${path} cannot be made: ${readFailure(error).message}`,
      'Check that its folder exists, that the node may write there, and the free disk space.',
      path,
    )
  } finally {
    if (existsSync(draft)) await rm(draft)
  }
}

/** Moves the logs of a file into it. @throws MeshError ERR_DATABASE_PATH */
export async function checkpointFile(database: string, path: string): Promise<void> {
  const settings = { autoinstall_known_extensions: false, autoload_known_extensions: false }
  try {
    await replayAttached(path, { ...settings, temp_directory: `${path}.tmp` })
  } catch (error) {
    const problem = `the log of the copy cannot be moved into it: ${readFailure(error).message}`
    throw pathError(database, problem, 'Check the free disk space, and try again.', path)
  }
}
