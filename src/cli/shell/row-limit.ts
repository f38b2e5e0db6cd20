import type { QueryResult } from '../../client/types.ts'
import type { ResultBatch } from '../../query-protocol/results/types.ts'
import { counted, formatCount } from '../output/format.ts'

/** Passes on the first rows of a result. */
export class RowLimit {
  readonly #rowsMax: number
  /** Leaves a read at the limit, which cancels it. Other statements must run to their end. */
  readonly #mayLeave: boolean
  #shown = 0
  /** Null if there are more rows, but nobody counted them. */
  #hidden: number | null = 0

  constructor(rowsMax: number, mayLeave: boolean) {
    this.#rowsMax = rowsMax
    this.#mayLeave = mayLeave
  }

  async *apply(result: QueryResult): AsyncGenerator<ResultBatch, void, void> {
    for await (const batch of result) {
      const rowCount = Math.min(batch.rowCount, this.#rowsMax - this.#shown)
      this.#shown += rowCount
      if (rowCount > 0) yield { rowCount, value: (row, column) => batch.value(row, column) }
      if (rowCount === batch.rowCount) continue
      if (this.#mayLeave) {
        this.#hidden = null
        return
      }
      this.#hidden = (this.#hidden ?? 0) + batch.rowCount - rowCount
    }
  }

  /** How many rows were shown, and how to see the others. */
  text(): string {
    if (this.#hidden === 0) return counted(this.#shown, 'row')
    const total = this.#hidden === null ? '' : ` of ${formatCount(this.#shown + this.#hidden)}`
    return `The first ${formatCount(this.#shown)}${total} rows (see all with .rows all)`
  }
}
