/**
 * Measures the path to a peer passively, from the traffic of the last seconds: round trips of pings
 * and datagram acks, probes that went unanswered, and the answers of queries (extension).
 * LatencyWindow keeps the last 100 outcomes however old they are; here a figure covers the last 10
 * s (packet loss: 15 s), or null.
 *
 * Time is cut into slices of a second, and a window is the current slice with the whole ones before
 * it. Each slice keeps counts, sums and a histogram whose buckets grow by 9 % (eight an octave), so
 * a peer costs the same whatever the traffic, and a p99 is off by at most 4.5 %.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { LatencySource } from './latency-window.ts'

export const TRAFFIC_WINDOW_MS = 10_000
export const PACKET_LOSS_WINDOW_MS = 15_000
/** Maximum peers that are measured; the longest idle one is dropped. Each takes up to 18 kB. */
export const TRAFFIC_PEERS_MAX = 1_000
/** Smallest result that counts for bandwidth: a smaller one mostly measures the round trip. */
export const BANDWIDTH_BYTES_MIN = 64 << 10

const sliceMs = 1_000
const latencySlices = TRAFFIC_WINDOW_MS / sliceMs
const lossSlices = PACKET_LOSS_WINDOW_MS / sliceMs
const bucketsPerOctave = 8
/**
 * The first bucket ends at 2^−5 ms (31 µs); the last one holds everything from 2^17 ms (131 s) on.
 */
const lowestOctave = -5
const buckets = (17 - lowestOctave) * bucketsPerOctave + 2
const bucketCountMax = 0xffff

export interface TrafficLatency {
  readonly samples: number
  /** Null without samples. */
  readonly meanMs: number | null
  readonly p99Ms: number | null
}

export interface TrafficSummary {
  /** Round trips of pings and datagram acks. */
  readonly roundTrips: TrafficLatency
  /** Mean difference between one round trip and the next; null until there are two. */
  readonly jitterMs: number | null
  /** Lost share of pings and datagrams, 0–1; null when none ended. */
  readonly lossRatio: number | null
  /** Lost share of datagrams over 15 s, 0–1; null when none ended. */
  readonly packetLossRatio: number | null
  /** Time from a query's dispatch to the first byte of its answer, execution included. */
  readonly firstBytes: TrafficLatency
  /** Bytes of results from the peer. */
  readonly bytesPerSecond: number
  /** Rate while results of at least 64 KiB were on their way; null without any. */
  readonly bandwidthBytesPerSecond: number | null
  /** 0–1; null without a round trip. */
  readonly quality: number | null
}

export interface QueryTraffic {
  /** Time from dispatch to the first byte of the answer. */
  readonly roundTripMs: number
  /** Size of the answer. */
  readonly bytes: number
  /** Time from dispatch to the last byte of the answer. */
  readonly durationMs: number
}

class Tally {
  count = 0
  sumMs = 0
  histogram: Uint16Array | null = null

  add(ms: number): void {
    this.count++
    this.sumMs += ms
    this.histogram ??= new Uint16Array(buckets)
    const bucket = Math.floor((Math.log2(ms) - lowestOctave) * bucketsPerOctave) + 1
    const index = Math.min(buckets - 1, Math.max(0, bucket))
    this.histogram[index] = Math.min(bucketCountMax, (this.histogram[index] as number) + 1)
  }
}

class Slice {
  readonly second: number
  readonly roundTrips = new Tally()
  readonly firstBytes = new Tally()
  jitterSumMs = 0
  jitters = 0
  lost = 0
  datagramsAcked = 0
  datagramsLost = 0
  bytes = 0
  bulkBytes = 0
  bulkMs = 0

  constructor(second: number) {
    this.second = second
  }
}

interface Peer {
  /** The slices with traffic, oldest first. */
  slices: Slice[]
  lastRttMs: number | null
}

export class TrafficMeter {
  readonly #thresholdMs: number
  readonly #peers: RecentMap<string, Peer>

  /** `thresholdMs`: the round trip, and the jitter, at which a path loses half of its quality. */
  constructor({
    thresholdMs,
    peersMax = TRAFFIC_PEERS_MAX,
  }: {
    readonly thresholdMs: number
    readonly peersMax?: number
  }) {
    this.#thresholdMs = thresholdMs
    this.#peers = new RecentMap(peersMax)
  }

  get size(): number {
    return this.#peers.size
  }

  /** Null when there was no traffic for 15 s. */
  summary(nowMs: number, peerId: string): TrafficSummary | null {
    const second = Math.floor(nowMs / sliceMs)
    const recent = (this.#peers.get(peerId)?.slices ?? []).filter(
      (slice) => slice.second > second - lossSlices && slice.second <= second,
    )
    if (recent.length === 0) return null
    const window = recent.filter((slice) => slice.second > second - latencySlices)
    const sum = (slices: readonly Slice[], of: (slice: Slice) => number): number =>
      slices.reduce((total, slice) => total + of(slice), 0)
    const roundTrips = latencyOf(window.map((slice) => slice.roundTrips))
    const jitterMs = ratio(
      sum(window, (slice) => slice.jitterSumMs),
      sum(window, (slice) => slice.jitters),
    )
    const lost = sum(window, (slice) => slice.lost)
    const lossRatio = ratio(lost, lost + roundTrips.samples)
    const packetsLost = sum(recent, (slice) => slice.datagramsLost)
    const packets = packetsLost + sum(recent, (slice) => slice.datagramsAcked)
    const packetLossRatio = ratio(packetsLost, packets)
    const windowMs = nowMs - (second - latencySlices + 1) * sliceMs
    return {
      roundTrips,
      jitterMs,
      lossRatio,
      packetLossRatio,
      firstBytes: latencyOf(window.map((slice) => slice.firstBytes)),
      bytesPerSecond: (sum(window, (slice) => slice.bytes) * 1_000) / windowMs,
      bandwidthBytesPerSecond: ratio(
        sum(window, (slice) => slice.bulkBytes) * 1_000,
        sum(window, (slice) => slice.bulkMs),
      ),
      quality:
        roundTrips.meanMs === null
          ? null
          : pathQuality({
              meanMs: roundTrips.meanMs,
              jitterMs: jitterMs ?? 0,
              lossRatio: Math.max(lossRatio ?? 0, packetLossRatio ?? 0),
              thresholdMs: this.#thresholdMs,
            }),
    }
  }

  /** Records a round trip. Ignores negative and non-finite values. */
  handleRtt(nowMs: number, peerId: string, rttMs: number, source: LatencySource): void {
    if (!isAmount(rttMs)) return
    const { peer, slice } = this.#now(nowMs, peerId)
    slice.roundTrips.add(rttMs)
    if (peer.lastRttMs !== null) {
      slice.jitters++
      slice.jitterSumMs += Math.abs(rttMs - peer.lastRttMs)
    }
    peer.lastRttMs = rttMs
    if (source === 'datagram') slice.datagramsAcked++
  }

  handleLost(nowMs: number, peerId: string, source: LatencySource): void {
    const { slice } = this.#now(nowMs, peerId)
    slice.lost++
    if (source === 'datagram') slice.datagramsLost++
  }

  handleQuery(
    nowMs: number,
    peerId: string,
    { roundTripMs, bytes, durationMs }: QueryTraffic,
  ): void {
    if (!isAmount(roundTripMs) || !isAmount(bytes) || !isAmount(durationMs)) return
    const { slice } = this.#now(nowMs, peerId)
    slice.firstBytes.add(roundTripMs)
    slice.bytes += bytes
    // A result that arrived whole with its first byte took no measurable time.
    if (bytes >= BANDWIDTH_BYTES_MIN && durationMs > roundTripMs) {
      slice.bulkBytes += bytes
      slice.bulkMs += durationMs - roundTripMs
    }
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
  }

  #now(nowMs: number, peerId: string): { readonly peer: Peer; readonly slice: Slice } {
    const peer = this.#peers.get(peerId) ?? { slices: [], lastRttMs: null }
    this.#peers.set(peerId, peer)
    const second = Math.floor(nowMs / sliceMs)
    let slice = peer.slices.at(-1)
    if (slice?.second !== second) {
      slice = new Slice(second)
      peer.slices = [...peer.slices.slice(1 - lossSlices), slice]
    }
    return { peer, slice }
  }
}

/**
 * Returns the quality of a path, 0–1. Extension: near × steady × lossless, where near = 1 / (1 +
 * mean / threshold), steady = 1 / (1 + jitter / threshold) and lossless = (1 − loss)², since a
 * round trip takes two packets. At the threshold a steady, lossless path has 0.5.
 */
export function pathQuality({
  meanMs,
  jitterMs,
  lossRatio,
  thresholdMs,
}: {
  readonly meanMs: number
  readonly jitterMs: number
  readonly lossRatio: number
  readonly thresholdMs: number
}): number {
  return (1 - lossRatio) ** 2 / ((1 + meanMs / thresholdMs) * (1 + jitterMs / thresholdMs))
}

function latencyOf(tallies: readonly Tally[]): TrafficLatency {
  const samples = tallies.reduce((total, { count }) => total + count, 0)
  if (samples === 0) return { samples, meanMs: null, p99Ms: null }
  const meanMs = tallies.reduce((sum, { sumMs }) => sum + sumMs, 0) / samples
  const total = new Float64Array(buckets)
  for (const { histogram } of tallies)
    histogram?.forEach((count, bucket) => {
      total[bucket] = (total[bucket] as number) + count
    })
  const rank = Math.ceil(total.reduce((sum, count) => sum + count, 0) * 0.99)
  let seen = 0
  const bucket = total.findIndex((count) => (seen += count) >= rank)
  // The geometric middle of the bucket.
  return { samples, meanMs, p99Ms: 2 ** (lowestOctave + (bucket - 0.5) / bucketsPerOctave) }
}

function ratio(part: number, whole: number): number | null {
  return whole === 0 ? null : part / whole
}

function isAmount(value: number): boolean {
  return value >= 0 && value < Infinity
}
