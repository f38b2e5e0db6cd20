/**
 * Each node hears the reports of all others, and pings them, so that work grows with the mesh. Most
 * members of a large mesh have no copy, and no query is routed by their figures. They report less
 * often, and are pinged less often, so that a node handles about as much for them at any size.
 */

/** About the number of members that a node probes within one ping interval. */
const MEMBERS_PER_STEP = 32
const SLOWDOWN_MAX = 8

/** The factor by which the intervals of a member without a copy are longer. */
export function slowdownOf(members: number): number {
  return Math.min(SLOWDOWN_MAX, Math.max(1, Math.ceil(members / MEMBERS_PER_STEP)))
}
