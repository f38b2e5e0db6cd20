/** The hints of a query, as they are forwarded to another node. */
import type { RouteHints } from '../../sql/hints.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { findHintComments } from '../../sql/hint-comments.ts'

/**
 * Returns a request for another node with its hints beside the statement, and without labels and
 * consistency: nodes of released versions refuse these hints, and this node has applied them.
 */
export function forPeer(request: QueryRequest, hints: RouteHints): QueryRequest {
  if (hints.labels === null && hints.consistency === null) return request
  let { sql } = request
  // Turn hint comments into ordinary ones of the same length, so that positions in errors stay
  // true.
  for (const at of findHintComments(sql).starts)
    sql = `${sql.slice(0, at + 2)} ${sql.slice(at + 3)}`
  return { ...request, sql, hints: { ...hints, labels: null, consistency: null } }
}
