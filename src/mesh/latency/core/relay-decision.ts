/**
 * Decides whether a node runs, relays or refuses a query that may be on a two-hop route. Such a
 * route has three nodes at most: the entry node, first in `visited`; the relay, which passes the
 * query on exactly once and directly, whatever two-hop routes it has itself; and the final node,
 * which runs or refuses it. The request names the final node and `visited` is checked against it,
 * so no query can circle.
 */

/** Maximum nodes that a query passes before the one that runs it. */
export const HOPS_MAX = 2

export interface RelayedRequest {
  /** Empty when the query is on no two-hop route. */
  readonly finalPeerId: string
  /** Entry node first; empty from a client. */
  readonly visited: readonly string[]
}

export type RelayDecision =
  /** Run or refuse the query here, or route it if it comes from a client. */
  | { readonly kind: 'here' }
  /** Pass the query on, directly to `to`, with this `visited`. */
  | { readonly kind: 'relay'; readonly to: string; readonly visited: readonly string[] }
  /** Refuse the query; nothing was executed. */
  | {
      readonly kind: 'refuse'
      readonly code: 'ERR_HOP_LIMIT' | 'ERR_PEER_UNREACHABLE'
      readonly reason: string
    }

/** `isReachable`: whether this node has a direct path to that member and admits it. */
export function relayDecision(
  { finalPeerId, visited }: RelayedRequest,
  selfPeerId: string,
  isReachable: (peerId: string) => boolean,
): RelayDecision {
  const refuse = (reason: string): RelayDecision => ({
    kind: 'refuse',
    code: 'ERR_HOP_LIMIT',
    reason,
  })
  const hops = visited.length
  if (visited.includes(selfPeerId)) return refuse('the query has already passed this node')
  if (new Set(visited).size < hops) return refuse('the query has passed one node twice')
  if (finalPeerId === '')
    return hops <= 1
      ? { kind: 'here' }
      : refuse(`the query has passed ${hops} nodes; it may be forwarded once`)
  if (visited.includes(finalPeerId))
    return refuse('the query has already passed the node that is to run it')
  if (finalPeerId === selfPeerId) {
    if (hops === 0) return refuse('a client cannot name the node that is to run its query')
    return hops <= HOPS_MAX
      ? { kind: 'here' }
      : refuse(`the query has passed ${hops} nodes; a two-hop route has ${HOPS_MAX}`)
  }
  if (hops !== HOPS_MAX - 1)
    return refuse(`a relay takes queries from their entry node; this one has passed ${hops} nodes`)
  if (!isReachable(finalPeerId))
    return {
      kind: 'refuse',
      code: 'ERR_PEER_UNREACHABLE',
      reason: 'the relay has no direct path to the node that is to run the query',
    }
  return { kind: 'relay', to: finalPeerId, visited: [...visited, selfPeerId] }
}
