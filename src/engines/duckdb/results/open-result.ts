/** Tracks and frees the engine memory that a running result holds. */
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
   * `chunksReady` is the number of chunks that the engine may buffer besides the one being read:
   * one per thread, plus one. It is 0 for a materialized result.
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

  /**
   * Returns the next chunk, or null at the end of a complete result. `call` runs a blocking call.
   * @throws StreamBrokenError; the errors of `call`
   */
  async fetch(
    call: (work: () => Promise<duckdb.DataChunk | null>) => Promise<duckdb.DataChunk | null>,
  ): Promise<duckdb.DataChunk | null> {
    if (this.isWhole)
      return this.#chunksRead < duckdb.result_chunk_count(this.raw)
        ? duckdb.result_get_chunk(this.raw, this.#chunksRead++)
        : null
    const chunk = await call(() => duckdb.fetch_chunk(this.raw))
    if (chunk !== null && duckdb.data_chunk_get_size(chunk) > 0) return chunk
    this.#hasMore = false
    if (duckdb.result_return_type(this.raw) === duckdb.ResultType.INVALID)
      throw new StreamBrokenError('The engine ended the result early.')
    return null
  }

  handleChunk(bytes: number): void {
    if (bytes > this.#chunkBytesMax) this.#chunkBytesMax = bytes
  }

  /** Reports the memory that an abandoned result still holds. Call it once. */
  leave(): void {
    if (this.#hasMore) nativeMemoryLeft(this.#chunkBytesMax * this.#chunksReady)
  }
}

/** Frees the chunk's memory. The chunk must not be read afterwards. */
export function emptyChunk(chunk: duckdb.DataChunk): void {
  duckdb.data_chunk_reset(chunk)
}

/** A stream ended early and the engine's reason is not known yet. */
export class StreamBrokenError extends Error {
  override readonly name = 'StreamBrokenError'
}
