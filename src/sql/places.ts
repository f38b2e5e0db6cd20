/** Matches a query's routing hints against a node's zone and labels. */
import { readWantedLabel, type WantedLabel } from '../base/core/labels.ts'
import type { RouteHints } from './hints.ts'

export function isInZone(
  { datacenter, rack }: { readonly datacenter: string; readonly rack: string },
  zone: string,
): boolean {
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
