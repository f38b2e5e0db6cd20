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
  /** Maximum concurrent queries to one target; more get ERR_OVERLOADED. The target may lower it. */
  readonly inFlightPerTargetMax: number
  /** Maximum time to open a stream and receive Hello. */
  readonly openTimeoutMs: number
  /** Interval of the checks that close a connection without new queries. */
  readonly idleMs: number
  /** Maximum concurrent large results from one target; more have to wait. */
  readonly bulkStreamsMax: number
  readonly bulkWaitersMax: number
  /** Unread bytes of one result. More is faster over long distances, and costs memory. */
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
  /** Opens a stream for heavy traffic or a large result. No query waits for it. */
  readonly openDirect?: ClientDeps['open'] | undefined
  /** Shortest known round trip to a target. Without it, results on libp2p are not paced. */
  readonly roundTripMs?: (target: string) => number | null
  readonly clock: Clock
  readonly log: Log | null
}

/** The dependencies that the bulk streams of one connection share. */
export interface BulkDeps extends ClientDeps {
  readonly target: string
  /** Token of the session, from Hello. */
  readonly token: Uint8Array
  readonly onEnd: (end: End) => void
}
