/**
 * Finds the files of a table that are still being written, and waits briefly for them. Only text
 * and JSON files need this: an incomplete Parquet file or workbook cannot be read at all.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { TableNotice } from '../../file-tables.ts'
import { isAppendedTo } from './file-growth.ts'
import { statOf } from './file-stat.ts'
import { FileWrites, type UnfinishedWrite } from './file-writes.ts'
import type { LiveTable } from './live-table.ts'
import type { WriterSearch } from './open-writers.ts'
import { type FileStats, settledStats } from './settled-files.ts'
import type { TableFiles } from './table-files.ts'

export const BEING_WRITTEN = 'being-written'
const POLL_MS = 50

/** The files of a table at one moment: the folder may be listed again during a wait. */
export interface Listed {
  readonly files: TableFiles
  readonly paths: readonly string[]
}

export interface FoundFiles {
  readonly stats: FileStats
  /** The result of `isAppendedTo`; null if the file was not compared. */
  readonly isAppended: boolean | null
  /** One doubt for each file that is being written. */
  readonly unfinished: readonly TableNotice[]
  /** Whether the cache has the rows that the table's only file had before its rewrite. */
  readonly keepsRows: boolean
}

export class TableWrites {
  readonly #table: LiveTable
  readonly #writes: FileWrites
  #unfinished = new Map<string, UnfinishedWrite>()

  constructor(table: LiveTable, deps: WriterSearch) {
    this.#table = table
    this.#writes = new FileWrites(deps)
  }

  /** Waits up to about a second for the writes to end. */
  async settle(listed: Listed, signal: AbortSignal): Promise<FoundFiles> {
    const { paths, files } = listed
    let deadlineMs: number | null = null
    for (;;) {
      const stats = await settledStats(paths, {
        isText: files.format === 'text' && this.#unfinished.size === 0,
      })
      // A search for writers can be slow, and only one that began after the deadline ends the wait.
      const wallMs = Date.now()
      this.#check(listed, stats)
      const isAppended = this.#unfinished.size > 0 ? null : await this.#compare(listed, stats)
      deadlineMs ??= [...this.#unfinished.values()].reduce(
        (latest, { waitUntilMs }) => Math.max(latest, waitUntilMs),
        0,
      )
      if (this.#unfinished.size === 0 || wallMs >= deadlineMs + POLL_MS)
        return { stats, isAppended, ...this.#doubts(listed) }
      await sleep(POLL_MS, undefined, { signal })
    }
  }

  /** Whether a program has begun to write a file since `settle` returned. */
  hasNewWrite(listed: Listed): boolean {
    const before = this.#unfinished
    this.#check(listed, listed.paths.map(statOf))
    return [...this.#unfinished].some(([path, { kind }]) => kind !== 'new' && !before.has(path))
  }

  async #compare(listed: Listed, stats: FileStats): Promise<boolean | null> {
    const isAppended = await isAppendedTo(this.#table, stats)
    const [path] = listed.paths
    if (isAppended === false && path !== undefined) {
      this.#writes.handleRewrite(path, Date.now())
      this.#check(listed, stats)
    }
    return isAppended
  }

  #check({ paths, files }: Listed, stats: FileStats): void {
    const { record } = this.#table
    const cached = new Map(record?.files.map(({ name, look }) => [name, look]))
    const watched = paths.map((path, index) => ({
      path,
      stat: stats[index] ?? null,
      cached: cached.get(files.files[index]?.name ?? ''),
    }))
    this.#unfinished = this.#writes.check(watched, Date.now())
  }

  #doubts({ paths, files }: Listed): Pick<FoundFiles, 'unfinished' | 'keepsRows'> {
    const { record } = this.#table
    const writes = paths.map((path) => this.#unfinished.get(path))
    const keepsRows =
      writes.length === 1 &&
      writes[0]?.kind === 'rewritten' &&
      record?.files.length === 1 &&
      record.isEvicted !== true
    const unfinished = files.files
      .filter((_, index) => writes[index]?.hasEvidence === true)
      .map(({ name }) => noticeOf(name, keepsRows))
    return { unfinished, keepsRows }
  }
}

function noticeOf(file: string, keepsRows: boolean): TableNotice {
  return {
    kind: BEING_WRITTEN,
    message: `The file is still being written, so ${keepsRows ? 'the table has the rows of its last whole version' : 'rows may be missing'}.`,
    nextStep:
      'Try again when the writer has finished. Write exports under a name with a leading dot and rename them, and open logs in append mode.',
    file,
    line: null,
    column: null,
    ...(keepsRows && { isDoubt: false }),
  }
}
