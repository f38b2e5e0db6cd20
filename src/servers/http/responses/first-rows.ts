import { ClientQueryResult } from '../../../client/query-result.ts'
import type { ResultBatch, ResultValue } from '../../../query-protocol/results/types.ts'

/** Most characters of text in the first rows, so that a page can hold them whatever is in them. */
export const FIRST_ROWS_CHARACTERS_MAX = 4 << 20

/** A result of which only the first rows are read. After them, the query ends in its engine. */
export class FirstRows extends ClientQueryResult {
  readonly #max: number
  #rows = 0
  #hasMore = false

  constructor(max: number, ...rest: ConstructorParameters<typeof ClientQueryResult>) {
    super(...rest)
    this.#max = max
  }

  /** Rows that were read. */
  get rowsRead(): number {
    return this.#rows
  }

  /** True once a row beyond the first ones was found. */
  get hasMore(): boolean {
    return this.#hasMore
  }

  override async *[Symbol.asyncIterator](): AsyncGenerator<ResultBatch, void, void> {
    let characters = 0
    const counted = (value: ResultValue): ResultValue => {
      if (typeof value === 'string' || value instanceof Uint8Array) characters += value.length
      return value
    }
    for await (const batch of super[Symbol.asyncIterator]())
      for (let row = 0; row < batch.rowCount; row++) {
        if (this.#rows >= this.#max || characters >= FIRST_ROWS_CHARACTERS_MAX) {
          this.#hasMore = true
          return
        }
        this.#rows++
        yield { rowCount: 1, value: (_row, column) => counted(batch.value(row, column)) }
      }
  }
}
