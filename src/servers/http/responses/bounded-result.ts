import { ClientQueryResult } from '../../../client/query-result.ts'
import { MeshError } from '../../../base/errors.ts'
import { PassedBatches } from '../../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import type { DecimalForm } from '../../../query-protocol/results/types.ts'
import { FirstRows } from './first-rows.ts'

/**
 * Limits the rows of a result, and reads it for text output. With `firstRows`, the result ends
 * after so many rows instead of failing. Waits for the first batch, so that an early failure still
 * sets the status code of the HTTP response.
 * @throws MeshError ERR_ROWS_MAX, or the error of a query that fails before its second batch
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
      if (rows > rowsMax && firstRows === null)
        throw new MeshError('ERR_ROWS_MAX', `the result has more than ${rowsMax} rows`, {
          details: { rowsMax },
        })
    },
  })
  const batches = new PassedBatches(bounded, {})
  await batches.prefetch()
  return firstRows === null
    ? new ClientQueryResult({ ...response, batches }, decimals)
    : new FirstRows(Math.min(firstRows, rowsMax), { ...response, batches }, decimals)
}
