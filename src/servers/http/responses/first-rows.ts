import { ClientQueryResult } from '../../../client/query-result.ts'
import type { ResultBatch, ResultValue } from '../../../query-protocol/results/types.ts'

/** Limit for the text in the first rows, so that a web page can hold them whatever they are. */
export const FIRST_ROWS_CHARACTERS_MAX = 4 << 20

/** A result that is read only up to a number of rows. The query is then cancelled. */
export class FirstRows extends ClientQueryResult {
  readonly #max: number
  #rows = 0
  #hasMore = false

  constructor(max: number, ...rest: ConstructorParameters<typeof ClientQueryResult>) {
    super(...rest)
    this.#max = max
  }

  get rowsRead(): number {
    return this.#rows
  }

  /** True once a row beyond the limit was found. */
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
