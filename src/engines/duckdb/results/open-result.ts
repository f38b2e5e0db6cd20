/** The engine's memory that a running result holds, and how it is given back. */
import duckdb from '@duckdb/node-bindings'
import { nativeMemoryLeft } from '../../../base/process/buffer-collection.ts'

/** The next chunk is computed while one up to this size is converted. */
export const AHEAD_BYTES_MAX = 1 << 20

export class OpenResult {
  readonly raw: duckdb.Result
  readonly #chunksReady: number
  /** Whether the engine made all rows at once. */
  readonly isWhole: boolean
  #chunksRead = 0
  #chunkBytesMax = 0
  #hasMore: boolean

  /**
   * `chunksReady` is how many the engine may have ready, or in the making, beside the one that is
   * read: one a thread, and one in order. 0 for a result that is there as a whole.
   */
  constructor(raw: duckdb.Result, chunksReady: number) {
    this.raw = raw
    this.#chunksReady = chunksReady
    this.isWhole = chunksReady === 0
    this.#hasMore = !this.isWhole
  }

  /** Chunks may still come. */
  get isOpen(): boolean {
    return this.#hasMore
  }

  /** After its end: the engine failed before the last chunk. */
  get isBroken(): boolean {
    return duckdb.result_return_type(this.raw) === duckdb.ResultType.INVALID
  }

  /** The next chunk of a result that is there as a whole; null at its end. */
  nextChunk(): duckdb.DataChunk | null {
    return this.#chunksRead < duckdb.result_chunk_count(this.raw)
      ? duckdb.result_get_chunk(this.raw, this.#chunksRead++)
      : null
  }

  handleChunk(bytes: number): void {
    if (bytes > this.#chunkBytesMax) this.#chunkBytesMax = bytes
  }

  handleEnd(): void {
    this.#hasMore = false
  }

  /** Nobody reads it any more. Once. */
  leave(): void {
    if (this.#hasMore) nativeMemoryLeft(this.#chunkBytesMax * this.#chunksReady)
  }
}

/** Gives back what the chunk holds. Nothing of it may be read after. */
export function emptyChunk(chunk: duckdb.DataChunk): void {
  duckdb.data_chunk_reset(chunk)
}
