/**
 * Keeps the pieces of the log that a synchronous follower has confirmed, until its served state has
 * them. Each entry is a length, a checksum and a frame; one that is torn ends the file.
 */
import { constants, writeSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { syncFolder } from '../../../base/files/atomic-write.ts'
import { decodeFrame, encodeHead } from '../wire/messages.ts'
import { type LogPiece, type LogPlace, piecesAfter } from './core/log-tail.ts'
import { placeSchema } from './wire.ts'

const PREFIX_BYTES = 8
/** The file is emptied from the first size on, and takes no piece beyond the second. */
const FILE_BYTES = { spent: 2 ** 20, max: 32 * 2 ** 20 } as const

export class TailFile {
  readonly #file: FileHandle
  #pieces: LogPiece[] = []
  #size = 0

  private constructor(file: FileHandle) {
    this.#file = file
  }

  static async open(path: string): Promise<TailFile> {
    const file = await open(path, constants.O_RDWR | constants.O_CREAT, 0o600)
    try {
      const tail = new TailFile(file)
      tail.#load(await file.readFile())
      await file.truncate(tail.#size)
      // The last run may have ended between a write and its sync.
      await file.datasync()
      await syncFolder(dirname(path))
      return tail
    } catch (error) {
      await file.close()
      throw error
    }
  }

  /** The pieces that continue the log of a state. */
  after(served: LogPlace): LogPiece[] {
    return piecesAfter(served, this.#pieces)
  }

  endOf(served: LogPlace): LogPlace {
    const last = this.after(served).at(-1)
    return last === undefined ? served : { ...served, logBytes: last.logBytes + last.bytes.length }
  }

  /**
   * Syncs a piece to disk, unless the file is full. Calls must not overlap.
   * @param served the place of a state that is on disk
   */
  async append({ bytes, ...place }: LogPiece, served: LogPlace): Promise<void> {
    this.#pieces = this.after(served)
    if (this.#pieces.length === 0 && this.#size >= FILE_BYTES.spent) {
      await this.#file.truncate(0)
      this.#size = 0
    }
    if (this.#size >= FILE_BYTES.max) return
    const entry = Buffer.concat([Buffer.alloc(PREFIX_BYTES), encodeHead(place), bytes])
    entry.writeUInt32BE(entry.length - PREFIX_BYTES)
    entry.writeUInt32BE(crc32(entry.subarray(PREFIX_BYTES)), 4)
    for (let done = 0; done < entry.length;)
      done += writeSync(this.#file.fd, entry, done, entry.length - done, this.#size + done)
    await this.#file.datasync()
    this.#size += entry.length
    this.#pieces.push({ ...place, bytes: entry.subarray(entry.length - bytes.length) })
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  #load(content: Buffer): void {
    while (this.#size + PREFIX_BYTES <= content.length) {
      const start = this.#size + PREFIX_BYTES
      const frame = content.subarray(start, start + content.readUInt32BE(this.#size))
      const isWhole = crc32(frame) === content.readUInt32BE(this.#size + 4)
      const entry = isWhole ? decodeFrame(frame, placeSchema) : null
      if (entry === null) return
      this.#pieces.push({ ...entry.message, bytes: entry.bytes })
      this.#size = start + frame.length
    }
  }
}
