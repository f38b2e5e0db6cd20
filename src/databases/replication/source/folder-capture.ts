/**
 * Takes the states of files that other programs write: a folder, one data file, or a DuckDB file
 * that this node only reads. A state is taken when two scans find the same. A file that a program
 * is still writing stays as it was in the last state.
 *
 * A folder that never rests still gets states. A file of lines that grows is then taken up to its
 * last whole line, and any other file that still changes stays as it was in the last state. So does
 * a Parquet file that has lost its footer. Without a version that followers can get, they get a
 * stand-in, so that no table silently lacks a file.
 */
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { createCache } from '../../../base/core/cache.ts'
import { errorMessage } from '../../../base/errors.ts'
import { isMissing } from '../../../base/files/atomic-write.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { pause } from '../../../base/time/clock.ts'
import { fileFault } from '../../../engines/files/tables/readable-paths.ts'
import { FileFault } from '../../../engines/files/tables/stand-ins.ts'
import { blockAt, blockRange, type ByteRange } from '../core/blocks.ts'
import { type BlockPlace, isSameEntry } from '../core/state.ts'
import { followError, NoStateError, SourceFault } from '../follow-error.ts'
import { hashOf, readBlock } from '../hashes.ts'
import type { Capture, CaptureDeps, Captured } from './capture.ts'
import { type FileVersion, readVersion, standInFor } from './file-versions.ts'
import { FolderScan, type FoundFile, isPathFault } from './folder-scan.ts'
import { FolderWatch } from './folder-watch.ts'
import { FolderWrites } from './folder-writes.ts'

const QUIET_MS = 150
const RESTLESS_MS = 1_000
/** A Parquet file with new bytes and its old footer may be half overwritten: it rests longer. */
const OVERWRITTEN_QUIET_MS = 750
/** A Parquet file without a footer counts as being rewritten until it has rested this long. */
const REWRITE_PAUSE_MS_MAX = 5 * 60_000
/** A damaged DuckDB file is read again after this time, even if it has not changed. */
const DAMAGE_RECHECK_MS = 60_000
const FILES_AT_ONCE = 8
/** 32 MiB. */
const CACHED_BLOCKS = 128
const OF_LINES = /\.(?:csv|tsv|jsonl|ndjson)$/i

const BEING_WRITTEN = standInFor(
  new FileFault(
    'is being written at the source, which has no whole version of it',
    'Try again when its writer has finished. Write a new file under a hidden name, and rename it.',
  ),
)

export class FolderCapture implements Capture {
  readonly #deps: CaptureDeps
  readonly #watch: FolderWatch
  readonly #writes: FolderWrites
  /** The files as they were read last, without those that are being written. */
  #read = new Map<string, FileVersion>()
  /** The files of the last state. */
  #taken = new Map<string, FileVersion>()
  /** The names in the last state, also of files that were suspected since; null without a state. */
  #names: ReadonlySet<string> | null = null
  /** Versions that a later scan or read has confirmed, so that no rewrite has torn them. */
  readonly #confirmed = new WeakSet<FileVersion>()
  /** Blocks of rewritten Parquet files, for followers that are slower than the next rewrite. */
  readonly #cache = createCache<Buffer>(CACHED_BLOCKS)

  constructor(deps: CaptureDeps) {
    this.#deps = deps
    this.#watch = new FolderWatch(deps)
    this.#writes = new FolderWrites(deps)
  }

  async take(suspects: readonly BlockPlace[]): Promise<Captured> {
    const { layout, signal, clock } = this.#deps
    // A version that a follower cannot get would keep all other files from it.
    for (const { file } of suspects) {
      this.#read.delete(file)
      this.#taken.delete(file)
    }
    const restlessAtMs = layout.kind === 'duckdb' ? Infinity : clock.nowMs() + RESTLESS_MS
    let first: FolderScan | null = null
    for (let rounds = 0; ; rounds++) {
      const scan = await this.#scan()
      first ??= scan
      if (layout.kind === 'duckdb') this.#checkOneLog(scan.root)
      this.#writes.check(scan)
      for (const name of this.#read.keys())
        if (this.#writes.isUnfinished(name)) this.#read.delete(name)
      const finished = new Map([...scan.files].filter(([name]) => !this.#writes.isUnfinished(name)))
      const isQuiet =
        !this.#writes.mayEndSoon &&
        finished.size === this.#read.size &&
        [...finished.keys()].every((name) => this.#isSettled(name, scan))
      if (isQuiet || (rounds > 1 && clock.nowMs() > restlessAtMs)) {
        if (!isQuiet) this.#deps.onChange()
        if (layout.kind === 'duckdb') this.#checkSound()
        this.#taken = await this.#chooseVersions(first, scan)
        this.#names = new Set(this.#taken.keys())
        const files = new Map(Array.from(this.#taken, ([name, { entry }]) => [name, entry]))
        return { files, origin: null }
      }
      const quiet = pause(clock, QUIET_MS, signal)
      await this.#readChanged(finished)
      await quiet
      signal.throwIfAborted()
    }
  }

  isHeldBack(file: string): boolean {
    return this.#taken.get(file) !== this.#read.get(file)
  }

  cached(hash: string): Uint8Array | null {
    return this.#cache.get(hash) ?? null
  }

  async read(file: string, range: ByteRange): Promise<Uint8Array | null> {
    const version = this.#taken.get(file) ?? this.#read.get(file)
    return version?.standIn ?? (await readFrom(version?.path ?? null, range))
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

  async #readChanged(files: ReadonlyMap<string, FoundFile>): Promise<void> {
    const read = new Map<string, FileVersion>()
    await inParallel(files, FILES_AT_ONCE, async ([name, found]) => {
      const known = this.#read.get(name)
      try {
        const isKnown = known?.fileStat === found.fileStat
        const version = isKnown ? known : await this.#readVersion(name, found)
        read.set(name, version)
        if (isKnown) this.#confirmed.add(version)
        else if (known !== undefined) await this.#compare(name, known, version)
      } catch (error) {
        if (!isMissing(error)) throw this.#unreadable(error)
      }
    })
    this.#read = read
  }

  /** Finds out whether a file that has grown was appended to or written again. */
  async #compare(name: string, before: FileVersion, version: FileVersion): Promise<void> {
    const { layout } = this.#deps
    const { size, hashes } = before.entry
    const { path, entry } = version
    if (!OF_LINES.test(name) || path === null) return
    // The last read may have seen lines that came after its scan.
    if (isSameEntry(entry, before.entry)) this.#confirmed.add(version)
    if (entry.size <= size) return
    if (version.inode !== before.inode) return
    const last = hashes.length - 1
    const end = size === 0 ? null : await readFrom(path, blockRange(layout, name, size, last))
    const isAppended = hashes.every(
      (hash, index) => hash === (index === last ? end && hashOf(end) : entry.hashes[index]),
    )
    if (isAppended) this.#confirmed.add(version)
    else this.#writes.handleRewrite(path)
  }

  async #readVersion(name: string, found: FoundFile): Promise<FileVersion> {
    const isRewritten = this.#taken.get(name)?.footer !== undefined
    const blocks = new Map<string, Buffer>()
    const version = await readVersion(this.#deps, name, found, (bytes, _, hash) => {
      if (isRewritten && blocks.size < CACHED_BLOCKS) blocks.set(hash, Buffer.from(bytes))
    })
    if (version.footer !== null) for (const [hash, bytes] of blocks) this.#cache.set(hash, bytes)
    return version
  }

  /** Whether a file is still as it was read, and has rested long enough. */
  #isSettled(name: string, scan: FolderScan): boolean {
    const [read, last] = [this.#read.get(name), this.#taken.get(name)]
    if (read === undefined || read.fileStat !== scan.files.get(name)?.fileStat) return false
    const hasOldFooter = hasFooter(last) && read.footer === last.footer
    if (!hasOldFooter || isSameEntry(read.entry, last.entry)) return true
    return this.#deps.clock.nowMs() - read.readAtMs >= OVERWRITTEN_QUIET_MS
  }

  /** @param first the scan with which the state was begun */
  async #chooseVersions(first: FolderScan, scan: FolderScan): Promise<Map<string, FileVersion>> {
    const nowMs = this.#deps.clock.nowMs()
    const chosen = new Map<string, FileVersion>()
    for (const [name, read] of this.#read) {
      const last = this.#taken.get(name)
      if (this.#isSettled(name, scan)) {
        const isRewritten = read.footer === null && nowMs - read.readAtMs < REWRITE_PAUSE_MS_MAX
        this.#confirmed.add(read)
        // The source's own engine leaves out the incomplete last line of a log, too.
        const isLog =
          read !== last &&
          OF_LINES.test(name) &&
          this.#writes.isOpen(scan.files.get(name)?.stat?.ino)
        const whole = (isLog ? await this.#wholeLines(name, read) : null) ?? read
        chosen.set(name, isRewritten && hasFooter(last) ? last : whole)
        continue
      }
      const version = (await this.#wholeLines(name, read)) ?? last
      if (version !== undefined) chosen.set(name, version)
      // A file that has come since the first scan may wait for the next state.
      else if (first.files.has(name) && scan.files.has(name))
        chosen.set(name, { ...BEING_WRITTEN, fileStat: '', readAtMs: nowMs })
    }
    // A new file may replace files that are gone. Then its table must not silently lack it.
    const hasAllOld = [...(this.#names ?? [])].every((name) => scan.files.has(name))
    for (const name of scan.files.keys()) {
      if (this.#read.has(name)) continue
      const last = this.#taken.get(name)
      const mayWait = hasAllOld && this.#names?.has(name) === false
      if (last !== undefined) chosen.set(name, last)
      else if (!mayWait && first.files.has(name))
        chosen.set(name, { ...BEING_WRITTEN, fileStat: '', readAtMs: nowMs })
    }
    return chosen
  }

  /** Cuts a file of lines that is still growing after its last whole line. */
  async #wholeLines(name: string, version: FileVersion): Promise<FileVersion | null> {
    const { layout } = this.#deps
    const { entry, path } = version
    if (!OF_LINES.test(name) || entry.size === 0 || !this.#confirmed.has(version)) return null
    const index = blockAt(layout, name, entry.size - 1)
    const range = blockRange(layout, name, entry.size, index)
    const bytes = await readFrom(path, range)
    const end = (bytes?.lastIndexOf(0x0a) ?? -1) + 1
    if (bytes === null || end === 0 || hashOf(bytes) !== entry.hashes[index]) return null
    if (end === bytes.length) return version
    const hashes = [...entry.hashes.slice(0, index), hashOf(bytes.subarray(0, end))]
    return { ...version, entry: { size: range.offset + end, hashes } }
  }

  #checkSound(): void {
    const { database, path, layout, clock } = this.#deps
    const { damage = null, readAtMs = 0 } = this.#read.get(layout.root) ?? {}
    if (damage === null) return
    if (clock.nowMs() - readAtMs > DAMAGE_RECHECK_MS) this.#read.delete(layout.root)
    throw new SourceFault(
      `${path}, the source of ${database}, is damaged: ${damage} has a wrong checksum`,
      'Check its disk, and put a sound file in its place. Followers keep their data, and rdb db:export there saves it.',
    )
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

function hasFooter(version: FileVersion | undefined): version is FileVersion {
  return typeof version?.footer === 'string'
}

/** Returns null if the file is gone or out of reach, or a link has taken its place. */
async function readFrom(path: string | null, range: ByteRange): Promise<Buffer | null> {
  try {
    return path !== null && (await realpath(path)) === path ? await readBlock(path, range) : null
  } catch (error) {
    if (isPathFault(fileFault(error))) return null
    throw error
  }
}
