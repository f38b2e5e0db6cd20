/** Checks of a query's routing hints against where a copy stands and how old it is. */
import { readWantedLabel, type WantedLabel } from '../../../base/core/labels.ts'
import type { LocalView, PeerView, Site } from './types.ts'
import type { RouteHints } from '../../../sql/hints.ts'

export function isInZone({ datacenter, rack }: Site, zone: string): boolean {
  return datacenter === zone || `${datacenter}/${rack}` === zone
}

/** Prepares the labels that a query wants, once for all nodes; null if it wants none. */
export function wantedLabels({
  labels,
}: Pick<RouteHints, 'labels'>): readonly WantedLabel[] | null {
  return labels === null
    ? null
    : labels.map(readWantedLabel).filter((label): label is WantedLabel => label !== null)
}

/** The lag of a replica is measured about this often. */
const MEASURED_EVERY_MS = 1_000

/**
 * A primary is never stale; a replica with an unknown lag always is. The time since the last
 * measurement counts, unless the query allows less than the time between two.
 */
export function isTooStale(
  { role, lagMs, stalenessMs }: Pick<PeerView, 'role' | 'lagMs'> & Pick<LocalView, 'stalenessMs'>,
  maxStalenessMs: number,
): boolean {
  if (role === 'primary') return false
  if (lagMs === null || lagMs > maxStalenessMs) return true
  return maxStalenessMs >= MEASURED_EVERY_MS && (stalenessMs ?? lagMs) > maxStalenessMs
}
