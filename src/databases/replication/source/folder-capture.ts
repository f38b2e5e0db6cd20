/**
 * Takes the states of files that other programs write: a folder, one data file, or a DuckDB file
 * that this node only reads. Nothing says when such a change is complete, so a state is taken when
 * two scans find the same.
 *
 * A folder that never rests still gets states. A file of lines that grows is then taken up to its
 * last whole line, and any other file that still changes stays as it was in the last state.
 */
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { errorMessage } from '../../../base/errors.ts'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { pause } from '../../../base/time/clock.ts'
import { blockAt, blockRange, type ByteRange } from '../core/blocks.ts'
import { type BlockPlace, type FileEntry, type Files, NO_FILES } from '../core/state.ts'
import { followError, NoStateError } from '../follow-error.ts'
import { hashFile, hashOf, readBlock } from '../hashes.ts'
import type { Capture, CaptureDeps, Captured } from './capture.ts'
import { FolderScan, type FoundFile } from './folder-scan.ts'
import { FolderWatch } from './folder-watch.ts'

interface HashedFile extends FoundFile {
  readonly entry: FileEntry
}

const QUIET_MS = 150
const RESTLESS_MS = 1_000
const FILES_AT_ONCE = 8
const EMPTY: FileEntry = { size: 0, hashes: [] }
const OF_LINES = /\.(?:csv|tsv|jsonl|ndjson)$/i

export class FolderCapture implements Capture {
  readonly #deps: CaptureDeps
  readonly #watch: FolderWatch
  #hashed = new Map<string, HashedFile>()
  #taken: Files = NO_FILES

  constructor(deps: CaptureDeps) {
    this.#deps = deps
    this.#watch = new FolderWatch(deps)
  }

  async take(suspects: readonly BlockPlace[]): Promise<Captured> {
    const { layout, signal, clock } = this.#deps
    for (const { file } of suspects) this.#hashed.delete(file)
    const restlessAtMs = layout.kind === 'duckdb' ? Infinity : clock.nowMs() + RESTLESS_MS
    for (let rounds = 0; ; rounds++) {
      const scan = await this.#scan()
      if (layout.kind === 'duckdb') this.#checkOneLog(scan.root)
      const isChanged = (name: string): boolean =>
        this.#hashed.get(name)?.fileStat !== scan.files.get(name)?.fileStat
      const isQuiet =
        scan.files.size === this.#hashed.size && ![...scan.files.keys()].some(isChanged)
      if (isQuiet || (rounds > 1 && clock.nowMs() > restlessAtMs)) {
        const files = new Map<string, FileEntry>()
        for (const [name, hashed] of this.#hashed) {
          const entry = isChanged(name) ? await this.#settledPart(name, hashed) : hashed.entry
          if (entry !== undefined) files.set(name, entry)
        }
        if (!isQuiet) this.#deps.onChange()
        this.#taken = files
        return { files, origin: null }
      }
      const quiet = pause(clock, QUIET_MS, signal)
      await this.#hash(scan)
      await quiet
      signal.throwIfAborted()
    }
  }

  async read(file: string, range: ByteRange): Promise<Uint8Array | null> {
    const path = this.#hashed.get(file)?.path ?? null
    if (path === null || (await realpath(path).catch(ignoreMissing)) !== path) return null
    return await readBlock(path, range)
  }

  async #scan(): Promise<FolderScan> {
    const { path, layout } = this.#deps
    try {
      const scan = await FolderScan.of(path, layout)
      this.#watch.follow(scan)
      return scan
    } catch (error) {
      this.#watch.follow(null)
      throw this.#unreadable(error)
    }
  }

  async #hash({ files }: FolderScan): Promise<void> {
    const { layout, signal } = this.#deps
    const hashed = new Map<string, HashedFile>()
    await inParallel(files, FILES_AT_ONCE, async ([name, found]) => {
      const known = this.#hashed.get(name)
      if (known?.fileStat === found.fileStat) hashed.set(name, { ...found, entry: known.entry })
      else if (found.path === null) hashed.set(name, { ...found, entry: EMPTY })
      else {
        const entry = await hashFile(found.path, layout, name, signal).catch(ignoreMissing)
        if (entry !== undefined) hashed.set(name, { ...found, entry })
      }
    }).catch((error: unknown) => {
      throw this.#unreadable(error)
    })
    this.#hashed = hashed
  }

  /** Returns what may be published of a file that has changed again since it was hashed. */
  async #settledPart(name: string, { entry }: HashedFile): Promise<FileEntry | undefined> {
    const { layout } = this.#deps
    const last = this.#taken.get(name)
    if (!OF_LINES.test(name) || entry.size === 0) return last
    const index = blockAt(layout, name, entry.size - 1)
    const range = blockRange(layout, name, entry.size, index)
    const bytes = await this.read(name, range)
    const end = (bytes?.lastIndexOf(0x0a) ?? -1) + 1
    if (bytes === null || end === 0 || hashOf(bytes) !== entry.hashes[index]) return last
    const hashes = [...entry.hashes.slice(0, index), hashOf(bytes.subarray(0, end))]
    return { size: range.offset + end, hashes }
  }

  /** A state has one log. After a kill during a checkpoint, the last commits are in a second. */
  #checkOneLog(path: string): void {
    const second = `${path}.wal.checkpoint`
    if (!existsSync(second) || !existsSync(`${path}.wal`)) return
    const { database } = this.#deps
    throw new NoStateError(
      `${database} cannot be sent to other nodes while it has commits in ${second}`,
      'Serve the file once with role=primary, which recovers its logs, or export it at its own node.',
    )
  }

  #unreadable(error: unknown): Error {
    const { database } = this.#deps
    return followError(
      `the source of ${database} cannot read its files: ${errorMessage(error)}`,
      'Put them back there, or mount their disk. Followers keep their data meanwhile.',
      error,
    )
  }
}
