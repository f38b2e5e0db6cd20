/**
 * Sorts the peers that may run a query into tiers by health. A peer in a worse tier is tried only
 * after all peers in the better tiers.
 */
import { hasLabels, type WantedLabel } from '../../../base/core/labels.ts'
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import type { PassedOver } from '../../../query-protocol/core/route-explanation.ts'
import { isInZone, wantedLabels } from '../../../sql/places.ts'
import type { RoutingOptions } from './options.ts'
import type { LastResort, PeerView, RouteRequest } from './types.ts'

export interface Tiers {
  /** Healthy peers with a recent load report. */
  readonly fresh: PeerView[]
  /**
   * Healthy peers with an old or missing load report. If one is overloaded, it refuses the query.
   */
  readonly stale: PeerView[]
  /**
   * Peers that are far away, suspected of failure, still joining, or much slower than the others.
   */
  readonly degraded: PeerView[]
  /**
   * Peers temporarily ejected for their errors (feedback/outliers.ts); used only as a last resort.
   */
  readonly ejected: PeerView[]
  /** Peers that report an overload. They are used only if no better copy can take the query. */
  readonly overloaded: PeerView[]
  /** Peers at which this node's reads recently failed or stalled (record/copy-health.ts). */
  readonly sick: PeerView[]
  /** Replicas with old data, because they lag or have lost their primary. They are tried last. */
  readonly orphaned: PeerView[]
}

/**
 * The conditions that a peer must meet to run a query. The object is flat for speed, because it is
 * read once for each of up to a thousand peers.
 */
export interface Eligibility {
  readonly isWrite: boolean
  readonly pinnedTo: string | null
  /** The zone that the query's hint requires; null without that hint, and for writes. */
  readonly zone: string | null
  /** The node labels that the query's hint requires; null without that hint, and for writes. */
  readonly labels: readonly WantedLabel[] | null
  /** The maximum replication lag that the query accepts; null without a limit, and for writes. */
  readonly maxStalenessMs: number | null
  readonly inFlightFromHereMax: number
  readonly staleAfterMs: number
}

export function eligibilityOf(
  { access, hints }: RouteRequest,
  { inFlightFromHereMax, staleAfterMs }: RoutingOptions,
): Eligibility {
  const isWrite = access === 'write'
  return {
    isWrite,
    pinnedTo: hints.pinnedTo,
    zone: isWrite ? null : hints.zone,
    labels: isWrite ? null : wantedLabels(hints),
    maxStalenessMs: isWrite ? null : hints.maxStalenessMs,
    inFlightFromHereMax,
    staleAfterMs,
  }
}

/**
 * A number for each health tier (0–6), and for each reason why a peer cannot run the query. Numbers
 * make sorting a thousand peers twice as fast as names would.
 */
const standing = {
  fresh: 0,
  stale: 1,
  degraded: 2,
  ejected: 3,
  overloaded: 4,
  sick: 5,
  orphaned: 6,
  'does-not-serve': 7,
  'pinned-elsewhere': 8,
  'not-primary': 9,
  'not-alive': 10,
  unhealthy: 11,
  'not-ready': 12,
  'other-zone': 13,
  'too-stale': 14,
  'too-many-in-flight': 15,
  'other-labels': 16,
  forbidden: 17,
} as const satisfies Partial<Record<keyof Tiers | PassedOver, number>>

const standingNames = Object.keys(standing) as ReadonlyArray<keyof typeof standing>

export function standingNumber(peer: PeerView, eligibility: Eligibility): number {
  const { isWrite, pinnedTo, zone, labels, maxStalenessMs } = eligibility
  if (peer.role === null) return standing['does-not-serve']
  if (pinnedTo !== null && pinnedTo !== peer.peerId) return standing['pinned-elsewhere']
  if (isWrite && peer.role !== 'primary') return standing['not-primary']
  if (peer.state !== 'alive' && peer.state !== 'suspect') return standing['not-alive']
  if (peer.status === 'unhealthy') return standing['unhealthy']
  if (!peer.ready) return standing['not-ready']
  if (isForbidden(peer, isWrite)) return standing['forbidden']
  if (zone !== null && !isInZone(peer.site, zone)) return standing['other-zone']
  if (labels !== null && !hasLabels(labels, peer.labels)) return standing['other-labels']
  if (maxStalenessMs !== null && isTooStale(peer, maxStalenessMs)) return standing['too-stale']
  if (peer.inFlightFromHere >= eligibility.inFlightFromHereMax)
    return standing['too-many-in-flight']
  if (peer.isOrphaned === true || peer.isLagging === true) return standing['orphaned']
  if (peer.trouble !== undefined && peer.isSlowed !== true && !isWrite) return standing['sick']
  // Ignore a peer's overload once its load report is too old to trust.
  const isFresh = peer.loadAgeMs !== null && peer.loadAgeMs <= eligibility.staleAfterMs
  if (peer.overloaded && isFresh) return standing['overloaded']
  if (peer.feedback !== null && peer.feedback.ejectedForMs > 0) return standing['ejected']
  if (peer.status === 'degraded' || (!isWrite && peer.isSlowed === true))
    return standing['degraded']
  return isFresh ? standing['fresh'] : standing['stale']
}

export function standingOf(peer: PeerView, eligibility: Eligibility): keyof typeof standing {
  return standingNames[standingNumber(peer, eligibility)] as keyof typeof standing
}

export function tiers(peers: readonly PeerView[], eligibility: Eligibility): Tiers {
  // Most peers end up in `fresh`. Overwriting and truncating a copy of the input array is faster
  // than growing a new array.
  const fresh = peers.slice()
  const stale: PeerView[] = []
  const degraded: PeerView[] = []
  const ejected: PeerView[] = []
  const overloaded: PeerView[] = []
  const sick: PeerView[] = []
  const orphaned: PeerView[] = []
  let freshCount = 0
  for (const peer of peers) {
    switch (standingNumber(peer, eligibility)) {
      case standing['fresh']:
        fresh[freshCount++] = peer
        break
      case standing['stale']:
        stale.push(peer)
        break
      case standing['degraded']:
        degraded.push(peer)
        break
      case standing['ejected']:
        ejected.push(peer)
        break
      case standing['overloaded']:
        overloaded.push(peer)
        break
      case standing['sick']:
        sick.push(peer)
        break
      case standing['orphaned']:
        orphaned.push(peer)
        break
    }
  }
  fresh.length = freshCount
  return { fresh, stale, degraded, ejected, overloaded, sick, orphaned }
}

function isForbidden({ refusal }: PeerView, isWrite: boolean): boolean {
  return refusal !== undefined && refusal !== null && (isWrite || refusal.action === 'queries')
}

/**
 * Which health tiers of peers a query may use. `healthy`: only healthy peers, for when the local
 * node is merely overloaded. `answering`: also degraded, ejected and overloaded peers, for when the
 * local copy is sick or has lost its primary. `any`: every tier.
 */
export type Wanted = 'healthy' | 'answering' | 'any'

/** Returns the health tiers that `wanted` allows, best first. */
export function inOrder(
  { fresh, stale, degraded, ejected, overloaded, sick, orphaned }: Tiers,
  wanted: Wanted,
): ReadonlyArray<readonly PeerView[]> {
  if (wanted === 'healthy') return [fresh, stale]
  const answering = [fresh, stale, degraded, ejected, overloaded]
  return wanted === 'answering' ? answering : [...answering, sick, orphaned]
}

export function lastResortOf({
  fresh,
  stale,
  degraded,
  ejected,
  overloaded,
}: Tiers): LastResort | null {
  if (fresh.length + stale.length + degraded.length > 0) return null
  if (ejected.length > 0) return 'all-ejected'
  return overloaded.length > 0 ? 'all-overloaded' : null
}
