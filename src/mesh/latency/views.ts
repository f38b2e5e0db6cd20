/** Round trips between members, as operators see them. */
import type { TrafficSummary } from './core/traffic.ts'
import type { PeerStatus } from './core/peer-status.ts'
import type { MemberState } from '../membership/core/types.ts'

/** Hours of latencies that `latency` may request. */
export const LATENCY_HOURS_MIN = 0.1

export const LATENCY_HOURS_MAX = 24

export interface RttView {
  readonly from: string
  readonly fromPeerId: string
  readonly to: string
  readonly toPeerId: string
  /** From pings and datagram acks; null unless this node is one end and has measured the other. */
  readonly measured: {
    readonly smoothedMs: number
    readonly p99Ms: number
    readonly samples: number
  } | null
  /** From both ends' network coordinates; null when one is unknown. */
  readonly estimated: {
    readonly rttMs: number
    /** Error of the less certain coordinate: 0 is certain, 1 a guess. */
    readonly error: number
  } | null
}

export interface LatencyView {
  readonly database: string
  readonly hours: number
  /** Start of the span, or of the first minute on record if that is later. */
  readonly sinceWallMs: number
  /** Latency at which a peer counts as degraded, and a path has half of its quality. */
  readonly thresholdMs: number
  /** Time that one of `points` covers: whole minutes, growing with the span and the nodes. */
  readonly pointMs: number
  /** The other nodes that serve the database. */
  readonly nodes: readonly LatencyNodeView[]
}

export interface LatencyNodeView {
  readonly name: string
  readonly peerId: string
  readonly state: MemberState
  readonly status: PeerStatus
  readonly statusReason: string | null
  readonly role: string
  /** The last round trip, however old. Null if there was none. */
  readonly currentMs: number | null
  readonly currentAtWallMs: number | null
  /** Round trips of pings and datagrams. Null if none was measured in the span. */
  readonly roundTrips: LatencySpanView | null
  /** Round trips over the span, oldest first. At most 240 points. */
  readonly points: readonly LatencyPointView[]
  /** Time to the first byte of the queries that this node sent there. */
  readonly firstBytes: LatencySpanView | null
  /** Traffic of the last 10 s (packet loss: 15 s). Null if there was none. */
  readonly traffic: TrafficSummary | null
  /** Quality from 0 to 1 of that traffic, or of the last 100 outcomes if there was none. */
  readonly quality: number | null
}

export interface LatencySpanView {
  readonly samples: number
  readonly meanMs: number
  readonly minMs: number
  readonly minAtWallMs: number
  readonly maxMs: number
  readonly maxAtWallMs: number
}

/** One point of the latency chart. Times have a resolution of 1 µs. */
export interface LatencyPointView {
  /** Start of the point. */
  readonly atWallMs: number
  readonly samples: number
  readonly meanMs: number
  readonly minMs: number
  readonly maxMs: number
}
