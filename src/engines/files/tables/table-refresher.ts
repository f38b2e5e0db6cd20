/** Reads the files of a table into the cache when they have changed. */
import { setTimeout as sleep } from 'node:timers/promises'
import { MeshError } from '../../../base/errors.ts'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import type { Log } from '../../../base/log.ts'
import {
  EngineThreads,
  engineThreads,
  threadsForQueries,
} from '../../duckdb/connections/engine-threads.ts'
import type { CacheSpace } from '../cache/cache-space.ts'
import { type ContentSums, hasContent, sumContent, wholeBlocks } from '../cache/content-sums.ts'
import { isAppendedTo, isOnlyTouched } from './file-growth.ts'
import { type FileStat, isSameStat, statOf } from './file-stat.ts'
import { TableChecks } from './table-checks.ts'
import { cacheError, checkedPath, isCacheFull, tableError } from './table-errors.ts'
import type { LiveTable } from './live-table.ts'
import type { WriterSearch } from './open-writers.ts'
import type { TableDoubts } from './table-doubts.ts'
import { BEING_WRITTEN, type FoundFiles, type Listed, TableWrites } from './table-writes.ts'
import { isYoung, type FileStats, SETTLE_MS, settledStats } from './settled-files.ts'
import { isReadInPlace, type TableFiles } from './table-files.ts'
import { settingsOfTable } from './table-settings.ts'
import { growthOf, READ_RULES, type TableRecord } from '../cache/table-record.ts'
import type { MadeTable, ReadRequest, Store } from '../cache/table-store.ts'

export interface RefresherDeps {
  readonly database: string
  readonly root: string
  readonly settings: Readonly<Record<string, TableSettings>>
  readonly doubts: TableDoubts
  readonly writes: WriterSearch | null
  readonly store: Store
  /** Null for an in-memory cache, which DuckDB bounds. */
  readonly space: CacheSpace | null
  readonly log: Log
}

const READS_MAX = 10
const READ_AGAIN_MS = 100
/** Delay before the retry of a failure that the files did not cause. */
const RETRY_AFTER_MS = 1000
/** Maximum time that a new state waits for queries that are about to start. */
const PUBLISH_WAIT_MS = 1000

/** Reads use at most half of the threads, which leaves some for the queries of other tables. */
const readerThreads = new EngineThreads(
  Math.max(1, Math.floor(threadsForQueries(process.env.UV_THREADPOOL_SIZE) / 2)),
)

export class TableRefresher {
  readonly checks: TableChecks
  readonly #deps: RefresherDeps
  readonly #threads = readerThreads.share()
  readonly #closing = new AbortController()
  readonly #running = new Set<Promise<void>>()
  readonly #writes = new WeakMap<LiveTable, TableWrites>()

  constructor(deps: RefresherDeps) {
    this.#deps = deps
    this.checks = new TableChecks(deps.store)
  }

  /**
   * Resolves when the record or the failure of the table matches its files. The refresh continues
   * when nobody waits any more, so that the next query benefits from it.
   */
  refresh(table: LiveTable): Promise<void> {
    return table.refreshing ?? this.#run(table, () => this.#refresh(table))
  }

  /** Removes the rows of a table that nobody uses. */
  evict(table: LiveTable): Promise<void> {
    const { record } = table
    if (record === null || table.refreshing !== null) return Promise.resolve()
    const evicted = { ...record, isEvicted: true } as const
    table.record = evicted
    return this.#run(table, async () => {
      const { store, log, database } = this.#deps
      try {
        await store.empty(table.name, evicted)
      } catch (error) {
        log.warn(
          { database, table: table.name, error },
          `The table ${table.name} of ${database} keeps its space in the cache.`,
        )
      }
    })
  }

  #run(table: LiveTable, work: () => Promise<void>): Promise<void> {
    table.progress = 0
    table.refreshingSinceMs = Date.now()
    const refreshing = work().finally(() => {
      table.refreshing = null
      table.incoming = null
      table.refreshingSinceMs = null
      this.#running.delete(refreshing)
    })
    table.refreshing = refreshing
    this.#running.add(refreshing)
    return refreshing
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.checks.close(), ...this.#running])
  }

  async #refresh(table: LiveTable): Promise<void> {
    const { signal } = this.#closing
    let found: FoundFiles | null = null
    try {
      if (table.files === null) {
        await this.#drop(table)
        return
      }
      for (let reads = 1; ; reads++) {
        // The folder may have been listed again since the refresh was asked for.
        const { files, paths } = table
        if (files === null) break
        found = null
        if (files.problem !== null) throw tableError(files.problem)
        const settled = (found = await this.#settle(table, { files, paths }))
        if (settled.unfinished.length > 0) table.unfinished = settled.unfinished
        if (settled.keepsRows) break
        const read = (): Promise<boolean> => this.#read(table, files, settled, reads)
        if (await this.#threads.run(signal, () => engineThreads.run(signal, read))) break
      }
      if (table.paths.length > 0) table.failure = null
    } catch (error) {
      const [write] = found?.unfinished ?? []
      const cause = write === undefined ? error : unreadableYet(write, error)
      if (!signal.aborted) await this.#handleFailure(table, found?.stats ?? null, cause)
    }
    // The doubts about an earlier state stay until the table has left that state.
    table.unfinished = found?.unfinished ?? []
  }

  async #settle(table: LiveTable, listed: Listed): Promise<FoundFiles> {
    const { writes: search, doubts } = this.#deps
    const { format } = listed.files
    const canBeCut = format === 'text' || format === 'json'
    if (search === null || !canBeCut || doubts.accepts(table.name, BEING_WRITTEN)) {
      this.#writes.delete(table)
      const stats = await settledStats(listed.paths, { isText: format === 'text' })
      return { stats, isAppended: null, unfinished: [], keepsRows: false }
    }
    const writes = this.#writes.get(table) ?? new TableWrites(table, search)
    this.#writes.set(table, writes)
    return await writes.settle(listed, this.#closing.signal)
  }

  /** Returns false when the files must be read once more. */
  async #read(
    table: LiveTable,
    files: TableFiles,
    { stats, isAppended }: FoundFiles,
    reads: number,
  ): Promise<boolean> {
    try {
      const request = this.#request(table, files)
      const recordOf = (
        { read, hashSum }: MadeTable,
        content: ContentSums | null,
      ): TableRecord => ({
        ...read,
        rules: READ_RULES,
        settings: request.settings,
        files: files.files.map(({ name }, index) => ({ name, look: stats[index] as FileStat })),
        content: read.resume === null ? null : content,
        hashSum,
        readAtMs: Date.now(),
      })
      if (await this.#keep(table, stats)) return true
      const hasGrown = isAppended ?? (await isAppendedTo(table, stats))
      if (hasGrown === true && (await this.#append(table, stats, request, recordOf))) return true
      if (await this.#update(table, stats, request, recordOf)) return true
      await this.#make(table, stats, request, recordOf)
      return true
    } catch (error) {
      const mayBeWritten =
        error === CHANGED ||
        (files.format !== 'text' &&
          stats.some((stat) => stat !== null && isYoung(stat, Date.now(), SETTLE_MS)))
      if (mayBeWritten && reads < READS_MAX) {
        await sleep(READ_AGAIN_MS)
        return false
      }
      if (error !== CHANGED) throw error
      throw tableError({
        message: `the files of the table ${table.name} change while they are read`,
        nextStep: 'Write a new file beside the old one and rename it, or try again later.',
      })
    }
  }

  /** Keeps the rows if only the file's timestamps changed. Returns false when it must be read. */
  async #keep(table: LiveTable, stats: FileStats): Promise<boolean> {
    const { record } = table
    if (record === null || !(await isOnlyTouched(table, stats))) return false
    const files = record.files.map((file, index) => ({ ...file, look: stats[index] as FileStat }))
    table.record = { ...record, files }
    await this.#deps.store.note(table.name, table.record)
    return true
  }

  /** Appends the new lines of a grown file. Returns false when it must be read in full. */
  async #append(
    table: LiveTable,
    stats: FileStats,
    request: ReadRequest,
    recordOf: RecordOf,
  ): Promise<boolean> {
    const { store, space } = this.#deps
    const growth = growthOf(table.record, stats)
    const [path] = table.paths
    if (growth === null || path === undefined) return false
    const known = wholeBlocks(growth.content, growth.bytes)
    const content = await sumContent(path, bytesOf(stats), known)
    await space?.make(bytesOf(stats) - growth.bytes)
    await free(table)
    const appended = await store.append(request, growth.record, async (made) => {
      await this.#checkUnchanged(table, stats, null)
      return (table.incoming = recordOf(made, content))
    })
    if (appended === null) return false
    table.record = appended
    return true
  }

  /**
   * Reads only the new and changed files. Returns false when all must be read.
   * @throws `CHANGED` when the files changed during the read
   */
  async #update(
    table: LiveTable,
    stats: FileStats,
    request: ReadRequest,
    recordOf: RecordOf,
  ): Promise<boolean> {
    const { store, space } = this.#deps
    const { record } = table
    if (record?.parts === undefined || record.isEvicted === true) return false
    const seen = new Map(record.files.map(({ name, look }) => [name, look]))
    const isKept = request.files.map(({ name }, index) =>
      isSameStat(seen.get(name) ?? null, stats[index] ?? null),
    )
    const unchanged = new Set(request.files.flatMap(({ name }, at) => (isKept[at] ? name : [])))
    if (unchanged.size === 0) return false
    await space?.make(bytesOf(stats.filter((_, index) => !isKept[index])))
    const updated = await store.update(request, record, unchanged, async (made) => {
      await this.#checkUnchanged(table, stats, null)
      await free(table)
      table.incoming = recordOf(made, null)
      return table.incoming
    })
    if (updated !== null) table.record = updated
    return updated !== null
  }

  /** @throws `CHANGED` when the files changed during the read */
  async #make(
    table: LiveTable,
    stats: FileStats,
    request: ReadRequest,
    recordOf: RecordOf,
  ): Promise<void> {
    const { store, space } = this.#deps
    const limit = (await space?.make(isReadInPlace(request.format) ? 0 : bytesOf(stats))) ?? null
    const [path] = table.paths
    const isOneText = !isReadInPlace(request.format) && table.paths.length === 1
    const [made, content] = await Promise.all([
      space === null || limit === null
        ? store.make(request)
        : space.write(table.name, limit, request.signal, (signal) =>
            store.make({ ...request, signal }),
          ),
      isOneText && path !== undefined ? sumContent(path, bytesOf(stats)) : null,
    ])
    await this.#checkUnchanged(table, stats, content)
    const record = recordOf(made, content)
    await free(table)
    table.incoming = record
    await store.publish(table.name, record)
    table.record = record
  }

  /**
   * @param content the checksums that the table's only file had before the read, if they are known
   * @throws `CHANGED` unless the files are as they were before the read, or were appended to
   */
  async #checkUnchanged(
    table: LiveTable,
    stats: FileStats,
    content: ContentSums | null,
  ): Promise<void> {
    const { files, paths } = table
    const pairs = paths.map((path, index) => [stats[index] ?? null, statOf(path)] as const)
    if (!pairs.every(([before, after]) => isSameOrLonger(before, after))) throw CHANGED
    if (files === null || pairs.every(([before, after]) => isSameStat(before, after))) return
    if (this.#writes.get(table)?.hasNewWrite({ files, paths }) === true) throw CHANGED
    const [path = ''] = paths
    if (content !== null && !(await hasContent(path, bytesOf(stats), content))) throw CHANGED
  }

  #request(table: LiveTable, files: TableFiles): ReadRequest {
    const { root, settings, writes } = this.#deps
    return {
      table: table.name,
      format: files.format,
      files: files.files.map((file) => ({ ...file, path: checkedPath(root, file.name) })),
      settings: settingsOfTable(settings, table.name),
      signal: this.#closing.signal,
      // An open file that does not count as being written is a log.
      isLog: (path) =>
        this.#writes.has(table) &&
        table.unfinished.length === 0 &&
        writes?.findWriters().files.has(statOf(path)?.ino ?? 0) === true,
      onProgress: (share) => {
        table.progress = share
      },
    }
  }

  async #handleFailure(table: LiveTable, stats: FileStats | null, error: unknown): Promise<void> {
    const { log, database } = this.#deps
    const isFileFault =
      error instanceof MeshError && error.code === 'ERR_TABLE_FILE' && !isCacheFull(error)
    const failure = isFileFault ? error : cacheError(table.name, error)
    table.failure = {
      error: failure,
      stats: stats ?? table.stats(),
      retryAtMs: isFileFault ? Infinity : Date.now() + RETRY_AFTER_MS,
    }
    log.warn({ database, table: table.name }, `${database}.${table.name}: ${failure.message}`)
    // Old rows are wrong once the files are faulty. After a full disk they are still right.
    if (isFileFault) await this.#drop(table)
    await this.#deps.store.discard(table.name)
  }

  async #drop(table: LiveTable): Promise<void> {
    const { store, log, database } = this.#deps
    if (table.record === null) return
    await free(table)
    table.record = null
    try {
      await store.drop(table.name)
    } catch (error) {
      log.warn(
        { database, table: table.name, error },
        `The outdated table ${table.name} was not dropped from the cache of ${database}.`,
      )
    }
  }
}

type RecordOf = (made: MadeTable, content: ContentSums | null) => TableRecord

function bytesOf(stats: FileStats): number {
  return stats.reduce((sum, stat) => sum + (stat?.size ?? 0), 0)
}

/** Thrown when the files changed during a read. */
const CHANGED = new Error('changed')

/** Waits briefly for the queries that hold the table to take their snapshots. */
async function free(table: LiveTable): Promise<void> {
  if (table.isHeld) await Promise.race([table.untilFree(), sleep(PUBLISH_WAIT_MS)])
}

/** Blames the unfinished write, and not the content, for a file that cannot be read. */
function unreadableYet({ file }: TableNotice, error: unknown): unknown {
  if (!(error instanceof MeshError) || isCacheFull(error)) return error
  return tableError({
    message: `${file} is still being written, and its table cannot be read yet: ${error.message}`,
    nextStep: 'Try again when the writer has finished.',
  })
}

function isSameOrLonger(before: FileStat | null, after: FileStat | null): boolean {
  return (
    before !== null &&
    after !== null &&
    (isSameStat(before, after) || (before.ino === after.ino && after.size > before.size))
  )
}
