import type { QueryResult } from '../../client/types.ts'
import type { ResultBatch } from '../../query-protocol/results/types.ts'
import { counted, formatCount } from '../output/format.ts'

/** Passes on the first rows of a result. */
export class RowLimit {
  readonly #rowsMax: number
  /** Whether to cancel at the limit. Only reads may be cancelled; other statements must finish. */
  readonly #mayCancel: boolean
  #shown = 0
  /**
   * Number of rows beyond the limit, or null if the query was cancelled before they were counted.
   */
  #hidden: number | null = 0

  constructor(rowsMax: number, mayCancel: boolean) {
    this.#rowsMax = rowsMax
    this.#mayCancel = mayCancel
  }

  async *apply(result: QueryResult): AsyncGenerator<ResultBatch, void, void> {
    for await (const batch of result) {
      const rowCount = Math.min(batch.rowCount, this.#rowsMax - this.#shown)
      this.#shown += rowCount
      if (rowCount > 0) yield { rowCount, value: (row, column) => batch.value(row, column) }
      if (rowCount === batch.rowCount) continue
      if (this.#mayCancel) {
        this.#hidden = null
        return
      }
      this.#hidden = (this.#hidden ?? 0) + batch.rowCount - rowCount
    }
  }

  /** Says how many rows were shown, and how to see the others. */
  text(): string {
    if (this.#hidden === 0) return counted(this.#shown, 'row')
    const total = this.#hidden === null ? '' : ` of ${formatCount(this.#shown + this.#hidden)}`
    return `The first ${formatCount(this.#shown)}${total} rows (see all with .rows all)`
  }
}
