/**
 * Limits of the query protocol. Each side enforces them without trusting the other.
 *
 * SQL and parameters together are bounded by the size that the receiver announces in Hello, which
 * `encodeRequest` checks. A rule for every query belongs in `QueryService.handle`.
 */
import { decodeLimits } from './wire/decoders.ts'

/** Bytes of a result that a Response frame carries before the rest moves to a bulk stream. */
export const INLINE_BYTES_MAX = 64 << 10
/** Batches in a Response frame. A client that gets more aborts the stream. */
export const INLINE_BATCHES_MAX = decodeLimits.limits.response.parts
/** Time after which the head of a slow result is sent without waiting for the end. */
export const HEAD_DELAY_MS = 20
/** Fragment of a batch on a shared connection, large enough for cheap encryption. */
export const FRAGMENT_BYTES = 256 << 10
/** Fragment of a batch on a shared connection while the receiver grants little credit. */
export const FRAGMENT_BYTES_MIN = 16 << 10
/** Requests and responses in one second on libp2p at which a direct connection is opened. */
export const HEAVY_FRAMES = 200
/** Bytes of one result, or of one second's queries, at which a direct connection is opened. */
export const HEAVY_BYTES = 256 << 10
/** Fragment of a batch on a connection of its own: most batches then need no reassembly. */
export const FRAGMENT_ALONE_BYTES = 1 << 20
/**
 * Bytes that a bulk stream with its own connection delivers in one turn of the event loop. Beside
 * results of 64 MB on loopback, the median small query took 1.9 ms without this limit and 0.5 ms
 * with it. Half the limit gave 0.25 ms, and cost a third of the bulk throughput.
 */
export const TURN_BYTES_MAX = 128 << 10
/** Small batches are joined up to this size for one send on a bulk stream. */
export const BULK_SEND_BYTES = 64 << 10
/**
 * Small frames are joined up to this size for one send on a multiplexed stream. Smaller sends let
 * both sides work at the same time; larger ones cost less for each query. With 64 queries of 100
 * bytes in flight, 5 to 6 KiB had the highest throughput: a quarter above a single joined send.
 */
export const SESSION_SEND_BYTES = 6 << 10
/** Maximum size of a batch, as the engine makes it. */
export const BATCH_BYTES_MAX = 64 << 20
/**
 * Maximum fragments of one batch; an honest sender makes at most a quarter of this. The receiver
 * grants credit before it has the whole batch, so only this limit bounds their memory.
 */
export const BATCH_FRAGMENTS_MAX = 1024
/** Minimum credit that a batch or fragment costs, because an empty one takes memory as well. */
export const BATCH_CREDIT_BYTES_MIN = 64
/** Batch bytes on their way to one consumer. */
export const WINDOW_BYTES = 2 << 20
/** Bytes queued for a client that does not read, before the server stops reading its requests. */
export const QUEUED_BYTES_MAX = 4 << 20
/** Bytes of the requests that one stream has at a server at a time. */
export const REQUEST_BYTES_MAX = 64 << 20
/** Time without credit or a writable stream after which the consumer counts as gone. */
export const STALL_MS = 30_000
/** Time from the opening of a stream to its first frame. */
export const HELLO_TIMEOUT_MS = 10_000
/** Queries of one stream at a time. A waiting query takes some kilobytes at the server. */
export const IN_FLIGHT_PER_STREAM_MAX = 16_384
/** Maximum client programs on a node's local socket. The command line has reserved slots. */
export const LOCAL_CLIENTS_MAX = 256
/** Bulk streams from one client to one server. */
export const BULK_STREAMS_MAX = 8
/** Large results that wait for a bulk stream. */
export const BULK_WAITERS_MAX = 1024
/**
 * Query streams of one connection: the multiplexed one, the bulk streams, and some replacements.
 */
export const STREAMS_PER_CONNECTION_MAX = 2 * BULK_STREAMS_MAX + 4

/** Returns the credit that a batch or a fragment costs. Client and server must agree on it. */
export function creditOfBatch(dataBytes: number): number {
  return Math.max(BATCH_CREDIT_BYTES_MIN, dataBytes)
}
