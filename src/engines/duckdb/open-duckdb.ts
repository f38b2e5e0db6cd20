/**
 * Opens a database: a DuckDB file, data files that become tables, or one in memory. Queries reach
 * no other files, extensions or settings.
 */
import { resolve } from 'node:path'
import type { DuckDbEngine, DuckDbOptions } from './duckdb-options.ts'
import { inspectUnowned } from './file/file-owners.ts'
import { FollowedFile } from './followed/followed-file.ts'
import { ServedFile } from './file/served-file.ts'
import { MemoryEngine } from './memory-database.ts'
import { DataFilesEngine } from '../files/tables/data-files-engine.ts'

/** @throws MeshError ERR_DATABASE_PATH */
export async function openDuckDb(options: DuckDbOptions): Promise<DuckDbEngine> {
  if (options.memory !== undefined) return await MemoryEngine.open(options, options.memory)
  const path = resolve(options.path)
  const { kind } = await inspectUnowned({ ...options, path }, options.owners)
  if (kind === 'duckdb' && options.isFollowed === true)
    return new FollowedFile({ ...options, path })
  return await (kind === 'duckdb'
    ? ServedFile.open(options, path)
    : DataFilesEngine.open(options, path, kind))
}
