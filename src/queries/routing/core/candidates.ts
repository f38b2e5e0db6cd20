/**
 * Sorts the peers that may run a query into tiers. A later tier is used only after all peers of the
 * earlier tiers.
 */
import { hasLabels, type WantedLabel } from '../../../base/core/labels.ts'
import { isTooStale } from '../../../databases/copies/core/staleness.ts'
import type { PassedOver } from '../../../query-protocol/core/route-explanation.ts'
import { isInZone, wantedLabels } from '../../../sql/places.ts'
import type { RoutingOptions } from './options.ts'
import type { LastResort, LocalView, PeerView, RouteRequest } from './types.ts'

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
  /** Service time, round trip included, from which a peer is slow; Infinity if not compared. */
  readonly slowFromMs: number
  readonly inFlightFromHereMax: number
  readonly staleAfterMs: number
}

export function eligibilityOf(
  { access, hints }: RouteRequest,
  { comparison }: LocalView,
  { slowRatio, slowMarginMs, inFlightFromHereMax, staleAfterMs }: RoutingOptions,
): Eligibility {
  const isWrite = access === 'write'
  const elsewhereMs = comparison?.elsewhereMs ?? null
  return {
    isWrite,
    pinnedTo: hints.pinnedTo,
    zone: isWrite ? null : hints.zone,
    labels: isWrite ? null : wantedLabels(hints),
    maxStalenessMs: isWrite ? null : hints.maxStalenessMs,
    slowFromMs:
      elsewhereMs === null
        ? Infinity
        : Math.max(slowRatio * elsewhereMs, elsewhereMs + slowMarginMs),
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
  orphaned: 5,
  'does-not-serve': 6,
  'pinned-elsewhere': 7,
  'not-primary': 8,
  'not-alive': 9,
  unhealthy: 10,
  'not-ready': 11,
  'other-zone': 12,
  'too-stale': 13,
  'too-many-in-flight': 14,
  'other-labels': 15,
  forbidden: 16,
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
  // A report of overload expires with its age and then excludes the peer no longer.
  const isFresh = peer.loadAgeMs !== null && peer.loadAgeMs <= eligibility.staleAfterMs
  if (peer.overloaded && isFresh) return standing['overloaded']
  if (peer.feedback !== null && peer.feedback.ejectedForMs > 0) return standing['ejected']
  if (peer.status === 'degraded' || (!isWrite && isSlow(peer, eligibility.slowFromMs)))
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
      case standing['orphaned']:
        orphaned.push(peer)
        break
    }
  }
  fresh.length = freshCount
  return { fresh, stale, degraded, ejected, overloaded, orphaned }
}

function isForbidden({ refusal }: PeerView, isWrite: boolean): boolean {
  return refusal !== undefined && refusal !== null && (isWrite || refusal.action === 'queries')
}

/** A peer that reports no service time is not slow. */
export function isSlow(peer: PeerView, slowFromMs: number): boolean {
  if (peer.isSlowed === true) return true
  // Most decisions compare nothing, and reading two fields of a thousand peers takes time.
  if (slowFromMs === Infinity) return false
  const { serviceMs, latencyMs } = peer
  return serviceMs !== undefined && serviceMs !== null && serviceMs + (latencyMs ?? 0) >= slowFromMs
}

/**
 * The tiers, best first. `healthy`: those that improve on an overloaded local node. `following`:
 * those that improve on a local replica without a primary.
 */
export function inOrder(
  { fresh, stale, degraded, ejected, overloaded, orphaned }: Tiers,
  wanted: 'healthy' | 'following' | 'any',
): ReadonlyArray<readonly PeerView[]> {
  if (wanted === 'healthy') return [fresh, stale]
  const following = [fresh, stale, degraded, ejected, overloaded]
  return wanted === 'following' ? following : [...following, orphaned]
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
