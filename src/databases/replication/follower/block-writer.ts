/**
 * Writes the blocks of a file, and flushes them in portions. Otherwise the system would flush a
 * large copy all at once, half a minute later, and each commit's sync would wait behind that.
 */
import type { FileHandle } from 'node:fs/promises'

const PORTION_BYTES = 32 * 2 ** 20

export class BlockWriter {
  readonly #file: Pick<FileHandle, 'write' | 'datasync'>
  #unflushedBytes = 0
  #isFlushing = false

  constructor(file: Pick<FileHandle, 'write' | 'datasync'>) {
    this.#file = file
  }

  /** Of concurrent calls, only one waits for the disk. */
  async write(bytes: Uint8Array, offset: number): Promise<void> {
    for (let done = 0; done < bytes.length;)
      done += (await this.#file.write(bytes, done, bytes.length - done, offset + done)).bytesWritten
    this.#unflushedBytes += bytes.length
    while (!this.#isFlushing && this.#unflushedBytes >= PORTION_BYTES) {
      this.#unflushedBytes = 0
      this.#isFlushing = true
      await this.#file.datasync()
      this.#isFlushing = false
    }
  }
}
