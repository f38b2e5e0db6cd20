/** A query, the begin of a transaction, or a session's need for a connection. */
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
> &
  Partial<Pick<QueryRequest, 'sql' | 'parameters'>>

/** The fields of a request that enters the mesh here. */
export const FROM_CLIENT = { visited: [], lastResort: false, explain: false } as const

export function isConnection({ sql }: Pick<Routable, 'sql'>): boolean {
  return sql === undefined
}

/** A begin or a connection keeps nothing if it breaks, but two copies must not get it at once. */
export function isStatement(request: Pick<Routable, 'sql' | 'transaction'>): boolean {
  return request.transaction === undefined && !isConnection(request)
}
