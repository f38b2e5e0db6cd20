/** Reads the chunks of a running result, and frees the engine memory that they hold. */
import duckdb from '@duckdb/node-bindings'

/** The next chunk is computed while one up to this size is converted. */
export const AHEAD_BYTES_MAX = 1 << 20

export class OpenResult {
  readonly raw: duckdb.Result
  /** Whether the engine made all rows at once. */
  readonly #isWhole: boolean
  #chunksRead = 0
  #hasEnded = false

  constructor(raw: duckdb.Result, isWhole: boolean) {
    this.raw = raw
    this.#isWhole = isWhole
  }

  /** Whether the engine may still be computing chunks. */
  get isRunning(): boolean {
    return !this.#isWhole && !this.#hasEnded
  }

  /**
   * Interrupts the stream and waits until the engine's threads have left it, so that `close` does
   * not block the event loop. This breaks the connection's transaction.
   */
  async stop(connection: duckdb.Connection): Promise<void> {
    for (;;) {
      duckdb.interrupt(connection)
      // The interrupt, or a failure that came before it, ends the stream with an error.
      const chunk = await duckdb.fetch_chunk(this.raw).catch(() => null)
      if (chunk === null || duckdb.data_chunk_get_size(chunk) === 0) return
      emptyChunk(chunk)
    }
  }

  /**
   * Returns the next chunk, or null at the end of a complete result. `call` runs a blocking call.
   * @throws StreamBrokenError; the errors of `call`
   */
  async fetch(
    call: (work: () => Promise<duckdb.DataChunk | null>) => Promise<duckdb.DataChunk | null>,
  ): Promise<duckdb.DataChunk | null> {
    if (this.#isWhole)
      return this.#chunksRead < duckdb.result_chunk_count(this.raw)
        ? duckdb.result_get_chunk(this.raw, this.#chunksRead++)
        : null
    const chunk = await call(() => duckdb.fetch_chunk(this.raw))
    if (chunk !== null && duckdb.data_chunk_get_size(chunk) > 0) return chunk
    this.#hasEnded = true
    if (duckdb.result_return_type(this.raw) === duckdb.ResultType.INVALID)
      throw new StreamBrokenError('The engine ended the result early.')
    return null
  }

  /**
   * Frees the result and the chunks that the engine holds for it. The connection runs no other
   * statement while a stream is open. Call it once, when no `fetch` is under way.
   */
  close(): void {
    duckdb.destroy_result_sync(this.raw)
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
