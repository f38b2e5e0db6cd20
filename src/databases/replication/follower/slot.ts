/**
 * A folder in which one state at a time is put together. It knows the hash of every block in it, so
 * that the next state costs only the blocks that differ, also after a break.
 */
import { constants, existsSync, type Stats } from 'node:fs'
import { chmod, link, lstat, mkdir, rm, rmdir, statfs } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ignoreMissing, syncFolder } from '../../../base/files/atomic-write.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { blockRange, type Layout } from '../core/blocks.ts'
import { belongsTo } from '../core/file-changes.ts'
import {
  type BlockPlace,
  type FileEntry,
  type Files,
  isSameEntry,
  logNameOf,
} from '../core/state.ts'
import { hashFile, hashOf, readBlock, readRecent, withFile, withOpen } from '../hashes.ts'
import type { FetchBlock, WantedBlock } from '../transfer/fetcher.ts'
import { BlockWriter } from './block-writer.ts'
import { foldersOf, statAt, statText, statsIn } from './file-stats.ts'

export interface BuildOptions {
  /** A slot that stays as it is meanwhile. Its files and blocks are used before any is fetched. */
  readonly beside: Slot | null
  readonly fetch: FetchBlock
  /** Called with the bytes of the state that are found in place, and of each block written. */
  readonly onBytes: (bytes: number) => void
  readonly signal: AbortSignal
}

const FILES_AT_ONCE = 16
const BLOCKS_AT_ONCE = 32
/** Stands for a block that may hold anything. */
const UNKNOWN = ''
/** A copy leaves this much of its disk to the rest of the node: the smaller of the two. */
const LEFT_FREE = { bytes: 256 * 2 ** 20, share: 0.02 } as const
const UNREADABLE: ReadonlySet<string | undefined> = new Set(['EIO', 'EACCES', 'EISDIR', 'ENOTDIR'])

export class Slot {
  readonly path: string
  readonly layout: Layout
  #files = new Map<string, FileEntry>()
  /** The stat of each file when the slot last wrote or hashed it. */
  #fileStats = new Map<string, string>()
  /** The file that is being appended to. */
  #growing: string | null = null
  /** The place of each hash. Made when first needed, and dropped when the slot changes. */
  #places: Map<string, BlockPlace> | null = null

  constructor(path: string, layout: Layout) {
    this.path = path
    this.layout = layout
  }

  get files(): Files {
    return this.#files
  }

  pathOf(file: string): string {
    return join(this.path, file)
  }

  /** The folders that the files need. */
  get folders(): Set<string> {
    const folders = foldersOf(this.#files.keys())
    return this.layout.kind === 'folder' ? folders.add(this.layout.root) : folders
  }

  /** Sizes by a name that hard links to one file share. */
  *sizes(): Generator<readonly [name: string, bytes: number]> {
    for (const [file, { size }] of this.#files)
      yield [this.#fileStats.get(file) ?? this.pathOf(file), size]
  }

  /** Makes the next `scan` or `build` hash these files again; by default all. */
  distrust(files: Iterable<string> = this.#files.keys()): void {
    for (const file of files) this.#fileStats.delete(file)
  }

  /** Whether a file or folder is, by its stat, as the slot has left it, or rightly absent. */
  isIntact(name: string): boolean {
    const path = this.pathOf(name)
    if (name === this.#growing) return true
    if (this.#files.has(name)) return statAt(path) === this.#fileStats.get(name)
    return existsSync(path) === this.folders.has(name)
  }

  /** Lists the names that may not be intact. */
  async suspects(): Promise<string[]> {
    const found = await statsIn(this.path)
    const { folders } = this
    const isKnown = (name: string): boolean => this.#files.has(name) || folders.has(name)
    return [
      ...[...this.#files.keys()].filter(
        (file) => found.get(file) !== (this.#fileStats.get(file) ?? ''),
      ),
      ...[...found.keys()].filter((name) => !isKnown(name)),
    ]
  }

  /** Hashes a block afresh. One that is absent, or is being replaced, counts as right. */
  async isRight(place: BlockPlace): Promise<boolean> {
    const entry = this.#files.get(place.file)
    const hash = entry?.hashes[place.index] ?? UNKNOWN
    if (hash === UNKNOWN) return true
    const bytes = await this.read(place, hash).catch((error: unknown) => {
      if (!UNREADABLE.has((error as NodeJS.ErrnoException).code)) throw error
      return null
    })
    return (bytes !== null && hashOf(bytes) === hash) || this.#files.get(place.file) !== entry
  }

  /** Hashes the files that are not as the slot has left them. Deletes what no state can hold. */
  async scan(signal: AbortSignal): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 })
    const found = await statsIn(this.path)
    const files = new Map<string, FileEntry>()
    const fileStats = new Map<string, string>()
    for (const [name, fileStat] of found)
      if (fileStat !== null && belongsTo(this.layout, name)) fileStats.set(name, fileStat)
    await inParallel(fileStats, FILES_AT_ONCE, async ([name, fileStat]) => {
      const known = fileStat === this.#fileStats.get(name) ? this.#files.get(name) : undefined
      if (known === undefined) await chmod(this.pathOf(name), this.#modeOf(name))
      files.set(name, known ?? (await hashFile(this.pathOf(name), this.layout, name, signal)))
    })
    this.#files = files
    this.#fileStats = fileStats
    this.#places = null
    const { folders } = this
    for (const name of found.keys()) {
      if (files.has(name)) continue
      const path = this.pathOf(name)
      const isNeeded = folders.has(name) && (await lstat(path)).isDirectory()
      if (!isNeeded) await rm(path, { recursive: true, force: true })
    }
  }

  /** Returns null unless the slot has a block with this hash at this place. It may be damaged. */
  async read({ file, index }: BlockPlace, hash: string): Promise<Buffer | null> {
    const entry = this.#files.get(file)
    if (entry?.hashes[index] !== hash) return null
    const path = this.pathOf(file)
    const range = blockRange(this.layout, file, entry.size, index)
    if (file !== logNameOf(this.layout)) return await readBlock(path, range)
    // Each commit reads the log's last block.
    const bytes = await withOpen(path, (log) => readRecent(log, range)).catch(ignoreMissing)
    return bytes?.length === range.length ? bytes : null
  }

  /** Makes the files of a DuckDB database survive a power failure. */
  async sync(): Promise<void> {
    await Promise.all([
      ...Array.from(this.#files.keys(), (file) =>
        withFile(this.pathOf(file), 'r', (handle) => handle.sync()),
      ),
      syncFolder(this.path),
      syncFolder(dirname(this.path)),
    ])
  }

  /** Makes the slot hold these files. Returns the blocks that could not be fetched. */
  async build(wanted: Files, options: BuildOptions): Promise<BlockPlace[]> {
    await this.scan(options.signal)
    this.#places = null
    const surplus = [...this.#files.keys()].filter((file) => !wanted.has(file))
    await inParallel(surplus, FILES_AT_ONCE, (file) => this.#remove(file))
    await this.#removeEmptyFolders(surplus)
    if (this.layout.kind === 'folder')
      await mkdir(this.pathOf(this.layout.root), { recursive: true })
    const changed: Array<readonly [string, FileEntry]> = []
    for (const [file, entry] of wanted)
      if (isSameEntry(this.#files.get(file), entry)) options.onBytes(entry.size)
      else changed.push([file, entry])
    for (const folder of new Set(changed.map(([file]) => dirname(file))))
      await mkdir(this.pathOf(folder), { recursive: true })
    const missed: BlockPlace[] = []
    const large = changed.filter(([, { hashes }]) => hashes.length > 2)
    const small = changed.filter(([, { hashes }]) => hashes.length <= 2)
    for (const [files, width] of [
      [small, FILES_AT_ONCE],
      [large, 2],
    ] as const)
      await inParallel(files, width, async ([file, entry]) => {
        options.signal.throwIfAborted()
        if (!(await this.#share(file, entry, options)))
          await this.#patch(file, entry, options, missed)
      })
    return missed
  }

  /**
   * Returns the bytes by which a file has grown; null if they are gone, or it differs otherwise.
   */
  async fetchEnd(file: string, entry: FileEntry, fetch: FetchBlock): Promise<Buffer | null> {
    const size = this.#files.get(file)?.size ?? 0
    const held = this.#files.get(file)?.hashes ?? []
    const changed = [...entry.hashes.keys()].filter((index) => held[index] !== entry.hashes[index])
    const ends = await Promise.all(
      changed.map(async (index) => {
        const block = await this.#wanted(file, entry, index, this)
        const { offset } = blockRange(this.layout, file, entry.size, index)
        const start = block.start ?? new Uint8Array(0)
        const bytes = offset + start.length >= size ? await fetch(block) : null
        const isLonger =
          bytes !== null && Buffer.compare(bytes.subarray(0, start.length), start) === 0
        return isLonger ? bytes.subarray(start.length) : null
      }),
    )
    return ends.every((end) => end !== null) ? Buffer.concat(ends) : null
  }

  /** Lengthens a file by what `fetchEnd` has returned, or not at all. */
  async append(file: string, entry: FileEntry, end: Buffer): Promise<void> {
    const size = this.#files.get(file)?.size ?? 0
    const wasIntact = this.isIntact(file)
    const note = (stats: Stats, known: FileEntry): void => {
      this.#files.set(file, known)
      if (wasIntact && stats.size === known.size) this.#fileStats.set(file, statText(stats))
    }
    this.#growing = file
    await withFile(this.pathOf(file), 'a', async (handle) => {
      try {
        await handle.appendFile(end)
        note(await handle.stat(), entry)
      } catch (error) {
        await handle.truncate(size)
        const old = this.#files.get(file)
        if (old === undefined) await rm(this.pathOf(file))
        else note(await handle.stat(), old)
        throw error
      }
    }).finally(() => {
      this.#growing = null
    })
    this.#places = null
  }

  /** Links to the equal file of the other slot. DuckDB files are patched, and so never shared. */
  async #share(
    file: string,
    entry: FileEntry,
    { beside, onBytes }: BuildOptions,
  ): Promise<boolean> {
    if (beside === null || this.layout.kind === 'duckdb') return false
    const fileStat = beside.#fileStats.get(file)
    if (!isSameEntry(beside.files.get(file), entry)) return false
    if (fileStat !== statAt(beside.pathOf(file))) return false
    if (this.#files.has(file)) await this.#remove(file)
    try {
      await link(beside.pathOf(file), this.pathOf(file))
    } catch {
      return false // The file system has no links, or the file is gone: copy or fetch it.
    }
    this.#files.set(file, entry)
    this.#fileStats.set(file, fileStat)
    onBytes(entry.size)
    return true
  }

  async #patch(
    file: string,
    entry: FileEntry,
    { beside, fetch, onBytes, signal }: BuildOptions,
    missed: BlockPlace[],
  ): Promise<void> {
    const path = this.pathOf(file)
    if (this.#files.has(file) && (await lstat(path).catch(ignoreMissing))?.nlink !== 1)
      await this.#remove(file)
    if (entry.hashes.length > 2) await checkRoom(path, entry.size)
    const old = this.#files.get(file)
    const hashes = entry.hashes.map((hash, index) => (old?.hashes[index] === hash ? hash : UNKNOWN))
    this.#files.set(file, { size: entry.size, hashes })
    if (old !== undefined) await chmod(path, 0o600)
    await withFile(path, constants.O_WRONLY | constants.O_CREAT, async (handle) => {
      await handle.truncate(entry.size)
      const writer = new BlockWriter(handle)
      await inParallel(hashes.keys(), BLOCKS_AT_ONCE, async (index) => {
        const { offset, length } = blockRange(this.layout, file, entry.size, index)
        if (hashes[index] === UNKNOWN) {
          signal.throwIfAborted()
          const hash = entry.hashes[index] as string
          const bytes =
            (beside === null ? null : await beside.#find(hash)) ??
            (await fetch(await this.#wanted(file, entry, index, beside)))
          if (bytes === null) {
            missed.push({ file, index })
            return
          }
          await writer.write(bytes, offset)
          hashes[index] = hash
        }
        onBytes(length)
      }).finally(async () => {
        await handle.chmod(this.#modeOf(file))
        this.#fileStats.set(file, statText(await handle.stat()))
      })
    })
    if (!hashes.includes(UNKNOWN)) this.#files.set(file, entry)
  }

  /** Describes a block to fetch. If the file has grown, `earlier` may have its beginning. */
  async #wanted(
    file: string,
    { size, hashes }: FileEntry,
    index: number,
    earlier: Slot | null,
  ): Promise<WantedBlock> {
    const { length } = blockRange(this.layout, file, size, index)
    const old = earlier?.files.get(file)
    const isLast = old !== undefined && index === old.hashes.length - 1 && old.size < size
    const start = isLast ? await earlier?.read({ file, index }, old.hashes[index] ?? '') : null
    const isShorter = start !== null && start !== undefined && start.length < length
    return { file, index, hash: hashes[index] as string, length, start: isShorter ? start : null }
  }

  /** Returns a block with this hash from any file. */
  async #find(hash: string): Promise<Buffer | null> {
    if (this.#places === null) {
      this.#places = new Map()
      for (const [file, { hashes }] of this.#files)
        for (const [index, known] of hashes.entries()) this.#places.set(known, { file, index })
    }
    const place = this.#places.get(hash)
    const bytes = place === undefined ? null : await this.read(place, hash)
    return bytes !== null && hashOf(bytes) === hash ? bytes : null
  }

  /** Files are read-only, so that an editor warns. A log has to grow. */
  #modeOf(file: string): number {
    return file === logNameOf(this.layout) ? 0o600 : 0o400
  }

  async #remove(file: string): Promise<void> {
    this.#files.delete(file)
    this.#fileStats.delete(file)
    await rm(this.pathOf(file), { force: true })
  }

  /** An empty folder would still be a table, and could be in the way of a file. */
  async #removeEmptyFolders(removed: readonly string[]): Promise<void> {
    for (const folder of [...foldersOf(removed)].sort().reverse())
      await rmdir(this.pathOf(folder)).catch((error: unknown) => {
        if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') ignoreMissing(error)
      })
  }
}

/** Fails like a full disk, but before the copy has filled it for the node's other databases. */
async function checkRoom(path: string, size: number): Promise<void> {
  const addedBytes = size - 512 * ((await lstat(path).catch(ignoreMissing))?.blocks ?? 0)
  if (addedBytes <= 0) return
  const { bavail, blocks, bsize } = await statfs(dirname(path))
  const leftBytes = Math.min(LEFT_FREE.bytes, LEFT_FREE.share * blocks * bsize)
  // Some file systems report no size at all.
  if (blocks > 0 && bavail * bsize < addedBytes + leftBytes)
    throw Object.assign(new Error(`${path} needs ${addedBytes} more bytes`), { code: 'ENOSPC' })
}
