import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'

/**
 * Runs a query in the session of a COPY. The query log shows a query that `carriesRows` as the
 * client's statement, and the others as the node's own.
 */
export type RunQuery = (
  sql: string,
  parameters: readonly QueryValue[],
  options?: { readonly carriesRows: true },
) => Promise<QueryResponse>
