/**
 * Anything that can be routed: a query, a BEGIN, or a session's request for a server connection.
 */
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

export type Routable = Pick<
  QueryRequest,
  | 'database'
  | 'access'
  | 'priority'
  | 'visited'
  | 'lastResort'
  | 'explain'
  | 'after'
  | 'transaction'
  | 'onBlocked'
> &
  Partial<Pick<QueryRequest, 'sql' | 'parameters'>>

/** The default fields of a request that comes from a client, and was not forwarded by a peer. */
export const FROM_CLIENT = { visited: [], lastResort: false, explain: false } as const

export function isConnection({ sql }: Pick<Routable, 'sql'>): boolean {
  return sql === undefined
}

/**
 * Whether the request is a single SQL statement, rather than a BEGIN or a request for a connection.
 */
export function isStatement(request: Pick<Routable, 'sql' | 'transaction'>): boolean {
  return request.transaction === undefined && !isConnection(request)
}
