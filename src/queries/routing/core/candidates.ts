/**
 * Sorts the peers that may run a query into tiers. A later tier is used only after all peers of the
 * earlier tiers.
 */
import { hasLabels, type WantedLabel } from '../../../base/core/labels.ts'
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import type { PassedOver } from '../../../query-protocol/core/route-explanation.ts'
import { isInZone, wantedLabels } from '../../../sql/places.ts'
import type { RoutingOptions } from './options.ts'
import type { LastResort, PeerView, RouteRequest } from './types.ts'

export interface Tiers {
  /** Healthy, with a recent load report. */
  readonly fresh: PeerView[]
  /** Healthy, with an old or missing load report. They refuse the query if they are overloaded. */
  readonly stale: PeerView[]
  /** Far, suspect, still joining, or much slower than the other copies. */
  readonly degraded: PeerView[]
  /** Excluded for their errors (feedback/outliers.ts), but better than no peer. */
  readonly ejected: PeerView[]
  /** Used only if the query cannot run here at all. */
  readonly overloaded: PeerView[]
  /** Their reads have failed or have been kept waiting (record/copy-health.ts). */
  readonly sick: PeerView[]
  /** Old data, because the replica has lost its primary or lags: better than no answer. */
  readonly orphaned: PeerView[]
}

/** Requirements of a query; a flat object, because it is read for each of a thousand peers. */
export interface Eligibility {
  readonly isWrite: boolean
  readonly pinnedTo: string | null
  /** The wanted zone. Null for writes, which have only one target. */
  readonly zone: string | null
  /** The wanted labels; null for writes. */
  readonly labels: readonly WantedLabel[] | null
  /** The allowed lag; null for writes. */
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
 * The tier of a peer, or why it cannot run the query. Numbers instead of names make sorting a
 * thousand peers twice as fast.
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
  // A report of overload expires with its age and then excludes the peer no longer.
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
  // Most peers are in the first tier. Overwriting and truncating a copy is faster than growing a
  // list.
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
 * The tiers that a query may use. `healthy` improves on an overloaded local node, and `answering`
 * on a local copy that is sick or has lost its primary.
 */
export type Wanted = 'healthy' | 'answering' | 'any'

/** Returns the wanted tiers, best first. */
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
