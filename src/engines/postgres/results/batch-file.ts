/** Keeps batches in a temporary file. It has no name once it is open, so a crash leaves no rows. */
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'

export type StoredBatch = () => Promise<EngineBatch>

export class BatchFile {
  #file: FileHandle | null = null
  #size = 0

  /** Returns a function that reads the batch back. @throws if the folder is full or unwritable */
  async add({ bytes, rows }: EngineBatch): Promise<StoredBatch> {
    if (this.#file === null) {
      const path = join(tmpdir(), `reedbase-rows-${randomUUID()}`)
      this.#file = await open(path, 'ax+', 0o600)
      await unlink(path)
    }
    const [file, start, length] = [this.#file, this.#size, bytes.length]
    await file.appendFile(bytes)
    this.#size += length
    return async () => {
      const { buffer, bytesRead } = await file.read(new Uint8Array(length), 0, length, start)
      if (bytesRead < length) throw new Error('the temporary file of a result is truncated')
      return { bytes: buffer, rows }
    }
  }

  async close(): Promise<void> {
    await this.#file?.close()
  }
}
