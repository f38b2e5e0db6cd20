import { ClientQueryResult } from '../../../client/query-result.ts'
import { MeshError } from '../../../base/errors.ts'
import { PassedBatches } from '../../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { unknownOutcome } from '../../../query-protocol/write-outcome.ts'
import type {
  DecimalForm,
  ResultBatch,
  ResultValue,
} from '../../../query-protocol/results/types.ts'

/**
 * Limits the rows of a result, and reads it for text output. With `firstRows`, the result ends
 * after so many rows instead of failing. Waits for the first batch, so that an early failure still
 * sets the status code of the HTTP response.
 * @throws MeshError ERR_ROWS_MAX (ERR_QUERY_AMBIGUOUS for a write), or the error of a query that
 * fails before its second batch
 */
export async function boundResult(
  response: QueryResponse,
  rowsMax: number,
  {
    decimals = 'text',
    firstRows = null,
  }: { readonly decimals?: DecimalForm; readonly firstRows?: number | null } = {},
): Promise<ClientQueryResult> {
  let rows = 0
  const bounded = new PassedBatches(response.batches, {
    handleBatch: (batch) => {
      rows += batch.rows
      if (rows <= rowsMax || firstRows !== null) return
      const error = new MeshError('ERR_ROWS_MAX', `the result has more than ${rowsMax} rows`, {
        details: { rowsMax },
      })
      throw response.isWrite === true ? unknownOutcome(error) : error
    },
  })
  const batches = new PassedBatches(bounded, {})
  await batches.prefetch()
  return firstRows === null
    ? new ClientQueryResult({ ...response, batches }, decimals)
    : new FirstRows(Math.min(firstRows, rowsMax), { ...response, batches }, decimals)
}

/** Limit for the text in the first rows, so that a web page can hold them whatever they are. */
const FIRST_ROWS_CHARACTERS_MAX = 4 << 20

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
