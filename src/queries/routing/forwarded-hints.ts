/** The hints of a query, as they are forwarded to another node. */
import type { RouteHints } from '../../sql/hints.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { findHintComments } from '../../sql/hint-comments.ts'

/**
 * Returns a request for another node with its hints beside the statement, and without labels,
 * consistency and the hints on prices: nodes of released versions refuse these, and this node has
 * applied them. They refuse `strict` too, which keeps a strict read from them; a write has no use
 * for it.
 */
export function forPeer(request: QueryRequest, hints: RouteHints): QueryRequest {
  const { labels, consistency, strict, withinMs, cheapest } = hints
  if ((labels ?? consistency ?? strict ?? withinMs ?? cheapest) === undefined) return request
  let { sql } = request
  // Turn hint comments into ordinary ones of the same length, so that positions in errors stay
  // true.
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
      // The peer must know that the client has chosen it, for a read of a foreign table.
      ...(labels !== null && !others.localOnly && { preferRemote: true }),
      labels: null,
      consistency: null,
    },
  }
}
