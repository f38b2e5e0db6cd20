/** Decides whether a copy is fresh enough for a read that limits its staleness. */

export interface CopyAge {
  readonly role: 'primary' | 'replica' | null
  /** Lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /** The copy misses nothing that was written longer ago than this; known for the local copy. */
  readonly stalenessMs?: number | null
}

/** The lag of a replica is measured about this often. */
const MEASURED_EVERY_MS = 1_000

/**
 * A primary is never stale; a replica with an unknown lag always is. The time since the last
 * measurement counts, unless the query allows less than the time between two.
 */
export function isTooStale({ role, lagMs, stalenessMs }: CopyAge, maxStalenessMs: number): boolean {
  if (role === 'primary') return false
  if (lagMs === null || lagMs > maxStalenessMs) return true
  return maxStalenessMs >= MEASURED_EVERY_MS && (stalenessMs ?? lagMs) > maxStalenessMs
}
