/** Turns a running result's chunks into encoded batches of bounded size. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import duckdb from '@duckdb/node-bindings'
import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'
import { encodeArrowBatch } from '../../../query-protocol/results/arrow-writer.ts'
import { buffersMade } from '../../../base/process/buffer-collection.ts'
import type { ColumnBuilder } from './buffer-builder.ts'
import { createColumnBuilder } from './column-builder.ts'
import { AHEAD_BYTES_MAX, emptyChunk } from './open-result.ts'
import { resultFields, type EngineField } from './result-fields.ts'
import {
  arrowStart,
  BATCH_BYTES_TARGET,
  type EncodedStart,
  encodeWhole,
  SMALL_RESULT_BYTES_MAX,
} from '../../result-stream.ts'

export const BATCH_ROWS_MAX = 65_536

export interface ChunkSource {
  /** Returns the next chunk, or null at the end. */
  fetch(): Promise<duckdb.DataChunk | null>
  /** Hints that the next chunk will be fetched, and that there is memory for it. */
  fetchAhead(): void
}

interface OpenChunk {
  /** Held so that the vectors' memory stays. */
  readonly chunk: duckdb.DataChunk
  readonly vectors: readonly duckdb.Vector[]
  readonly rows: number
  next: number
}

export class ResultEncoder {
  readonly #fields: readonly EngineField[]
  readonly #builders: readonly ColumnBuilder[]
  readonly #source: ChunkSource
  #rows = 0
  /** Rows of the current chunk that no batch has taken yet. */
  #chunk: OpenChunk | null = null
  #ended = false
  /** The result has outgrown the small format, so prefetching pays. */
  #isLarge = false
  /** The current `next` has awaited a chunk, so the event loop has had a turn. */
  #hasWaited = false

  /** The last `hiddenColumns` are left out. */
  constructor(result: duckdb.Result, source: ChunkSource, hiddenColumns = 0) {
    this.#fields = resultFields(result).slice(0, duckdb.column_count(result) - hiddenColumns)
    this.#builders = this.#fields.map(createColumnBuilder)
    this.#source = source
  }

  /** Reads until the result has ended or outgrown a small one, and chooses the format by that. */
  async start(): Promise<EncodedStart> {
    await this.#fill(SMALL_RESULT_BYTES_MAX)
    const bytes = this.#bytes()
    if (this.#ended && bytes <= SMALL_RESULT_BYTES_MAX) {
      const rows = this.#rows
      return encodeWhole(this.#fields, this.#take(), rows)
    }
    this.#isLarge = true
    return arrowStart(this.#fields, await this.next())
  }

  /** The next batch as Arrow; null at the end. */
  async next(): Promise<EngineBatch | null> {
    this.#hasWaited = false
    await this.#fill(BATCH_BYTES_TARGET)
    if (this.#rows === 0) return null
    // Wide rows make many batches of one chunk, and a reader that keeps up would get them all in
    // one turn of the event loop.
    if (!this.#hasWaited) await nextTurn()
    const rows = this.#rows
    const bytes = encodeArrowBatch(this.#fields, this.#take())
    // Count the batch and the binding's copies of the engine's vectors (16 bytes per text value).
    buffersMade(3 * bytes.length)
    return { bytes, rows }
  }

  /** Frees the rows that are not encoded yet. Idempotent, and safe during a `next`. */
  close(): void {
    this.#ended = true
    if (this.#chunk === null) return
    emptyChunk(this.#chunk.chunk)
    this.#chunk = null
  }

  #bytes(): number {
    let bytes = 0
    for (const builder of this.#builders) bytes += builder.bytes
    return bytes
  }

  #take(): ReturnType<ColumnBuilder['take']>[] {
    this.#rows = 0
    return this.#builders.map((builder) => builder.take())
  }

  async #fill(bytesTarget: number): Promise<void> {
    while (this.#rows < BATCH_ROWS_MAX && this.#bytes() <= bytesTarget) {
      const current = this.#chunk ?? (await this.#nextChunk())
      if (current === null) return
      const rows = this.#rowsThatFit(current)
      current.vectors.forEach((vector, index) =>
        (this.#builders[index] as ColumnBuilder).append(vector, {
          start: current.next,
          count: rows,
          indices: null,
        }),
      )
      this.#rows += rows
      current.next += rows
      this.#chunk = current.next < current.rows ? current : null
      if (this.#chunk === null) emptyChunk(current.chunk)
    }
  }

  async #nextChunk(): Promise<OpenChunk | null> {
    if (this.#ended) return null
    const chunk = await this.#source.fetch()
    this.#hasWaited = true
    const rows = chunk === null ? 0 : duckdb.data_chunk_get_size(chunk)
    if (chunk === null || rows === 0) {
      this.#ended = true
      return null
    }
    const vectors = this.#fields.map((_, index) => duckdb.data_chunk_get_vector(chunk, index))
    return { chunk, vectors, rows, next: 0 }
  }

  /**
   * Returns how many rows of the chunk to append: all that remain, unless long values would make
   * the batch several times its target size. Returns at least one.
   */
  #rowsThatFit(current: OpenChunk): number {
    const left = { start: current.next, count: current.rows - current.next, indices: null }
    let estimate = 0
    current.vectors.forEach(
      (vector, index) =>
        (estimate += (this.#builders[index] as ColumnBuilder).estimateBytes(vector, left)),
    )
    if (current.next === 0 && this.#isLarge && estimate <= AHEAD_BYTES_MAX)
      this.#source.fetchAhead()
    if (estimate <= BATCH_BYTES_TARGET * 2) return left.count
    return Math.max(1, Math.floor((left.count * BATCH_BYTES_TARGET) / estimate))
  }
}
