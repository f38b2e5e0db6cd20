/**
 * Keeps the caches of all databases of a node within their size limit. A database that needs space
 * first removes caches that nobody has open, then rows of its own tables, in both cases the least
 * recently used. A cache that another engine has open shrinks when that engine reads or ends.
 */
import { statSync } from 'node:fs'
import { readdir, rm, stat, statfs } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import { openDatabase } from '../../duckdb/raw-database.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { isOpenHere } from './cache-file.ts'
import { guarded } from '../../../base/background.ts'

export interface CacheSpaceDeps {
  /** The cache file of the database, in a folder of its own. */
  readonly path: string
  /** Null means half of the free disk space, plus what the caches hold already. */
  readonly bytesMax: number | null
  /** Bytes that the tables of the database take in its file. */
  readonly usedBytes: () => Promise<number>
  /** Removes the rows of the least recently used table. Returns false when all are in use. */
  readonly evict: () => Promise<boolean>
}

interface OtherCache {
  readonly folder: string
  readonly files: readonly string[]
  readonly bytes: number
  readonly usedAtMs: number
}

const WATCH_EVERY_MS = 500
/** The space is measured only after reads add up to this size, so that small files stay fast. */
const UNMEASURED_BYTES_MAX = 16e6
const UNMEASURED_SHARE_MAX = 1 / 16

export class CacheSpace {
  readonly #deps: CacheSpaceDeps
  #unmeasured = 0

  constructor(deps: CacheSpaceDeps) {
    this.#deps = deps
  }

  /**
   * Frees space for further bytes by evicting what is not in use. Returns the limit, or null when
   * the bytes are too few to measure the space.
   */
  async make(bytes: number): Promise<number | null> {
    const { path, bytesMax, usedBytes, evict } = this.#deps
    this.#unmeasured += bytes
    const unmeasuredMax = Math.min(
      UNMEASURED_BYTES_MAX,
      (bytesMax ?? Infinity) * UNMEASURED_SHARE_MAX,
    )
    if (this.#unmeasured <= unmeasuredMax) return null
    this.#unmeasured = 0
    const others = await otherCaches(dirname(path))
    let othersBytes = others.reduce((sum, other) => sum + other.bytes, 0)
    let ownBytes = await usedBytes()
    const limit = bytesMax ?? (await freeBytes(path)) / 2 + othersBytes + ownBytes
    const isFull = (): boolean => othersBytes + ownBytes + bytes > limit
    for (const other of others) {
      if (!isFull()) break
      if (!(await isClosed(other))) continue
      await rm(other.folder, { recursive: true, force: true })
      othersBytes -= other.bytes
    }
    while (isFull() && (await evict())) ownBytes = await usedBytes()
    return limit
  }

  /**
   * Runs work that writes one table, and stops it when the table alone is larger than the limit.
   * @throws MeshError ERR_TABLE_FILE
   */
  async write<T>(
    table: string,
    limit: number,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { path } = this.#deps
    const tooLarge = new AbortController()
    const startBytes = statSync(path).size
    const check = guarded((): void => {
      const bytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0
      if (bytes - startBytes > limit) tooLarge.abort()
    })
    const timer = setInterval(check, WATCH_EVERY_MS)
    const refuse = (): MeshError =>
      new MeshError(
        'ERR_TABLE_FILE',
        `the table ${table} needs more than the ${Math.round(limit / 1e6)} MB that the table cache may take`,
        {
          nextStep:
            'Raise tableCacheSize, or write the file as Parquet, which is read where it is.',
        },
      )
    try {
      const result = await work(anySignal([signal, tooLarge.signal]))
      check()
      if (tooLarge.signal.aborted) throw refuse()
      return result
    } catch (error) {
      throw tooLarge.signal.aborted ? refuse() : error
    } finally {
      clearInterval(timer)
    }
  }
}

/** Lists the caches of other databases, least recently used first. */
async function otherCaches(own: string): Promise<OtherCache[]> {
  const all = dirname(own)
  const caches: OtherCache[] = []
  for (const name of await readdir(all)) {
    const folder = join(all, name)
    if (folder === own) continue
    let bytes = 0
    let usedAtMs = 0
    const files: string[] = []
    for (const file of await readdir(folder)) {
      const found = await stat(join(folder, file)).catch(() => null)
      if (found?.isFile() !== true) continue
      bytes += found.size
      usedAtMs = Math.max(usedAtMs, found.mtimeMs)
      if (file.endsWith('.duckdb')) files.push(join(folder, file))
    }
    caches.push({ folder, files, bytes, usedAtMs })
  }
  return caches.sort((a, b) => a.usedAtMs - b.usedAtMs)
}

async function freeBytes(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path)
  return bavail * bsize
}

/** Tests whether a cache is closed by opening it: only DuckDB can detect its own lock. */
async function isClosed({ files }: OtherCache): Promise<boolean> {
  if (files.some(isOpenHere)) return false
  for (const file of files)
    try {
      duckdb.close_sync(await openDatabase(file, {}))
    } catch (error) {
      if (readFailure(error).message.includes('lock on file')) return false
    }
  return true
}
