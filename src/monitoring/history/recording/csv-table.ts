/**
 * A CSV file that grows by rows and survives crashes: an incomplete last line is cut off. Each
 * append opens the file again, so that a file that was moved away is created anew with its header.
 */
import * as node from 'node:fs/promises'
import { dirname } from 'node:path'
import { isMissing } from '../../../base/files/atomic-write.ts'

/** The file system, which tests replace by a failing one. */
export type TableFileSystem = Pick<
  typeof node,
  'open' | 'mkdir' | 'rename' | 'readdir' | 'stat' | 'unlink'
>

export const tableFileSystem: TableFileSystem = node

export interface HealedTable {
  /** Length of the incomplete last line that was cut off. */
  readonly bytesCut: number
  /**
   * `added`: the file had rows without a header. `replaced`: the file was not such a table, and was
   * renamed to end in `.unknown`.
   */
  readonly header: 'kept' | 'added' | 'replaced'
}

const NEWLINE = 0x0a
const BLOCK_BYTES = 64 * 1024
/** Bytes that are read to find the first two lines. */
const FIRST_ROWS_BYTES = 16 * 1024

export class CsvTable {
  readonly path: string
  readonly #header: string
  readonly #files: TableFileSystem
  /** Whether the file may be damaged. */
  #isSuspect = true

  /** `columns`: names that need no quotes in CSV. */
  constructor(path: string, columns: readonly string[], files: TableFileSystem = tableFileSystem) {
    this.path = path
    this.#header = `${columns.join(',')}\n`
    this.#files = files
  }

  /**
   * Appends whole lines or nothing. Returns the file's size and the repairs.
   * @throws the file system's error; the file then lacks the lines
   */
  async append(
    lines: string,
  ): Promise<{ readonly bytes: number; readonly healed: HealedTable | null }> {
    const healed = this.#isSuspect ? await this.#heal() : null
    const file = await this.#open('a+')
    try {
      const before = (await file.stat()).size
      const content = Buffer.from(before === 0 ? this.#header + lines : lines)
      try {
        this.#isSuspect = true
        for (let written = 0; written < content.length;)
          written += (await file.write(content, written)).bytesWritten
      } catch (error) {
        // Removes what was written before the disk was full. If that fails, the next append repairs
        // the file.
        await file.truncate(before).then(
          () => {
            this.#isSuspect = false
          },
          () => undefined,
        )
        throw error
      }
      this.#isSuspect = false
      return { bytes: before + content.length, healed }
    } finally {
      await file.close()
    }
  }

  /**
   * Repairs the file and reads its first row, which is null without a row or a file.
   * @throws the file system's error
   */
  async firstRow(): Promise<{
    readonly row: readonly string[] | null
    readonly bytes: number
    readonly healed: HealedTable | null
  }> {
    const healed = await this.#heal()
    const start = await this.#start()
    if (start === null) return { row: null, bytes: 0, healed }
    return { row: (await firstLines(start.text))?.[1] ?? null, bytes: start.bytes, healed }
  }

  /**
   * Renames the file. False when it does not exist.
   * @throws the file system's error
   */
  async moveTo(path: string): Promise<boolean> {
    try {
      await this.#files.rename(this.path, path)
      return true
    } catch (error) {
      if (isMissing(error)) return false
      throw error
    }
  }

  /** Creates the folder when it is missing. */
  async #open(flags: 'a+' | 'r+' | 'wx'): Promise<node.FileHandle> {
    try {
      return await this.#files.open(this.path, flags, 0o600)
    } catch (error) {
      if (flags !== 'a+' || !isMissing(error)) throw error
      await this.#files.mkdir(dirname(this.path), { recursive: true, mode: 0o700 })
      return await this.#files.open(this.path, flags, 0o600)
    }
  }

  /** Repairs the file; returns null if it was intact. */
  async #heal(): Promise<HealedTable | null> {
    const bytesCut = await this.#cutTornLine()
    const header = await this.#mendHeader()
    this.#isSuspect = false
    return bytesCut === 0 && header === 'kept' ? null : { bytesCut, header }
  }

  async #cutTornLine(): Promise<number> {
    let file: node.FileHandle
    try {
      file = await this.#open('r+')
    } catch (error) {
      if (isMissing(error)) return 0
      throw error
    }
    try {
      const { size } = await file.stat()
      const whole = await lastLineEnd(file, size)
      if (whole < size) await file.truncate(whole)
      return size - whole
    } finally {
      await file.close()
    }
  }

  async #mendHeader(): Promise<HealedTable['header']> {
    const start = await this.#start()
    if (start === null || start.bytes === 0 || start.text.startsWith(this.#header)) return 'kept'
    const aside = `${this.path}.unknown`
    await this.#files.rename(this.path, aside)
    const rows = await firstLines(start.text)
    if (rows?.[0]?.length !== this.#header.split(',').length) return 'replaced'
    const [from, to] = [await this.#files.open(aside, 'r'), await this.#open('wx')]
    try {
      await to.writeFile(this.#header)
      await to.writeFile(from.createReadStream({ autoClose: false }))
    } finally {
      await Promise.all([from.close(), to.close()])
    }
    await this.#files.unlink(aside)
    return 'added'
  }

  /** The whole lines at the start of the file; null without a file. */
  async #start(): Promise<{ readonly text: string; readonly bytes: number } | null> {
    let file: node.FileHandle
    try {
      file = await this.#files.open(this.path, 'r')
    } catch (error) {
      if (isMissing(error)) return null
      throw error
    }
    try {
      const { bytesRead, buffer } = await file.read(
        Buffer.alloc(FIRST_ROWS_BYTES),
        0,
        FIRST_ROWS_BYTES,
        0,
      )
      return {
        text: buffer.toString('utf8', 0, buffer.subarray(0, bytesRead).lastIndexOf(NEWLINE) + 1),
        bytes: (await file.stat()).size,
      }
    } finally {
      await file.close()
    }
  }
}

/** Parses the first two rows; returns null if the text is not CSV. */
async function firstLines(text: string): Promise<string[][] | null> {
  // Load the parser lazily: only existing files need it.
  const { parse } = await import('csv-parse/sync')
  try {
    return parse(text, { to: 2, relax_column_count: true })
  } catch {
    return null // A node did not write this file.
  }
}

/** Position after the last complete line. */
async function lastLineEnd(file: node.FileHandle, size: number): Promise<number> {
  const block = Buffer.alloc(Math.min(BLOCK_BYTES, size))
  for (let end = size; end > 0;) {
    const start = Math.max(0, end - block.length)
    const { bytesRead } = await file.read(block, 0, end - start, start)
    const newline = block.subarray(0, bytesRead).lastIndexOf(NEWLINE)
    if (newline !== -1) return start + newline + 1
    end = start
  }
  return 0
}
