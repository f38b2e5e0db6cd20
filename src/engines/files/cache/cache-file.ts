/**
 * The DuckDB file that holds the tables of a database of data files. It can be rebuilt from the
 * files, so it is replaced when it is damaged or comes from another version of DuckDB.
 */
import { createHash } from 'node:crypto'
import { existsSync, utimesSync } from 'node:fs'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import duckdb from '@duckdb/node-bindings'
import type { Log } from '../../../base/log.ts'
import { openDatabase } from '../../duckdb/raw-database.ts'
import { readFailure } from '../../duckdb/sql-error.ts'

export interface CacheFile {
  readonly instance: duckdb.Database
  /** Null for an in-memory cache. */
  readonly path: string | null
  /** Call it after the instance is closed. */
  readonly release: () => void
}

export interface CacheFileDeps {
  readonly database: string
  /** A folder that only this database uses. */
  readonly folder: string
  /** The real path of the data files. */
  readonly source: string
  readonly configuration: Readonly<Record<string, string | number | boolean>>
  readonly log: Log
}

/** Maximum wait for the file's lock, which a process that is ending may still hold. */
const LOCKED_MS_MAX = 10_000
const LOCKED_RETRY_MS = 100

/** Opening a file twice in one process would break DuckDB's lock on it. */
const openPaths = new Set<string>()

export function isOpenHere(path: string): boolean {
  return openPaths.has(path)
}

/** @throws the engine's own error */
export async function openCacheFile(deps: CacheFileDeps): Promise<CacheFile> {
  const { folder, source } = deps
  await mkdir(folder, { recursive: true, mode: 0o700 })
  const key = createHash('sha256').update(source).digest('hex').slice(0, 12)
  const pathOf = (number: number): string =>
    join(folder, `${duckdb.library_version()}-${key}-${number}.duckdb`)
  let number = 0
  while (openPaths.has(pathOf(number))) number++
  const path = pathOf(number)
  openPaths.add(path)
  try {
    await removeOthers(folder)
    const instance = await openOrReplace(path, deps)
    markUsed(path)
    return {
      instance,
      path,
      release: () => {
        markUsed(path)
        openPaths.delete(path)
      },
    }
  } catch (error) {
    openPaths.delete(path)
    throw error
  }
}

/** Sets the file's modification time, which records when the cache was last used. */
function markUsed(path: string): void {
  const now = new Date()
  if (existsSync(path)) utimesSync(path, now, now)
}

async function openOrReplace(
  path: string,
  { database, configuration, log }: CacheFileDeps,
): Promise<duckdb.Database> {
  const startMs = Date.now()
  for (;;)
    try {
      return await openDatabase(path, configuration)
    } catch (error) {
      const { message } = readFailure(error)
      if (!message.includes('lock on file')) {
        log.warn(
          { database, path, reason: message },
          `The table cache of ${database} is unusable and is rebuilt.`,
        )
        await removeCacheFile(path)
        return await openDatabase(path, configuration)
      }
      if (Date.now() - startMs > LOCKED_MS_MAX) throw error
      await sleep(LOCKED_RETRY_MS)
    }
}

export async function removeCacheFile(path: string): Promise<void> {
  for (const ending of ['', '.wal', '.wal.checkpoint', '.wal.recovery'])
    await rm(path + ending, { force: true })
}

/** Removes the caches of folders served before, and those of other versions of DuckDB. */
async function removeOthers(folder: string): Promise<void> {
  const kept = [...openPaths].map((path) => basename(path))
  for (const name of await readdir(folder))
    if (!kept.some((file) => name.startsWith(file)))
      await rm(join(folder, name), { recursive: true, force: true })
}
