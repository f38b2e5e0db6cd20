/** Rewrites a query's routing hints before the query is forwarded to a peer. */
import type { RouteHints } from '../../sql/hints.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { findHintComments } from '../../sql/hint-comments.ts'

/**
 * Returns the request to send to a peer. Hints move from SQL comments into the request's `hints`
 * field. The label, consistency and price hints are removed, because this node has already applied
 * them. `strict` is kept except on writes.
 */
export function forPeer(request: QueryRequest, hints: RouteHints): QueryRequest {
  const { labels, consistency, strict, withinMs, cheapest } = hints
  if ((labels ?? consistency ?? strict ?? withinMs ?? cheapest) === undefined) return request
  let { sql } = request
  // Turn hint comments into ordinary comments of the same length, so that character positions in
  // error messages stay correct.
  for (const at of findHintComments(sql).starts)
    sql = `${sql.slice(0, at + 2)} ${sql.slice(at + 3)}`
  const { strict: _, withinMs: _withinMs, cheapest: _cheapest, ...others } = hints
  const isWrite = request.access === 'write' && request.transaction === undefined
  return {
    ...request,
    sql,
    hints: {
      ...others,
      ...(!isWrite && strict !== undefined && { strict }),
      // Replace the label hint by `prefer-remote`, so that the peer still knows that the client
      // chose it. The peer needs to know that when it reads a foreign table.
      ...(labels !== null && !others.localOnly && { preferRemote: true }),
      labels: null,
      consistency: null,
    },
  }
}
