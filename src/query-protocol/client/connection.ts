/**
 * The client side of one multiplexed query stream to a node. It tracks the stream's queries by id,
 * and owns the pool of bulk streams for their large results.
 */
import type { LoadDigest } from '../../mesh/membership/core/types.ts'
import { MeshError, notStarted, toMeshError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { FRAME_BYTES_MAX, FrameReader, FrameWriter } from '../../base/streams/framing.ts'
import type { Failure, Frame, Hello, Response } from '../wire/generated/query.ts'
import {
  decodeFrame,
  decodeTrailer,
  encodeFrame,
  encodeRequest,
  QUERY_WIRE_VERSION,
  SESSION_TOKEN_BYTES,
} from '../wire/messages.ts'
import { decodeFailure } from '../wire/failures.ts'
import { Alarm } from '../../base/time/alarm.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import { BulkPool } from './bulk-pool.ts'
import { HeavyTraffic } from './heavy-traffic.ts'
import type { ClientDeps } from './options.ts'
import type { ClientQuery, QueryConnection } from './query.ts'
import { INLINE_BYTES_MAX, QUEUED_BYTES_MAX, SESSION_SEND_BYTES } from '../limits.ts'
import { QueryTable } from '../server/query-table.ts'
import { closeWithFarSide, openWithin } from '../../base/streams/stream-lifetime.ts'
import { QUERY_PROTOCOL } from '../types.ts'
import type { QueryTrailer } from '../wire/types.ts'

export interface ClientConnectionDeps extends ClientDeps {
  readonly target: string
  /** Opens the multiplexed query stream. Bulk streams are opened with `open` instead. */
  readonly openSession: ClientDeps['open']
  readonly onHeavy: () => void
  readonly onLoad: (load: LoadDigest, inFlight: number) => void
  readonly onClosed: () => void
}

const idMax = 0xffff_ffff
const endedTransactionsMax = 1_024
/**
 * Error codes that are passed to the queries unchanged when the connection closes, because they are
 * more informative than "unreachable".
 */
const passedOnAsIs: ReadonlySet<string> = new Set([
  'ERR_NODE_STOPPED',
  'ERR_PROTOCOL',
  'ERR_CLUSTER_KEY',
  'ERR_NO_NODE',
])

/**
 * Idle timeout for a stream on a connection that was replaced after a key change. It is short,
 * because the stream keeps the connection with the removed key open.
 */
const REPLACED_IDLE_MS = 2_000

export class ClientConnection implements QueryConnection {
  /**
   * Resolves when the stream is ready. Rejects if the server does not answer or breaks the
   * protocol.
   */
  readonly opened: Promise<void>
  readonly #deps: ClientConnectionDeps
  readonly #queries = new QueryTable<ClientQuery>()
  /** Queries that wait for the stream to open. */
  readonly #waiting = new Set<ClientQuery>()
  /** The `begin` requests of open transactions. Each stays in flight until its transaction ends. */
  readonly #begun = new Set<ClientQuery>()
  readonly #transactions = new Set<string>()
  /**
   * Ids of the transactions that recently ended on this stream. Their later steps must still use
   * this stream, because only there can the server say why a transaction was lost.
   */
  readonly #endedTransactions = new RecentMap<string, true>(endedTransactionsMax)
  /**
   * Detects traffic heavy enough for a direct TLS connection; null unless the stream runs on
   * libp2p.
   */
  #traffic: HeavyTraffic | null = null
  readonly #opening = new AbortController()
  readonly #alarm: Alarm
  #stream: ByteStream | null = null
  #writer: FrameWriter | null = null
  #bulk: BulkPool | null = null
  #inFlightMax: number
  #requestBytesMax = FRAME_BYTES_MAX
  #lastId = 0
  /** Number of requests sent so far. `#requestsSeen` is its value at the last idle check. */
  #requests = 0
  #requestsSeen = 0
  #idleTimer: Timer | null = null
  readonly #ended = new AbortController()
  #onHello: ((hello: Hello) => void) | null = null
  #onClosedEarly: ((error: Error) => void) | null = null
  #closed = false

  constructor(deps: ClientConnectionDeps) {
    this.#deps = deps
    this.#inFlightMax = deps.inFlightPerTargetMax
    this.#alarm = new Alarm(deps.clock, (nowMs) => this.#handleDue(nowMs))
    this.opened = this.#open()
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /** Total size of the requests that have no response yet, and so may still be in transit. */
  get unansweredBytes(): number {
    let bytes = 0
    for (const query of this.#queries.values()) if (!query.hasResponse) bytes += query.frameBytes
    return bytes
  }

  get isReady(): boolean {
    return this.#idleTimer !== null && !this.#closed
  }

  /**
   * True if the underlying connection was replaced, so that new queries should use a new stream.
   */
  get isReplaced(): boolean {
    return this.#stream?.replaced?.aborted === true
  }

  /**
   * Whether the transaction began on this stream. The server accepts its steps only on that stream.
   */
  hasBegun(id: string): boolean {
    return this.#transactions.has(id) || this.#endedTransactions.get(id) === true
  }

  get transport(): QueryConnection['transport'] {
    if (this.#stream?.remote.kind !== 'peer') return undefined
    return this.#stream.isAlone ? 'tls' : 'libp2p'
  }

  get inFlight(): number {
    return this.#queries.size + this.#waiting.size
  }

  /** Number of queries in flight, not counting the BEGIN requests of open transactions. */
  get working(): number {
    return this.inFlight - this.#begun.size
  }

  get inFlightMax(): number {
    return this.#inFlightMax
  }

  /** Opens the stream, exchanges Hello, and sends the waiting queries. */
  async #open(): Promise<void> {
    const { clock, target, openTimeoutMs } = this.#deps
    const tooSlow = new MeshError(
      'ERR_PEER_UNREACHABLE',
      `no query stream to ${target} within ${openTimeoutMs} ms`,
    )
    const timer = clock.setTimer(openTimeoutMs, () => {
      this.#opening.abort(tooSlow)
      this.#onClosedEarly?.(tooSlow)
    })
    try {
      const stream = await openWithin(
        (signal) => this.#deps.openSession(target, QUERY_PROTOCOL, signal),
        this.#opening.signal,
      )
      if (this.#isShut()) {
        stream.abort(new Error('the query client was closed'))
        return
      }
      const answered = this.#exchangeHello(stream)
      this.#sendEarlyReads()
      const hello = await answered
      if (hello.wireVersion !== QUERY_WIRE_VERSION || hello.token.length !== SESSION_TOKEN_BYTES) {
        throw notStarted(
          'ERR_PROTOCOL',
          `${target} speaks version ${hello.wireVersion} of the query protocol, this program version ${QUERY_WIRE_VERSION}`,
        )
      }
      if (!this.#isShut()) this.#ready(hello)
    } finally {
      timer.cancel()
    }
  }

  /** Sends the query, now or as soon as the stream is open. */
  start(query: ClientQuery): void {
    query.connection = this
    this.#alarm.set(query.deadlineMs)
    const { transaction } = query.request
    if (transaction?.step === 'begin') this.#transactions.add(transaction.id)
    if (this.isReady) {
      // Use the full timeout without reading the clock, because the query was created just now.
      this.#send(query, query.request.timeoutMs)
      return
    }
    this.#waiting.add(query)
    this.#sendEarlyReads()
  }

  /**
   * Sends waiting reads right after our Hello, without waiting for the peer's, which saves a round
   * trip. Writes wait for the peer's Hello, so that they have certainly not started if the peer
   * turns out to be shutting down.
   */
  #sendEarlyReads(): void {
    if (this.transport !== 'libp2p') return
    for (const query of this.#waiting) {
      if (query.request.access !== 'read') return
      this.#sendWaiting(query)
      if (this.#waiting.has(query)) return
    }
  }

  #sendWaiting(query: ClientQuery): void {
    this.#send(query, Math.max(1, query.deadlineMs - this.#deps.clock.nowMs()))
  }

  cancel(query: ClientQuery): void {
    if (query.id !== 0) this.#writer?.push(encodeFrame({ cancel: { id: query.id } }))
  }

  ended(query: ClientQuery): void {
    if (query.id === 0) this.#waiting.delete(query)
    else this.#queries.delete(query.id)
    this.#begun.delete(query)
    const { transaction } = query.request
    if (transaction?.step !== 'begin') return
    this.#transactions.delete(transaction.id)
    if (this.#deps.openDirect !== undefined) this.#endedTransactions.set(transaction.id, true)
  }

  isSent(query: ClientQuery): boolean {
    return query.id !== 0 && this.#writer?.isSent(query.frameNumber) === true
  }

  #handleDue(nowMs: number): number | null {
    let nextMs = Infinity
    for (const query of [...this.#waiting, ...this.#queries.values()]) {
      if (query.deadlineMs <= nowMs) query.handleDue()
      else nextMs = Math.min(nextMs, query.deadlineMs)
    }
    return nextMs === Infinity ? null : nextMs
  }

  /** Closes the stream and fails its queries with `error`. */
  async close(error: MeshError): Promise<void> {
    if (this.#closed) return
    const stream = this.#stream
    this.#shut(error, passedOnAsIs.has(error.code))
    if (stream === null) return
    if (error.code === 'ERR_NODE_STOPPED') await stream.close()
    else stream.abort(error)
  }

  /**
   * Returns `#closed`. It is a method because TypeScript assumes that a field keeps its value
   * across an await.
   */
  #isShut(): boolean {
    return this.#closed
  }

  #exchangeHello(stream: ByteStream): Promise<Hello> {
    this.#stream = stream
    if (this.transport === 'libp2p') this.#traffic = new HeavyTraffic()
    const writer = new FrameWriter(stream)
    writer.sendBytes = SESSION_SEND_BYTES
    this.#writer = writer
    return new Promise<Hello>((resolve, reject) => {
      this.#onHello = (hello) => {
        // Create the pool at once: a response that needs a bulk stream may follow Hello in the same
        // chunk.
        this.#bulk ??= new BulkPool({
          ...this.#deps,
          token: hello.token,
          onEnd: (end) => this.#reportLoad(decodeTrailer(end), end.inFlight),
        })
        resolve(hello)
      }
      this.#onClosedEarly = reject
      const reader = new FrameReader((bytes) => {
        if (this.#closed) return
        this.#count(bytes.length)
        const frame = decodeFrame(bytes)
        if (frame !== null && stream.meter !== undefined) this.#weigh(frame, bytes.length)
        if (frame === null || !this.#handleFrame(frame))
          throw new Error('a frame does not decode or is not allowed here')
      })
      closeWithFarSide(stream)
      stream.onClose((error) => {
        reject(error ?? new Error('the stream was closed'))
        this.#shut(error ?? new Error('the stream was closed'), false)
      })
      writer.push(
        encodeFrame({
          hello: { wireVersion: QUERY_WIRE_VERSION, token: new Uint8Array(0), inFlightMax: 0 },
        }),
      )
      writer.flush()
      stream.onBytes((chunk) => {
        try {
          if (!this.#closed) reader.push(chunk)
        } catch (error) {
          this.#deps.log?.warn(
            { target: this.#deps.target, error: String(error) },
            'query stream aborted: the server broke the protocol',
          )
          const broken = new MeshError(
            'ERR_PROTOCOL',
            `${this.#deps.target} broke the query protocol`,
            { cause: error },
          )
          reject(broken)
          this.#shut(broken, false)
          stream.abort(broken)
        }
      })
    })
  }

  #ready(hello: Hello): void {
    const { clock, idleMs } = this.#deps
    if (hello.inFlightMax > 0) this.#inFlightMax = Math.min(this.#inFlightMax, hello.inFlightMax)
    this.#requestBytesMax = hello.requestBytesMax ?? FRAME_BYTES_MAX
    // Detect idleness with a periodic check, which is cheaper than resetting a timer for every
    // query.
    const checkIdle = (): void => {
      const isIdle = this.inFlight === 0 && this.#requests === this.#requestsSeen
      this.#requestsSeen = this.#requests
      if (!isIdle) arm()
      else
        this.close(new MeshError('ERR_NODE_STOPPED', 'the stream was idle')).catch(
          (error: unknown) =>
            this.#deps.log?.debug({ error: String(error) }, 'closing an idle query stream failed'),
        )
    }
    const arm = (): void => {
      this.#idleTimer?.cancel()
      this.#idleTimer = clock.setTimer(this.isReplaced ? REPLACED_IDLE_MS : idleMs, checkIdle)
    }
    arm()
    this.#stream?.replaced?.addEventListener('abort', arm, { signal: this.#ended.signal })
    for (const query of this.#waiting) this.#sendWaiting(query)
  }

  #send(query: ClientQuery, timeoutMs: number): void {
    const writer = this.#writer as FrameWriter
    if (this.#queries.size >= this.#inFlightMax || writer.queuedBytes > QUEUED_BYTES_MAX) {
      query.stop(
        new MeshError(
          'ERR_OVERLOADED',
          `${this.#queries.size} queries to this node are under way and ${writer.queuedBytes} bytes wait to be sent, which is the limit`,
        ),
      )
      return
    }
    const id = this.#nextId()
    let frame: Uint8Array
    try {
      frame = encodeRequest(
        id,
        query.request,
        timeoutMs,
        INLINE_BYTES_MAX,
        query.compressions,
        this.#requestBytesMax,
      )
    } catch (error) {
      // If a read is too large to send before the server's Hello, keep it waiting: Hello may raise
      // the size limit.
      if (this.isReady) query.stop(toMeshError(error))
      return
    }
    if (this.#waiting.size > 0) this.#waiting.delete(query)
    query.id = id
    // Register the query before `push`, so that the query is failed if `push` finds the stream
    // closed.
    this.#queries.set(id, query)
    this.#requests++
    this.#stream?.meter?.weigh(query.request.database, 0, frame.length)
    query.frameBytes = frame.length
    query.frameNumber = writer.push(frame)
    // If this is the only query in flight, send it at once instead of waiting to batch it with
    // others.
    if (this.#queries.size === 1) writer.flush()
    this.#count(frame.length)
  }

  #count(frameBytes: number): void {
    if (this.#traffic?.handleFrame(this.#deps.clock.nowMs(), frameBytes) === true)
      this.#deps.onHeavy()
  }

  #nextId(): number {
    do this.#lastId = this.#lastId === idMax ? 1 : this.#lastId + 1
    while (this.#queries.has(this.#lastId))
    return this.#lastId
  }

  #weigh({ response, end, failure }: Frame, bytes: number): void {
    const query = this.#queries.get((response ?? end ?? failure)?.id ?? 0)
    if (query !== undefined) this.#stream?.meter?.weigh(query.request.database, 1, bytes)
  }

  #handleFrame(frame: Frame): boolean {
    if (frame.response !== undefined) return this.#handleResponse(frame.response)
    if (frame.failure !== undefined) this.#handleFailure(frame.failure)
    else if (frame.end !== undefined) {
      const query = this.#queries.get(frame.end.id)
      if (query === undefined) return true
      if (!query.hasResponse) return false
      query.handleEnd(frame.end)
      this.#reportLoad(query.trailer, frame.end.inFlight)
    } else if (frame.hello !== undefined) this.#onHello?.(frame.hello)
    else if (frame.writing !== undefined) this.#queries.get(frame.writing)?.handleWriting()
    return frame.batch === undefined
  }

  #handleFailure(failure: Failure): void {
    if (failure.id !== 0) return this.#queries.get(failure.id)?.fail(decodeFailure(failure))
    // A failure with id 0 means that the server is closing the stream, and has not started any
    // query that is still unanswered. Fail those, including any not yet sent. The next query opens
    // a new stream.
    this.#deps.onClosed()
    for (const query of [...this.#waiting, ...this.#queries.values()])
      if (!query.hasResponse) query.fail(decodeFailure(failure))
  }

  #handleResponse(response: Response): boolean {
    const query = this.#queries.get(response.id)
    // Ignore a response to an unknown query: it was cancelled or timed out in the meantime.
    if (query === undefined) return true
    if (!query.handleResponse(response)) return false
    if (response.end !== undefined) this.#reportLoad(query.trailer, response.end.inFlight)
    // The response to a `begin` has no batches, so it needs no bulk stream.
    if (response.end === undefined) {
      if (query.request.transaction?.step !== 'begin') this.#bulk?.attach(response.id, query)
      else if (this.#queries.has(response.id)) this.#begun.add(query)
    }
    return true
  }

  #reportLoad(trailer: QueryTrailer | null, inFlight: number): void {
    if (trailer !== null && trailer.load !== null) this.#deps.onLoad(trailer.load, inFlight)
  }

  /**
   * Closes the connection and fails its queries. With `asIs`, they get `error` itself. Otherwise
   * they get an error that says whether they may have run.
   */
  #shut(error: Error, asIs: boolean): void {
    if (this.#closed) return
    this.#closed = true
    this.#ended.abort()
    this.#idleTimer?.cancel()
    this.#alarm.cancel()
    this.#opening.abort(error)
    this.#writer?.close()
    this.#bulk?.close()
    this.#deps.onClosed()
    for (const query of [...this.#waiting, ...this.#queries.values()]) {
      if (asIs) query.stop(error as MeshError)
      else
        query.breakOff(`the query stream to ${this.#deps.target} failed (${error.message})`, error)
    }
  }
}
