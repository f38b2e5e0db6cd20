/**
 * Remembers the reads that take too long, or return too much, for a replica that may cancel them.
 * They start at the primary. Only speed depends on this.
 */
import { type Shape, shapeOf } from '../../sql/postgres-shape.ts'

/** A read leaves such a replica at these limits. Until then, its answer is held back. */
export const LONG_READ_MS = 1_000
export const LONG_READ_BYTES = 1 << 20
/** A replica is tried again after so many runs, since its load or its settings may have changed. */
const RUNS_AT_PRIMARY = 16

export class LongReads {
  readonly #runsLeft = new WeakMap<Shape, number>()
  /** Saves the search for a shape until a read has proved long. */
  #isUsed = false

  has(sql: string): boolean {
    return this.#isUsed && this.#runsLeft.has(shapeOf(sql))
  }

  add(sql: string): void {
    this.#isUsed = true
    this.#runsLeft.set(shapeOf(sql), RUNS_AT_PRIMARY)
  }

  /** A run well within the limits shows that the cause was the replica, or an unusual value. */
  handleRunAtPrimary(sql: string, durationMs: number, bytes: number): void {
    const shape = shapeOf(sql)
    const left = (this.#runsLeft.get(shape) ?? 0) - 1
    const isLong = durationMs > LONG_READ_MS / 2 || bytes > LONG_READ_BYTES / 2
    if (isLong && left > 0) this.#runsLeft.set(shape, left)
    else this.#runsLeft.delete(shape)
  }
}
