/** Finds the data files that a program is still writing, which followers must not get yet. */
import type { Timer } from '../../../base/time/clock.ts'
import { DELTA_LOG } from '../../../engines/files/lake/lake-formats.ts'
import { FileWrites, type UnfinishedWrite } from '../../../engines/files/tables/file-writes.ts'
import {
  type OpenWriters,
  watchWriters,
  type WriterSearch,
} from '../../../engines/files/tables/open-writers.ts'
import type { CaptureDeps } from './capture.ts'
import type { FolderScan } from './folder-scan.ts'

/** No watcher reports that a file was closed, or has rested. */
const RECHECK_MS = 1_000

export class FolderWrites {
  readonly #deps: CaptureDeps
  /** Null for a DuckDB file. */
  readonly #writes: FileWrites | null
  readonly #search: WriterSearch | null
  /** Found at most once after each check. */
  #writers: OpenWriters | undefined
  #unfinished = new Map<string, UnfinishedWrite>()
  #recheck: Timer | null = null

  constructor(deps: CaptureDeps) {
    const { layout, clock, signal } = deps
    this.#deps = deps
    this.#search = layout.kind === 'duckdb' ? null : watchWriters(clock.wallMs())
    this.#writes = this.#search && new FileWrites(this.#search)
    signal.addEventListener('abort', () => this.#recheck?.cancel())
  }

  check({ files }: FolderScan): void {
    const { clock, signal, onChange } = this.#deps
    if (this.#writes === null) return
    this.#writers = undefined
    const watched = [...files].flatMap(([name, { path, stat = null }]) =>
      path === null || showsItsEnd(name) ? [] : { name, path, stat },
    )
    const writes = this.#writes.check(watched, clock.wallMs())
    this.#unfinished = new Map(
      watched.flatMap(({ name, path }) => {
        const write = writes.get(path)
        return write === undefined ? [] : [[name, write]]
      }),
    )
    this.#recheck?.cancel()
    if (writes.size > 0 && !signal.aborted) this.#recheck = clock.setTimer(RECHECK_MS, onChange)
  }

  isUnfinished(name: string): boolean {
    return this.#unfinished.has(name)
  }

  isOpen(inode = 0): boolean {
    return (this.#writers ??= this.#search?.findWriters())?.files.has(inode) === true
  }

  /** Whether an unfinished write may end so soon that a state should wait for it. */
  get mayEndSoon(): boolean {
    const wallMs = this.#deps.clock.wallMs()
    return [...this.#unfinished.values()].some(({ waitUntilMs }) => wallMs < waitUntilMs)
  }

  /** Reports that the old part of a file has changed, although the file has grown. */
  handleRewrite(path: string): void {
    this.#writes?.handleRewrite(path, this.#deps.clock.wallMs())
  }
}

/** A Parquet file is complete when it has its footer, and a Delta commit when it appears. */
function showsItsEnd(name: string): boolean {
  return /\.parquet$/i.test(name) || name.includes(`/${DELTA_LOG}/`)
}
