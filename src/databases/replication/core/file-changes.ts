/** The difference between two lists of files, so that only it has to travel. */
import { blockCount, type Layout } from './blocks.ts'
import { type FileEntry, type Files, logNameOf } from './state.ts'

export interface FileChange {
  readonly file: string
  /** Null when the file is gone. */
  readonly size: number | null
  /** The blocks that differ, by their index. */
  readonly blocks: ReadonlyArray<readonly [index: number, hash: string]>
}

export const CHANGE_BLOCKS_MAX = 1_024
export const FILES_MAX = 200_000
/** 4 TB of data. Their hashes take about 1 GB of memory. */
const BLOCKS_MAX = 2 ** 24
export const NAME_CHARACTERS_MAX = 1_024

export function* changesBetween(before: Files, after: Files): Generator<FileChange> {
  if (before === after) return
  for (const file of before.keys()) if (!after.has(file)) yield { file, size: null, blocks: [] }
  for (const [file, entry] of after) {
    const old = before.get(file)
    if (old === entry) continue
    const { size, hashes } = entry
    let blocks: Array<readonly [number, string]> = []
    for (const [index, hash] of hashes.entries()) {
      if (hash === old?.hashes[index]) continue
      if (blocks.length === CHANGE_BLOCKS_MAX) {
        yield { file, size, blocks }
        blocks = []
      }
      blocks.push([index, hash])
    }
    if (blocks.length > 0 || size !== old?.size) yield { file, size, blocks }
  }
}

/** A peer's list of files that cannot be written as it is. */
export class InvalidFilesError extends Error {
  override readonly name = 'InvalidFilesError'
}

/** Applies the changes that a peer sends, and checks the outcome. */
export class ChangedFiles {
  readonly #before: Files
  readonly #changed = new Map<string, { size: number; readonly hashes: string[] } | null>()
  #files = 0
  #blocks = 0

  constructor(before: Files) {
    this.#before = before
  }

  /** @throws InvalidFilesError */
  add({ file, size, blocks }: FileChange): void {
    this.#blocks += blocks.length
    // Only a full list of blocks is continued, so other changes name each file once.
    if (blocks.length < CHANGE_BLOCKS_MAX) this.#files++
    if (Math.max(this.#files, this.#changed.size) > 2 * FILES_MAX || this.#blocks > BLOCKS_MAX)
      throw new InvalidFilesError('it has too many files or blocks')
    if (file.length > NAME_CHARACTERS_MAX) throw new InvalidFilesError('a path is too long')
    if (size === null) {
      this.#changed.set(file, null)
      return
    }
    const entry = this.#changed.get(file) ?? {
      size,
      hashes: [...(this.#before.get(file)?.hashes ?? [])],
    }
    entry.size = size
    for (const [index, hash] of blocks) {
      if (index > entry.hashes.length) throw new InvalidFilesError('it leaves out a block')
      entry.hashes[index] = hash
    }
    this.#changed.set(file, entry)
  }

  /**
   * @param isSameLayout whether the earlier files were checked against this layout
   * @throws InvalidFilesError
   */
  finish(layout: Layout, isSameLayout: boolean): Files {
    if (this.#changed.size === 0 && isSameLayout) return this.#before
    const files = new Map<string, FileEntry>(this.#before)
    for (const [file, entry] of this.#changed) {
      if (entry === null) {
        files.delete(file)
        continue
      }
      const count = blockCount(layout, file, entry.size)
      if (entry.hashes.length < count) throw new InvalidFilesError('it leaves out a block')
      files.set(file, { size: entry.size, hashes: entry.hashes.slice(0, count) })
    }
    if (files.size > FILES_MAX) throw new InvalidFilesError('it has too many files')
    for (const file of (isSameLayout ? this.#changed : files).keys())
      if (files.has(file) && !belongsTo(layout, file))
        throw new InvalidFilesError(
          `the path ${JSON.stringify(file.slice(0, 200))} is outside of it`,
        )
    return files
  }
}

/** Whether a path names a file of the database, and nothing beside or above it. */
export function belongsTo(layout: Layout, file: string): boolean {
  const names = file.split('/')
  if (file.length > NAME_CHARACTERS_MAX || !names.every(isPlainName)) return false
  if (layout.kind === 'folder') return names.length > 1 && names[0] === layout.root
  return file === layout.root || (layout.kind === 'duckdb' && file === logNameOf(layout))
}

/** Allows a backslash, unless the name would lead upwards where that separates folders. */
export function isPlainName(name: string): boolean {
  return name !== '' && name !== '.' && !/[/\0]|(?:^|\\)\.\.(?:\\|$)/.test(name)
}
