/** Column builders that write into buffers of their own: their interface and shared parts. */
import duckdb from '@duckdb/node-bindings'
import type { ColumnData } from '../../../query-protocol/results/column-field.ts'
import { ByteBuffer, rowsEnd, ValidityBuffer, type Rows } from './growing-buffers.ts'

export interface ColumnBuilder {
  /** Bytes appended since the last `take`. */
  readonly bytes: number
  append(vector: duckdb.Vector, rows: Rows): void
  /** Estimates the bytes that `append` of these rows would add: roughly, but never far below. */
  estimateBytes(vector: duckdb.Vector, rows: Rows): number
  /** Returns the column and resets the builder. The data is valid until the next `append`. */
  take(): ColumnData
}

export function validityOf(vector: duckdb.Vector, rows: Rows): Uint8Array | null {
  // The binding answers null for a vector without nulls, whatever its declaration says.
  return duckdb.vector_get_validity(vector, Math.ceil(rowsEnd(rows) / 64) * 8) as Uint8Array | null
}

export function rowAt(rows: Rows, i: number): number {
  return rows.indices === null ? rows.start + i : (rows.indices[i] as number)
}

export abstract class BufferBuilder implements ColumnBuilder {
  protected readonly validity = new ValidityBuffer()
  protected readonly data = new ByteBuffer()
  abstract append(vector: duckdb.Vector, rows: Rows): void
  abstract estimateBytes(vector: duckdb.Vector, rows: Rows): number

  get bytes(): number {
    return this.data.length
  }

  take(): ColumnData {
    return { ...this.validity.take(), offsets: null, data: this.data.take(), children: [] }
  }
}

/** Larger offset buffers are not reused. Only lists with many items need them. */
const REUSED_OFFSETS_MAX = 1 << 18

export abstract class PositionedBuilder extends BufferBuilder {
  #offsets = new Int32Array(64)
  protected written = 0

  override get bytes(): number {
    return this.data.length + this.written * 4
  }

  protected reserveOffsets(more: number): Int32Array {
    const needed = this.written + more + 1
    if (needed > this.#offsets.length) {
      const grown = new Int32Array(Math.max(needed, this.#offsets.length * 2))
      grown.set(this.#offsets.subarray(0, this.written + 1))
      this.#offsets = grown
    }
    return this.#offsets
  }

  override take(): ColumnData {
    const offsets = this.#offsets.subarray(0, this.written + 1)
    if (this.#offsets.length > REUSED_OFFSETS_MAX) this.#offsets = new Int32Array(64)
    this.written = 0
    return { ...this.validity.take(), offsets, data: this.data.take(), children: [] }
  }
}
