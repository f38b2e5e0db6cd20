/** Holds blocks while they are uploaded: the database may overwrite them meanwhile. */
import { randomBytes } from 'node:crypto'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ByteRange } from '../replication/core/blocks.ts'
import { readRange } from '../replication/hashes.ts'

/** A spool holds up to 256 MiB, of which the first 4 MiB stay in memory. */
export const SPOOL_BLOCKS_MAX = 1_024
const IN_MEMORY_BLOCKS = 16

export class Spool {
  readonly #path: string
  readonly #blocks = new Map<string, Uint8Array | ByteRange>()
  #file: FileHandle | null = null
  #fileBytes = 0

  constructor(folder: string) {
    this.#path = join(folder, `spool.${randomBytes(6).toString('hex')}.tmp`)
  }

  /** Calls must not overlap. */
  async add(hash: string, bytes: Uint8Array): Promise<void> {
    if (this.#blocks.size < IN_MEMORY_BLOCKS) {
      this.#blocks.set(hash, bytes)
      return
    }
    this.#file ??= await open(this.#path, 'ax+', 0o600)
    await this.#file.appendFile(bytes)
    this.#blocks.set(hash, { offset: this.#fileBytes, length: bytes.length })
    this.#fileBytes += bytes.length
  }

  async read(hash: string): Promise<Uint8Array | null> {
    const held = this.#blocks.get(hash) ?? null
    if (held === null || held instanceof Uint8Array) return held
    return await readRange(this.#file as FileHandle, held)
  }

  async close(): Promise<void> {
    if (this.#file === null) return
    await this.#file.close()
    await rm(this.#path, { force: true })
  }
}
