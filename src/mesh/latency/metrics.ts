/** Metrics of the paths to peers: round trips, losses, coordinates and two-hop routes. */
import type { Registry } from '@prometheus-io/client'
import {
  type Counted,
  counted,
  countedBy,
  gauge,
  gaugeBy,
  held,
  type Metrics,
  seconds,
  type Series,
  tallied,
  timed,
} from '../../base/metrics/definition.ts'
import { createHistogram, Tally } from '../../base/metrics/observing.ts'
import { ofPeers, PEER_LABEL } from '../membership/peer-labels.ts'
import type { MemberView } from '../membership/views.ts'
import type { LatencySource, LatencySummary } from './core/latency-window.ts'
import type { TrafficSummary } from './core/traffic.ts'

export interface MeasuredPeer extends MemberView {
  readonly traffic: TrafficSummary | null
}

interface LatencySnapshot extends Counted {
  /** All members, with or without their own series. */
  readonly memberViews: readonly MemberView[]
  readonly peers: readonly MeasuredPeer[]
}

const roundTrips = timed(
  'peer_round_trip',
  ['peer'],
  `Round trips of answered pings and datagrams. ${PEER_LABEL}`,
  [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.2, 0.5, 1],
)
const checks = tallied(
  'health_checks',
  ['kind'],
  'Finished checks of peers, answered or not. kind: ping (on a stream) or datagram.',
  ['ping', 'datagram'],
)
const failedChecks = tallied(
  'health_check_failures',
  ['kind'],
  'Checks of peers without a timely answer. kind: ping (on a stream) or datagram.',
  ['ping', 'datagram'],
)

export const latencyMetrics: Metrics<LatencySnapshot> = [
  gaugeBy(
    'peers',
    ['status'],
    'Other members that have not left. status: healthy, degraded or unhealthy, as judged by this node.',
    ({ memberViews }) => countByStatus(memberViews),
  ),
  gauge(
    'latency_average_seconds',
    'Mean smoothed round trip to the peers that are up.',
    ({ memberViews }) => seconds(meanOf(memberViews, 'smoothedMs')),
  ),
  gauge(
    'packet_loss_ratio',
    'Share of the last 100 pings and datagrams without an answer, averaged over the peers that are up.',
    ({ memberViews }) => meanOf(memberViews, 'lossRatio'),
  ),
  gauge(
    'connection_quality_ratio',
    'Mean path quality over the peers that are up: 1 is near, steady and lossless.',
    ({ memberViews }) => meanOf(memberViews, 'quality'),
  ),

  ofPeers(
    'peer_healthy',
    '1 while this node considers the peer healthy.',
    (member) => member.status === 'healthy',
    'state',
  ),
  ofPeers('peer_latency_seconds', 'Smoothed round trip, with waits for a CPU.', ({ latency }) =>
    seconds(latency?.smoothedMs),
  ),
  ofPeers('peer_latency_mean_seconds', 'Mean of the last 100 round trips.', ({ latency }) =>
    seconds(latency?.meanMs),
  ),
  ofPeers(
    'peer_latency_p99_seconds',
    '99th percentile of the last 100 round trips.',
    ({ latency }) => seconds(latency?.p99Ms),
  ),
  ofPeers(
    'peer_jitter_seconds',
    'Mean difference between consecutive round trips, over 10 s.',
    ({ traffic }) => seconds(traffic?.jitterMs),
  ),
  ofPeers(
    'peer_packet_loss_ratio',
    'Share of the last 100 pings and datagrams without an answer.',
    ({ latency }) => latency?.lossRatio ?? null,
  ),
  ofPeers(
    'peer_quality_ratio',
    'Path quality: 1 is near, steady and lossless.',
    ({ traffic, latency }) => traffic?.quality ?? latency?.quality ?? null,
  ),
  ofPeers(
    'peer_bandwidth_bytes_per_second',
    'Transfer rate of results of at least 64 KiB from the peer, over 10 s.',
    ({ traffic }) => traffic?.bandwidthBytesPerSecond ?? null,
  ),
  ofPeers(
    'peer_failed_checks',
    'Consecutive checks without an answer.',
    ({ latency }) => latency?.consecutiveFailures ?? null,
  ),
  roundTrips,
  checks,
  failedChecks,

  counted(
    'coordinate_samples',
    'coordinatesSamples',
    'Round trips that updated the network coordinate of this node.',
  ),
  countedBy(
    'coordinate_refusals',
    'reason',
    { 'round-trip': 'coordinatesRttsRefused', coordinate: 'coordinatesCoordinatesRefused' },
    'Samples for the network coordinate with a value out of range.',
  ),
  counted('coordinate_resets', 'coordinatesResets', 'Resets of the network coordinate.'),

  held('two_hop_routes', 'twoHopRoutes', 'Peers currently reached through a relay.'),
  held('two_hop_vectors', 'twoHopVectors', 'Members that reported their latencies to others.'),
  counted('two_hop_looks', 'twoHopLooks', 'Searches for faster routes through relays.'),
  countedBy(
    'two_hop_changes',
    'change',
    { taken: 'twoHopRoutesTaken', left: 'twoHopRoutesLeft' },
    'Changes of routes through relays.',
  ),
]

/** Counts the checks of peers as they finish. */
export class LatencyMetrics {
  readonly #roundTrips
  readonly #checks: Tally
  readonly #failedChecks: Tally

  constructor(registry: Registry) {
    this.#roundTrips = createHistogram(roundTrips, registry)
    this.#checks = new Tally(checks, registry)
    this.#failedChecks = new Tally(failedChecks, registry)
  }

  /** `peer` is the label of the peer, or null if it has no series. */
  handleRtt(peer: string | null, rttMs: number, source: LatencySource): void {
    this.#checks.add(1, source)
    if (peer !== null) this.#roundTrips.observe({ peer }, rttMs / 1000)
  }

  handleLost(source: LatencySource): void {
    this.#checks.add(1, source)
    this.#failedChecks.add(1, source)
  }

  forgetPeer(peer: string): void {
    this.#roundTrips.remove({ peer })
  }
}

/** Returns null until the first answer or loss. */
export function measured(latency: LatencySummary | null): LatencySummary | null {
  return latency !== null && (latency.samples > 0 || latency.consecutiveFailures > 0)
    ? latency
    : null
}

function countByStatus(members: readonly MemberView[]): Series[] {
  const counts = { healthy: 0, degraded: 0, unhealthy: 0 }
  for (const { local, state, status } of members) if (!local && state !== 'left') counts[status]++
  return Object.entries(counts).map(([status, count]) => [{ status }, count])
}

/** Returns the mean over the peers that are up, or null if none is measured. */
function meanOf(
  members: readonly MemberView[],
  figure: 'smoothedMs' | 'lossRatio' | 'quality',
): number | null {
  const values = members.flatMap(({ local, state, latency }) =>
    local || state === 'left' || state === 'failed' || latency === null ? [] : [latency[figure]],
  )
  return values.length === 0 ? null : values.reduce((sum, value) => sum + value) / values.length
}
