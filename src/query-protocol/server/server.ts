/**
 * The server of the protocol `/reedbase/query/1.0`. The first frame of a stream determines its
 * purpose. Hello opens a session, which multiplexes requests and small results. Attach makes it a
 * bulk stream, which carries the large result of one of a session's queries.
 */
import { randomBytes } from 'node:crypto'
import { systemClock } from '../../base/time/system-clock.ts'
import { MeshError, errorMessage } from '../../base/errors.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import type { Attach, Frame } from '../wire/generated/query.ts'
import { FrameReader, FrameWriter, REQUEST_FRAME_BYTES_MAX } from '../../base/streams/framing.ts'
import {
  decodeFrame,
  encodeFrame,
  QUERY_WIRE_VERSION,
  SESSION_TOKEN_BYTES,
} from '../wire/messages.ts'
import type { Compression } from '../compression.ts'
import {
  HELLO_TIMEOUT_MS,
  IN_FLIGHT_PER_STREAM_MAX,
  SESSION_SEND_BYTES,
  STALL_MS,
} from '../limits.ts'
import { closeWithFarSide } from '../../base/streams/stream-lifetime.ts'
import type { QueryHandler } from '../types.ts'
import { BulkSender } from './bulk-sender.ts'
import type { QueryServerCounters, ServerContext } from './context.ts'
import { ServerSession } from './session.ts'
import { encodeFailure } from '../wire/failures.ts'
import { setWatchdog } from '../../base/process/watchdog.ts'

export interface QueryServerOptions {
  readonly handler: QueryHandler
  /** Maximum concurrent queries of one stream; more get ERR_OVERLOADED. Default 16,384. */
  readonly inFlightPerStreamMax?: number
  /** A query is cancelled when its consumer reads nothing for this long. Default 30,000. */
  readonly stallMs?: number
  /** Timeout for a new stream's first frame, in ms. Default: 10,000. */
  readonly helloTimeoutMs?: number
  /** Maximum client programs on the local socket; more are refused. Default: no limit. */
  readonly localClientsMax?: number
  /** Compresses result batches. If absent, this node sends all results uncompressed. */
  readonly compression?: Compression
  readonly clock?: Clock
  readonly log?: Log
}

interface OpenBulk {
  readonly writer: FrameWriter
  /** Resolves when both sides have closed the stream, or it broke. */
  readonly closed: Promise<void>
}

/** Minimum time that clients get to read their last frames when the node shuts down. */
const LAST_FRAMES_MS = 500
/** Maximum time that the last step of a shutdown waits for clients to close their streams. */
const CLOSE_MS = 2_000

interface StreamHandler {
  /** Handles a received frame. Returns false if the frame violates the protocol. */
  readonly onFrame: (frame: Frame, frameBytes: number) => boolean
  readonly onClosed: () => void
  readonly onUnblocked: () => void
}

/** A handler that ignores all events, for a stream that the server has already closed. */
const closedStream: StreamHandler = {
  onFrame: () => true,
  onClosed: () => undefined,
  onUnblocked: () => undefined,
}

export class QueryServer {
  readonly #context: ServerContext
  readonly #helloTimeoutMs: number
  readonly #localClientsMax: number
  #localClients = 0
  /** The open query sessions, keyed by their token in hexadecimal. */
  readonly #sessions = new Map<string, ServerSession>()
  readonly #bulkStreams = new Map<ByteStream, OpenBulk>()
  #inFlight = 0
  #draining = false
  #closed = false
  #onIdle: (() => void) | null = null

  constructor(options: QueryServerOptions) {
    this.#helloTimeoutMs = options.helloTimeoutMs ?? HELLO_TIMEOUT_MS
    this.#localClientsMax = options.localClientsMax ?? Infinity
    this.#context = {
      handler: options.handler,
      inFlightPerStreamMax: options.inFlightPerStreamMax ?? IN_FLIGHT_PER_STREAM_MAX,
      stallMs: options.stallMs ?? STALL_MS,
      compression: options.compression ?? null,
      clock: options.clock ?? systemClock,
      log: options.log ?? null,
      counters: {
        streamsAccepted: 0,
        streamsMalformed: 0,
        streamsVersionRefused: 0,
        requests: 0,
        requestsRefused: 0,
        succeeded: 0,
        failed: 0,
        cancelled: 0,
        timedOut: 0,
        stalled: 0,
        bulkTransfers: 0,
        bulkRefused: 0,
      },
      isDraining: () => this.#draining,
      inFlight: () => this.#inFlight,
      queryStarted: () => {
        this.#inFlight++
      },
      queryEnded: () => {
        this.#inFlight--
        if (this.#inFlight === 0) this.#onIdle?.()
      },
    }
  }

  /** Number of queries that are still running or sending their result. */
  get inFlight(): number {
    return this.#inFlight
  }

  counters(): Readonly<QueryServerCounters> {
    return { ...this.#context.counters }
  }

  /**
   * Serves a stream until it closes. Never throws, whatever the other side sends. With
   * `hasReservedSlot` the stream does not count against `localClientsMax`.
   */
  accept(stream: ByteStream, hasReservedSlot = stream.remote.kind !== 'local-client'): void {
    const { clock, counters, log } = this.#context
    counters.streamsAccepted++
    let handler: StreamHandler | null = null
    let isBroken = false
    const abort = (why: string): void => {
      if (isBroken) return
      isBroken = true
      counters.streamsMalformed++
      log?.warn({ remote: stream.remote, why }, 'query stream aborted: the peer broke the protocol')
      stream.abort(new MeshError('ERR_PROTOCOL', why))
    }
    const writer = new FrameWriter(stream, () => handler?.onUnblocked())
    const timer = setWatchdog({ clock, limitMs: this.#helloTimeoutMs }, () =>
      abort(`no first frame within ${this.#helloTimeoutMs} ms`),
    )
    const isAllowed = (frame: Frame, frameBytes: number): boolean => {
      if (handler !== null) return handler.onFrame(frame, frameBytes)
      timer.cancel()
      handler = this.#open(stream, writer, frame, hasReservedSlot)
      return handler !== null
    }
    const reader = new FrameReader((bytes) => {
      if (isBroken) return
      const frame = decodeFrame(bytes)
      if (frame === null) abort('a frame does not decode')
      else if (!isAllowed(frame, bytes.length))
        abort('a frame is not allowed here or has a value out of range')
    }, REQUEST_FRAME_BYTES_MAX)
    closeWithFarSide(stream)
    stream.onClose(() => {
      isBroken = true
      timer.cancel()
      writer.close()
      handler?.onClosed()
    })
    stream.onBytes((chunk) => {
      if (isBroken) return
      try {
        reader.push(chunk)
      } catch (error) {
        abort(errorMessage(error))
      }
    })
  }

  /**
   * Begins a shutdown. Refuses new queries with ERR_DRAINING, gives running ones up to `boundMs`,
   * and fails the rest. Then closes the streams, once their last frames are sent.
   */
  async drain(boundMs: number): Promise<void> {
    const { clock } = this.#context
    const endMs = clock.nowMs() + boundMs
    this.#draining = true
    if (this.#inFlight > 0)
      await waitAtMost(clock, boundMs, new Promise<void>((idle) => (this.#onIdle = idle)))
    const sessions = [...this.#sessions.values()]
    const reason = new MeshError(
      'ERR_DRAINING',
      'the node is shutting down and gave the query no more time',
    )
    // Stop the queries before closing their streams. A close tells the client that its unanswered
    // requests never started, which would be false for a running query.
    await Promise.all(sessions.flatMap((session) => session.stopAll(reason)))
    // Limit the wait, so that a client that reads nothing cannot hold up the shutdown.
    await waitAtMost(
      clock,
      Math.max(endMs - clock.nowMs(), LAST_FRAMES_MS),
      this.#closeStreams(sessions),
    )
  }

  /**
   * Closes the streams that clients have opened since `drain`, and waits until those clients have
   * learned that their requests never started. Call it after `drain`, before connections are cut.
   */
  async close(): Promise<void> {
    this.#closed = true
    await waitAtMost(
      this.#context.clock,
      CLOSE_MS,
      Promise.all(
        [...this.#sessions.values()].map(async (session) => {
          await session.close()
          await session.closed
        }),
      ),
    )
  }

  /**
   * Closes the bulk streams, waits until clients have read them, and then closes the sessions. The
   * order matters, because a client aborts its bulk transfers when their session ends.
   */
  async #closeStreams(sessions: readonly ServerSession[]): Promise<void> {
    await Promise.all(
      [...this.#bulkStreams].map(async ([stream, { writer, closed }]) => {
        await writer.flushed()
        await stream.close()
        await closed
      }),
    )
    await Promise.all(sessions.map((session) => session.close()))
  }

  #open(
    stream: ByteStream,
    writer: FrameWriter,
    frame: Frame,
    hasReservedSlot: boolean,
  ): StreamHandler | null {
    if (frame.hello !== undefined)
      return this.#openSession(stream, writer, frame.hello.wireVersion, hasReservedSlot)
    if (frame.attach !== undefined) return this.#openBulk(stream, writer, frame.attach)
    return null
  }

  #openSession(
    stream: ByteStream,
    writer: FrameWriter,
    wireVersion: number,
    hasReservedSlot: boolean,
  ): StreamHandler {
    const { log, counters, inFlightPerStreamMax: inFlightMax } = this.#context
    if (this.#closed) {
      // Abort without sending Hello, from which the client knows that its requests were never read.
      stream.abort(new MeshError('ERR_NODE_STOPPED', 'the node has stopped'))
      return closedStream
    }
    const token = randomBytes(SESSION_TOKEN_BYTES)
    // Send Hello even if the client's version is refused, so that its error can name both versions.
    const requestBytesMax = REQUEST_FRAME_BYTES_MAX
    writer.push(
      encodeFrame({
        hello: {
          wireVersion: QUERY_WIRE_VERSION,
          token,
          inFlightMax,
          requestBytesMax,
          reportsOutcomes: true,
        },
      }),
    )
    writer.flush()
    if (wireVersion !== QUERY_WIRE_VERSION) {
      counters.streamsVersionRefused++
      log?.warn(
        { remote: stream.remote, wireVersion },
        'query stream refused: the peer uses another wire version',
      )
      stream.close().catch((error: unknown) => {
        log?.debug({ error: String(error) }, 'closing a refused query stream failed')
      })
      return closedStream
    }
    if (!hasReservedSlot && this.#localClients >= this.#localClientsMax)
      return refuseSession(this.#context, stream, writer, tooManyClients(this.#localClients))
    if (!hasReservedSlot) this.#localClients++
    writer.sendBytes = SESSION_SEND_BYTES
    const session = new ServerSession(this.#context, stream, writer)
    const key = token.toString('hex')
    this.#sessions.set(key, session)
    return {
      onFrame: (next, frameBytes) => session.handleFrame(next, frameBytes),
      onClosed: () => {
        this.#sessions.delete(key)
        if (!hasReservedSlot) this.#localClients--
        session.handleClosed()
      },
      onUnblocked: () => session.handleUnblocked(),
    }
  }

  #openBulk(stream: ByteStream, writer: FrameWriter, first: Attach): StreamHandler | null {
    let sender: BulkSender | null = null
    const attach = ({ wireVersion, token, id, credit }: Attach): boolean => {
      // A bulk stream carries one query at a time, so an Attach before the previous query's end is
      // a protocol violation.
      if (wireVersion !== QUERY_WIRE_VERSION || sender?.ended === false) return false
      const session = this.#sessions.get(Buffer.from(token).toString('hex'))
      sender = new BulkSender(this.#context, stream, writer, id, credit)
      if (session?.attach(id, sender) === true) this.#context.counters.bulkTransfers++
      else {
        // The query may have ended meanwhile. The client learns of that on the session's own
        // stream.
        this.#context.counters.bulkRefused++
        sender.release()
      }
      return true
    }
    if (!attach(first)) return null
    const closed = Promise.withResolvers<void>()
    this.#bulkStreams.set(stream, { writer, closed: closed.promise })
    return {
      onFrame: ({ attach: next, credit, cancel }) => {
        if (next !== undefined) return attach(next)
        if (credit !== undefined) sender?.handleCredit(credit.id, credit.bytes)
        else if (cancel !== undefined) sender?.handleCancel(cancel.id)
        return true
      },
      onClosed: () => {
        this.#bulkStreams.delete(stream)
        closed.resolve()
        sender?.handleClosed()
      },
      onUnblocked: () => sender?.handleUnblocked(),
    }
  }
}

function tooManyClients(clients: number): MeshError {
  return new MeshError(
    'ERR_OVERLOADED',
    `${clients} programs are connected to the local socket of this node, which is the limit`,
    {
      nextStep:
        'Close clients that are not used, or share one in each program: a client carries many queries at once.',
      details: { started: 'no', reason: 'clients' },
    },
  )
}

/**
 * A session refused for too many clients is closed after this time, so that the client can
 * reconnect and may find a free slot.
 */
const REFUSED_SESSION_MS = 1_000

/**
 * Handles a client that exceeds the connection limit, by answering each of its requests with the
 * error `reason`. Simply closing the connection would make the node look dead.
 */
function refuseSession(
  { clock, counters, log }: ServerContext,
  stream: ByteStream,
  writer: FrameWriter,
  reason: MeshError,
): StreamHandler {
  const timer = clock.setTimer(REFUSED_SESSION_MS, () => {
    stream.close().catch((error: unknown) => {
      log?.debug({ error: String(error) }, 'closing a refused session failed')
    })
  })
  return {
    onFrame: ({ request }) => {
      if (request !== undefined) {
        counters.requestsRefused++
        writer.push(encodeFailure(request.id, reason, false))
        writer.flush()
      }
      return true
    },
    onClosed: () => {
      timer.cancel()
    },
    onUnblocked: () => undefined,
  }
}
