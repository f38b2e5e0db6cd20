/**
 * Limits background traffic in a large mesh. Each node receives the load reports of all others and
 * pings them, so this work grows with the mesh. But most members of a large mesh have no database
 * copy, so routing never uses their figures. These members report less often and are pinged less
 * often, which keeps the work per node about constant.
 */

/**
 * The slowdown factor rises by one for each this many members. It is about the number of members
 * that a node probes within one ping interval.
 */
const MEMBERS_PER_STEP = 32
const SLOWDOWN_MAX = 8

/**
 * Returns the factor by which load reports and pings are spaced out for members that have no
 * database copy, in a mesh of the given size.
 */
export function slowdownOf(members: number): number {
  return Math.min(SLOWDOWN_MAX, Math.max(1, Math.ceil(members / MEMBERS_PER_STEP)))
}
