/** Reads the lines of node.log and of its rotated predecessor, in bounded memory. */
import { type FileHandle, open, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { nodeLogName, rotatedLogName } from '../node-process/start-file.ts'

const chunkBytes = 64 << 10
/** A longer line is returned in pieces. */
const lineCharactersMax = 1 << 20
const lineFeed = 10

interface ReadOptions {
  /** Number of lines to read before the current end; Infinity for all. */
  readonly last: number
  /** Waits at the end of the log for more lines. Null stops there. */
  readonly wait: (() => Promise<void>) | null
}

/**
 * Yields batches of lines, the oldest first.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function* readLog(
  dataDir: string,
  { last, wait }: ReadOptions,
): AsyncGenerator<string[], void, void> {
  const path = join(dataDir, nodeLogName)
  /** The oldest first. */
  const files: LogFile[] = []
  try {
    let wanted = last
    for (const name of [nodeLogName, rotatedLogName]) {
      const file = await LogFile.open(join(dataDir, name))
      if (file === null) continue
      files.unshift(file)
      if (wanted !== Infinity) wanted -= await file.seekLast(wanted)
    }
    for (let file = files[0]; file !== undefined; file = files[0]) {
      // Look for a successor first, so that the read gets the last lines of a rotated file.
      const isRotated = files.length === 1 && (await file.isReplacedAt(path))
      const next = isRotated ? await LogFile.open(path) : null
      if (next !== null) files.push(next)
      yield* file.read()
      if (files.length === 1 && wait !== null) await wait()
      else {
        yield file.takeUnfinished()
        await files.shift()?.close()
      }
    }
  } catch (cause) {
    throw new MeshError('ERR_DATA_DIR_UNUSABLE', `cannot read ${path}: ${errorMessage(cause)}`, {
      nextStep: 'Run the command as the user of the node.',
      cause,
    })
  } finally {
    for (const file of files) await file.close()
  }
}

class LogFile {
  readonly #file: FileHandle
  readonly #buffer = Buffer.alloc(chunkBytes)
  readonly #decoder = new StringDecoder()
  #offset = 0
  #unfinished = ''

  private constructor(file: FileHandle) {
    this.#file = file
  }

  /** Returns null if there is no such file. */
  static async open(path: string): Promise<LogFile | null> {
    const file = await open(path).catch(ignoreMissing)
    return file ? new LogFile(file) : null
  }

  /** Skips all but the last `count` lines, and returns how many are left. */
  async seekLast(count: number): Promise<number> {
    const { size } = await this.#file.stat()
    this.#offset = count === 0 ? size : 0
    if (count === 0 || size === 0) return 0
    let found = 0
    // A line feed in the last byte begins no line.
    for (let end = size - 1; end > 0; end -= chunkBytes) {
      const start = Math.max(0, end - chunkBytes)
      const chunk = await this.#chunk(start, end - start)
      const at = chunk.findLastIndex((byte) => byte === lineFeed && ++found === count)
      if (at < 0) continue
      this.#offset = start + at + 1
      return count
    }
    return found + 1
  }

  /** Yields the complete lines since the last call. Starts again if the file was truncated. */
  async *read(): AsyncGenerator<string[], void, void> {
    if ((await this.#file.stat()).size < this.#offset) {
      this.#offset = 0
      yield this.takeUnfinished()
    }
    for (;;) {
      const chunk = await this.#chunk(this.#offset, chunkBytes)
      if (chunk.length === 0) return
      this.#offset += chunk.length
      // A power cut, or truncation under a writer that does not append, leaves zero bytes.
      const text = this.#decoder.write(chunk).replaceAll('\0', '')
      const lines = (this.#unfinished + text).split('\n')
      this.#unfinished = lines.pop() ?? ''
      yield lines
      if (this.#unfinished.length >= lineCharactersMax) yield this.takeUnfinished()
    }
  }

  takeUnfinished(): string[] {
    const line = this.#unfinished + this.#decoder.end()
    this.#unfinished = ''
    return line === '' ? [] : [line]
  }

  /** An empty successor does not count: a node in the background stays with its renamed file. */
  async isReplacedAt(path: string): Promise<boolean> {
    const other = await stat(path).catch(ignoreMissing)
    return other ? other.size > 0 && other.ino !== (await this.#file.stat()).ino : false
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async #chunk(start: number, length: number): Promise<Buffer> {
    const { bytesRead } = await this.#file.read(this.#buffer, 0, length, start)
    return this.#buffer.subarray(0, bytesRead)
  }
}
