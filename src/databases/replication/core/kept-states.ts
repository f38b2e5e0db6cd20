/**
 * Chooses which earlier states stay. Recent ones lie seconds apart and old ones minutes, so a day
 * takes some hundred states. A state that lasted long always stays.
 */

/** A gap between two kept states may be this share of their age. */
export const GAP_SHARE = 1 / 60

/**
 * Returns the indexes of the states to delete. The newest is never among them.
 * @param timesMs when each state became the current one, the oldest first
 */
export function statesToDrop(timesMs: readonly number[], nowMs: number, keepMs: number): number[] {
  const dropped: number[] = []
  let keptMs = -Infinity
  for (const [index, timeMs] of timesMs.entries()) {
    const endMs = timesMs[index + 1]
    if (endMs === undefined) break
    const ageMs = nowMs - endMs
    if (ageMs > keepMs || endMs - keptMs < ageMs * GAP_SHARE) dropped.push(index)
    else keptMs = timeMs
  }
  return dropped
}
