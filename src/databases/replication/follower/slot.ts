/**
 * A folder in which one state at a time is put together. It knows the hash of every block in it, so
 * that the next state costs only the blocks that differ, also after a break.
 */
import { constants } from 'node:fs'
import { type FileHandle, link, lstat, mkdir, readdir, rm, rmdir } from 'node:fs/promises'
import { dirname, join, relative, sep } from 'node:path'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { blockRange, type Layout } from '../core/blocks.ts'
import { belongsTo } from '../core/file-changes.ts'
import { type BlockPlace, type FileEntry, type Files, isSameEntry } from '../core/state.ts'
import { hashFile, hashOf, readBlock, withFile } from '../hashes.ts'
import type { FetchBlock, WantedBlock } from '../transfer/fetcher.ts'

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

export class Slot {
  readonly path: string
  readonly layout: Layout
  #files = new Map<string, FileEntry>()
  #isScanned = false
  /** Where each hash is found. Made when first needed, and dropped when the slot changes. */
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

  /** Makes the next `scan` or `build` hash all files again. */
  distrust(): void {
    this.#isScanned = false
  }

  /** Hashes the files, unless they are known. Deletes whatever cannot belong to a state. */
  async scan(signal: AbortSignal): Promise<void> {
    if (this.#isScanned) return
    await mkdir(this.path, { recursive: true, mode: 0o700 })
    const files = new Map<string, FileEntry>()
    const entries = await readdir(this.path, { recursive: true, withFileTypes: true })
    await inParallel(entries, FILES_AT_ONCE, async (entry) => {
      const path = join(entry.parentPath, entry.name)
      const name = relative(this.path, path).replaceAll(sep, '/')
      if (entry.isFile() && belongsTo(this.layout, name))
        files.set(name, await hashFile(path, this.layout, name, signal))
      else if (!entry.isDirectory()) await rm(path, { force: true })
    })
    this.#files = files
    this.#places = null
    this.#isScanned = true
  }

  /** Returns null unless the slot has a block with this hash at this place. It may be damaged. */
  async read({ file, index }: BlockPlace, hash: string): Promise<Buffer | null> {
    const entry = this.#files.get(file)
    if (entry?.hashes[index] !== hash) return null
    return await readBlock(this.pathOf(file), blockRange(this.layout, file, entry.size, index))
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

  /** Returns the bytes by which a file has grown; null if they are gone, or it differs otherwise. */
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
    await withFile(this.pathOf(file), 'a', async (handle) => {
      try {
        await handle.appendFile(end)
      } catch (error) {
        await handle.truncate(size)
        throw error
      }
    })
    this.#files.set(file, entry)
    this.#places = null
  }

  /** Links to the equal file of the other slot. DuckDB files are patched, and so never shared. */
  async #share(
    file: string,
    entry: FileEntry,
    { beside, onBytes }: BuildOptions,
  ): Promise<boolean> {
    if (beside === null || this.layout.kind === 'duckdb') return false
    if (!isSameEntry(beside.files.get(file), entry)) return false
    if (this.#files.has(file)) await this.#remove(file)
    try {
      await link(beside.pathOf(file), this.pathOf(file))
    } catch {
      return false // The file system has no links, or the file is gone: copy or fetch it.
    }
    this.#files.set(file, entry)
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
    const old = this.#files.get(file)
    const hashes = entry.hashes.map((hash, index) => (old?.hashes[index] === hash ? hash : UNKNOWN))
    this.#files.set(file, { size: entry.size, hashes })
    await withFile(path, constants.O_WRONLY | constants.O_CREAT, async (handle) => {
      await handle.truncate(entry.size)
      await inParallel(hashes.keys(), BLOCKS_AT_ONCE, async (index) => {
        const { offset, length } = blockRange(this.layout, file, entry.size, index)
        if (hashes[index] === UNKNOWN) {
          signal.throwIfAborted()
          const hash = entry.hashes[index] as string
          const bytes =
            (beside === null ? null : await beside.#find(hash)) ??
            (await fetch(await this.#wanted(file, entry, index, beside)))
          if (bytes === null) return void missed.push({ file, index })
          await writeAll(handle, bytes, offset)
          hashes[index] = hash
        }
        onBytes(length)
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

  async #remove(file: string): Promise<void> {
    await rm(this.pathOf(file), { force: true })
    this.#files.delete(file)
  }

  /** An empty folder would still be a table, and could be in the way of a file. */
  async #removeEmptyFolders(removed: readonly string[]): Promise<void> {
    const folders = new Set<string>()
    for (const file of removed)
      for (let folder = dirname(file); folder !== '.'; folder = dirname(folder)) folders.add(folder)
    for (const folder of [...folders].sort().reverse())
      await rmdir(this.pathOf(folder)).catch((error: unknown) => {
        if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') ignoreMissing(error)
      })
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array, offset: number): Promise<void> {
  for (let done = 0; done < bytes.length;)
    done += (await file.write(bytes, done, bytes.length - done, offset + done)).bytesWritten
}
