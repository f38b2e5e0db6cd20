import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import type { End } from '../wire/generated/query.ts'
import {
  BULK_STREAMS_MAX,
  BULK_WAITERS_MAX,
  HELLO_TIMEOUT_MS,
  IN_FLIGHT_PER_STREAM_MAX,
  WINDOW_BYTES,
} from '../limits.ts'

export interface ClientLimits {
  /**
   * Maximum concurrent queries to one node; more get ERR_OVERLOADED. That node may set a lower
   * limit.
   */
  readonly inFlightPerTargetMax: number
  /** Maximum time to open a stream and receive Hello. */
  readonly openTimeoutMs: number
  /**
   * Interval of the idle check, which closes a connection that had no query since the last check.
   */
  readonly idleMs: number
  /** Maximum number of large results received from one node at a time. Further ones wait. */
  readonly bulkStreamsMax: number
  readonly bulkWaitersMax: number
  /**
   * Flow-control window: the maximum unread bytes of one result. A larger window is faster over
   * long distances, but uses more memory.
   */
  readonly windowBytes: number
}

export const CLIENT_LIMITS: ClientLimits = {
  inFlightPerTargetMax: IN_FLIGHT_PER_STREAM_MAX,
  openTimeoutMs: HELLO_TIMEOUT_MS,
  idleMs: 300_000,
  bulkStreamsMax: BULK_STREAMS_MAX,
  bulkWaitersMax: BULK_WAITERS_MAX,
  windowBytes: WINDOW_BYTES,
}

/** The limits and dependencies that a client's connections and bulk streams share. */
export interface ClientDeps extends ClientLimits {
  readonly open: (target: string, protocol: string, signal: AbortSignal) => Promise<ByteStream>
  /** Opens a direct TLS stream, in the background, for heavy traffic or a large result. */
  readonly openDirect?: ClientDeps['open'] | undefined
  /**
   * Returns the shortest known round trip to a node, from which the flow-control window on libp2p
   * is sized. If absent, the window is fixed.
   */
  readonly roundTripMs?: (target: string) => number | null
  readonly clock: Clock
  readonly log: Log | null
}

/** The dependencies that the bulk streams of one connection share. */
export interface BulkDeps extends ClientDeps {
  readonly target: string
  /**
   * The token from the server's Hello, which ties a bulk stream to its multiplexed query stream.
   */
  readonly token: Uint8Array
  readonly onEnd: (end: End) => void
}
