/**
 * One table of data files: the state of its files, what the cache holds of them, and the refresh
 * that brings the cache up to date.
 */
import { join } from 'node:path'
import type { MeshError } from '../../../base/errors.ts'
import type { TableNotice, TableReport } from '../../file-tables.ts'
import { type FileStat, isSameStat, statOf } from './file-stat.ts'
import { tableDigest } from './table-digest.ts'
import { tableError } from './table-errors.ts'
import { isReadInPlace, type TableFiles } from './table-files.ts'
import { isCurrent, type TableRecord } from '../cache/table-record.ts'
import { typesOfMissingColumns } from './table-settings.ts'

export interface Failure {
  readonly error: MeshError
  /** The state of the files that could not be read. */
  readonly stats: ReadonlyArray<FileStat | null>
  /** Time of the next retry with unchanged files; infinite when the files are at fault. */
  readonly retryAtMs: number
}

export class LiveTable {
  readonly name: string
  record: TableRecord | null
  /** The record of a new state while it is being committed: a query may see either state. */
  incoming: TableRecord | null = null
  failure: Failure | null = null
  /** Doubts about the files that a program was still writing at the last refresh. */
  unfinished: readonly TableNotice[] = []
  /** The running refresh. Never rejects. */
  refreshing: Promise<void> | null = null
  refreshingSinceMs: number | null = null
  progress = 0
  usedAtMs = 0
  /** Queries that are about to use the table. */
  wanted = 0
  #files: TableFiles | null = null
  #paths: readonly string[] = []
  #holds = 0
  #onFree: Array<() => void> = []

  constructor(name: string, record: TableRecord | null) {
    this.name = name
    this.record = record
  }

  /** Null when the files are gone. */
  get files(): TableFiles | null {
    return this.#files
  }

  setFiles(root: string, files: TableFiles): void {
    // The failure of earlier files does not apply to these.
    if (this.#files === null || this.#files.problem?.message !== files.problem?.message)
      this.failure = null
    this.#files = files
    this.#paths = files.files.map(({ name }) => join(root, name))
  }

  /** Records that the files are gone. `others` are the tables that exist now. */
  handleGone(others: Iterable<TableFiles>): void {
    const files = this.record?.files ?? this.#files?.files ?? []
    const names = files.map(({ name }) => name)
    const successors = [...others].filter((other) =>
      other.files.some(({ name }) => names.includes(name)),
    )
    this.#files = null
    this.unfinished = []
    this.#paths = []
    this.failure = {
      error: tableError(
        successors.length === 0
          ? {
              message: `the table ${this.name} has lost its file: ${names.slice(0, 3).join(', ')} is gone`,
              nextStep: 'Put the file back, or run SHOW TABLES to list the tables.',
            }
          : {
              message: `there is no table ${this.name} any more: the sheets of ${names.join(', ')} have changed`,
              nextStep: `Write ${successors.map(({ table }) => table).join(' or ')}, which ${names.join(', ')} has now.`,
            },
      ),
      stats: [],
      retryAtMs: Infinity,
    }
  }

  get paths(): readonly string[] {
    return this.#paths
  }

  stats(): Array<FileStat | null> {
    return this.#paths.map(statOf)
  }

  /**
   * Whether the record or the failure matches the current files. The catalogue needs only the
   * columns.
   */
  isCurrent(wallMs: number, needs: 'rows' | 'columns' = 'rows'): boolean {
    const { record, failure } = this
    if (this.#files === null) return record === null
    // A writer can close its file without changing it.
    if (this.unfinished.length > 0) return false
    if (this.#files.problem !== null && failure === null) return false
    if (record === null && failure === null) return false
    if (record?.isEvicted === true && needs === 'rows') return false
    const stats = this.stats()
    if (failure !== null)
      return (
        wallMs < failure.retryAtMs &&
        failure.stats.length === stats.length &&
        failure.stats.every((stat, index) => isSameStat(stat, stats[index] ?? null))
      )
    return record !== null && isCurrent(record, this.#files.files, stats)
  }

  /** Whether the cached table differs from its files. */
  get isOutdated(): boolean {
    return this.record !== null && !this.isCurrent(Date.now(), 'columns')
  }

  /** Keeps the table as it is in the cache until the returned function is called. */
  hold(): () => void {
    this.#holds++
    let isHeld = true
    return () => {
      if (!isHeld) return
      isHeld = false
      if (--this.#holds === 0) for (const resolve of this.#onFree.splice(0)) resolve()
    }
  }

  get isHeld(): boolean {
    return this.#holds > 0
  }

  /** Whether the rows may be evicted to free space for other tables. */
  get isEvictable(): boolean {
    return (
      this.record !== null &&
      this.record.isEvicted !== true &&
      !isReadInPlace(this.#files?.format) &&
      this.refreshing === null &&
      this.wanted === 0 &&
      !this.isHeld
    )
  }

  untilFree(): Promise<void> {
    return this.#holds === 0
      ? Promise.resolve()
      : new Promise((resolve) => {
          this.#onFree.push(resolve)
        })
  }

  /** Size of the files when they were read. */
  get bytes(): number {
    const { files = [], dataBytes } = this.record ?? {}
    return dataBytes ?? files.reduce((sum, { look }) => sum + look.size, 0)
  }

  /** Null while the current files have not been read. */
  get digest(): string | null {
    const { record } = this
    return record === null || !this.isCurrent(Date.now(), 'columns') ? null : tableDigest(record)
  }

  /** The notices of one state of the table. Those that are doubts fail queries. */
  noticesOf(record: TableRecord | null): TableNotice[] {
    const read = record === null ? [] : [...record.notices, ...typesOfMissingColumns(record)]
    return [...this.unfinished, ...read, ...(this.#files?.passedOver ?? [])]
  }

  report(): TableReport {
    const { record, failure, refreshing, name } = this
    const state =
      refreshing !== null
        ? 'reading'
        : failure !== null
          ? 'failed'
          : record === null || record.isEvicted === true
            ? 'unread'
            : 'ready'
    return {
      name,
      state,
      progress: refreshing !== null ? this.progress : state === 'ready' ? 1 : 0,
      columns: record?.columns ?? [],
      rows: record?.rows ?? null,
      files: (this.#files?.files ?? []).map((file) => file.name),
      encodings: record?.encodings ?? [],
      notices: [...this.noticesOf(record), ...this.#outdatedNotice()],
      error:
        failure === null
          ? null
          : { message: failure.error.message, nextStep: failure.error.nextStep },
      digest: this.digest,
    }
  }

  #outdatedNotice(): TableNotice[] {
    if (this.record === null || this.refreshing === null) return []
    return [
      {
        kind: 'outdated',
        message: `The files have changed and are being read. The last whole state is of ${new Date(this.record.readAtMs).toISOString()}.`,
        nextStep: null,
        file: null,
        line: null,
        column: null,
      },
    ]
  }
}
