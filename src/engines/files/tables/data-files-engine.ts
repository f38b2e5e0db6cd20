/**
 * Serves data files as tables. Reopens DuckDB when the path of the database resolves to another
 * target, because the sandbox names the folder, and when the cache turns out to be damaged.
 */
import { realpath } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { MeshError } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import type { TableDigest, TableReport } from '../../file-tables.ts'
import type { Access, BeginOptions, EngineRequest, EngineTransaction } from '../../engine.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import { pathError } from '../../duckdb/database-path.ts'
import type { DuckDbEngine, DuckDbOptions } from '../../duckdb/duckdb-options.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { removeCacheFile } from '../cache/cache-file.ts'
import { statOf } from './file-stat.ts'
import { type DataFiles, openDataFiles, type OpenDataFiles } from './open-data-files.ts'

interface Current extends OpenDataFiles {
  readonly realPath: string
  /** Calls of the engine that have not returned yet. */
  readonly calls: Set<Promise<unknown>>
}

/** Longest wait for the queries of the last state. Then the next state gets a new cache. */
const CACHE_WAIT_MS = 2_000

export class DataFilesEngine implements DuckDbEngine {
  readonly kind = 'duckdb'
  readonly isReadOnly = true
  readonly #options: DuckDbOptions
  readonly #files: Pick<DataFiles, 'kind' | 'path'>
  #current: Current
  /** A change of the inode shows that the path may resolve to another target. */
  #inode: number | null
  #reopening: Promise<void> | null = null
  /** Engines of earlier folders that still run queries. */
  readonly #retiring = new Set<Current>()
  /** Stays the current engine, although it is closed, if the next one fails to open. */
  #retiredEarly: Current | null = null
  #isClosed = false

  private constructor(
    options: DuckDbOptions,
    files: Pick<DataFiles, 'kind' | 'path'>,
    current: Current,
  ) {
    this.#options = options
    this.#files = files
    this.#current = current
    this.#inode = statOf(files.path)?.ino ?? null
  }

  /** @throws MeshError ERR_DATABASE_PATH */
  static async open(
    options: DuckDbOptions,
    path: string,
    kind: DataFiles['kind'],
  ): Promise<DataFilesEngine> {
    const files = { kind, path }
    return new DataFilesEngine(options, files, await open(options, files))
  }

  get database(): string {
    return this.#options.database
  }

  get role(): DuckDbOptions['role'] {
    return this.#options.role
  }

  isReady(): boolean {
    return !this.#isClosed
  }

  counts(): { running: number; waiting: number } {
    return this.#current.engine.counts()
  }

  tablesOf(sql: string): readonly string[] {
    return this.#current.engine.tablesOf(sql)
  }

  classify(sql: string, signal?: AbortSignal): Promise<Access> {
    return this.#use((engine) => engine.classify(sql, signal))
  }

  tables(): Promise<readonly TableReport[]> {
    return this.#use((engine) => engine.tables())
  }

  tableDigests(): Promise<readonly TableDigest[] | null> {
    return this.#use((engine) => engine.tableDigests())
  }

  dataVersion(): Promise<string | null> {
    return this.#use((engine) => engine.dataVersion())
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    return this.#use((engine) => engine.execute(request))
  }

  begin(options: BeginOptions): Promise<EngineTransaction> {
    return this.#use((engine) => engine.begin(options))
  }

  /** Runs work, and retries it once if it hit a closing engine or a damaged cache. */
  async #use<T>(work: (engine: Current['engine']) => Promise<T>): Promise<T> {
    // The states of a follower take turns in a few folders, and reuse each other's inodes.
    const mayHaveMoved =
      this.#options.isFollowed === true || statOf(this.#files.path)?.ino !== this.#inode
    if (this.#reopening !== null || mayHaveMoved) await this.#follow()
    const current = this.#current
    try {
      return await call(current, work)
    } catch (error) {
      if (this.#isClosed) throw error
      if (isDamage(error)) await this.#reopen(current, { isDamaged: true })
      else if (current === this.#current || !isClosing(error)) throw error
      return await call(this.#current, work)
    }
  }

  /** Reopens the engine if the path now resolves to another folder or file. */
  async #follow(): Promise<void> {
    // An opening that has begun before this call may end on a target that the path has left.
    await this.#reopening
    const inode = statOf(this.#files.path)?.ino ?? null
    const before = this.#current
    // A dangling path keeps its engine, which reports what is missing.
    const target = await realpath(this.#files.path).catch(() => before.realPath)
    if (target !== before.realPath || before === this.#retiredEarly)
      await this.#reopen(before, { isDamaged: false })
    await this.#reopening
    this.#inode = inode
  }

  #reopen(before: Current, { isDamaged }: { readonly isDamaged: boolean }): Promise<void> {
    if (before !== this.#current) return Promise.resolve()
    this.#reopening ??= this.#replace(before, isDamaged).finally(() => {
      this.#reopening = null
    })
    return this.#reopening
  }

  async #replace(before: Current, isDamaged: boolean): Promise<void> {
    const { log, database } = this.#options
    if (isDamaged) {
      log.warn({ database }, `The table cache of ${database} is damaged and is rebuilt.`)
      await before.engine.close()
      before.cache.release()
      if (before.cache.path !== null) await removeCacheFile(before.cache.path)
      this.#current = await open(this.#options, this.#files)
      return
    }
    // A followed folder changes often and little, so its next engine should get the same cache.
    const retired = this.#options.isFollowed === true ? this.#retire(before) : null
    if (retired !== null) {
      this.#retiredEarly = before
      await Promise.race([retired, sleep(CACHE_WAIT_MS, null, { ref: false })])
    }
    this.#current = await open(this.#options, this.#files)
    background(retired ?? this.#retire(before))
  }

  async #retire(before: Current): Promise<void> {
    this.#retiring.add(before)
    await Promise.allSettled(before.calls)
    await before.engine.retire()
    before.cache.release()
    this.#retiring.delete(before)
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#reopening?.catch(() => undefined)
    const all = [this.#current, ...this.#retiring]
    await Promise.all(all.map(({ engine }) => engine.close()))
    this.#current.cache.release()
  }
}

async function call<T>(
  { engine, calls }: Current,
  work: (engine: Current['engine']) => Promise<T>,
): Promise<T> {
  const running = work(engine)
  calls.add(running)
  try {
    return await running
  } finally {
    calls.delete(running)
  }
}

async function open(
  options: DuckDbOptions,
  { kind, path }: Pick<DataFiles, 'kind' | 'path'>,
): Promise<Current> {
  try {
    const realPath = await realpath(path)
    return {
      ...(await openDataFiles(options, { kind, path, realPath })),
      realPath,
      calls: new Set(),
    }
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw pathError(
      options.database,
      `${path} cannot be served: ${readFailure(error).message}`,
      'Check the data folder, its permissions and the free disk space.',
      path,
    )
  }
}

function isClosing(error: unknown): boolean {
  return error instanceof MeshError && error.code === 'ERR_NOT_SERVING'
}

function isDamage(error: unknown): boolean {
  return (
    error instanceof MeshError &&
    /database has been invalidated|checksum .* does not match|Corrupt database/i.test(error.message)
  )
}
