/**
 * The server-side state of one query. A small result is sent in a single Response frame. For a
 * large or slow result, the server sends the first frame (the "head"), and the client then attaches
 * a bulk stream for the rest.
 */
import { waitAtMost } from '../../base/time/clock.ts'
import { MeshError, toMeshError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { Conversion } from '../results/conversion.ts'
import { type EngineBatch, takesFormat } from '../results/encoded-result.ts'
import { encodeEnd, encodeFrame, encodeResponse } from '../wire/messages.ts'
import { encodeFailure } from '../wire/failures.ts'
import { FRAME_BYTES_MAX } from '../../base/streams/framing.ts'
import type { End } from '../wire/generated/query.ts'
import type { Alarm } from '../../base/time/alarm.ts'
import type { BulkSender } from './bulk-sender.ts'
import { type CompressingSender, numberOfCodec } from '../compression.ts'
import { HEAD_DELAY_MS, INLINE_BATCHES_MAX, INLINE_BYTES_MAX } from '../limits.ts'
import type { ServerContext } from './context.ts'
import type { QueryResponse } from '../types.ts'
import type { QueryRequest } from '../wire/types.ts'
import { loggedError } from '../logged-error.ts'
import { mayCommit, PendingWrite } from '../write-outcome.ts'

/**
 * The stream that a query arrived on. All its queries share this object, which avoids allocating
 * closures for each query.
 */
export interface QueryHost {
  readonly context: ServerContext
  readonly remote: StreamRemote
  readonly alarm: Alarm
  sendAnswer(frame: Uint8Array): void
  /**
   * Called when a query has ended and its id may be reused. Its handler may still be cleaning up.
   */
  ended(query: ServedQuery): void
}

export interface ServedQueryOptions {
  readonly id: number
  readonly request: QueryRequest
  readonly inlineBytes: number
  /** Size of the request's frame in bytes. */
  readonly frameBytes: number
}

export class ServedQuery {
  readonly id: number
  readonly frameBytes: number
  readonly #request: QueryRequest
  readonly #inlineBytes: number
  readonly #host: QueryHost
  readonly #context: ServerContext
  #deadlineMs: number
  #headDueMs = Infinity
  #response: QueryResponse | null = null
  #controller: AbortController | null = null
  #stopped: MeshError | null = null
  #write: PendingWrite | null = null
  #ended = false
  #parts: EngineBatch[] = []
  #partBytes = 0
  #headSent = false
  #bulk: BulkSender | null = null
  /**
   * A direct TLS stream that will replace the current bulk stream before the next batch is sent.
   */
  #nextBulk: BulkSender | null = null
  #compressing: CompressingSender | null = null
  #conversion: Conversion | null = null
  #onAttached: (() => void) | null = null

  constructor(host: QueryHost, { id, request, inlineBytes, frameBytes }: ServedQueryOptions) {
    this.id = id
    this.frameBytes = frameBytes
    this.#request = request
    this.#inlineBytes = Math.min(inlineBytes, INLINE_BYTES_MAX)
    this.#host = host
    this.#context = host.context
    this.#deadlineMs = host.context.clock.nowMs() + request.timeoutMs
  }

  get nextDueMs(): number {
    return Math.min(this.#deadlineMs, this.#headDueMs)
  }

  start(): void {
    this.#context.queryStarted()
    this.#host.alarm.set(this.#deadlineMs)
    background(this.#run())
  }

  handleDue(nowMs: number): void {
    if (nowMs >= this.#deadlineMs) {
      this.stop(
        new MeshError(
          'ERR_QUERY_TIMEOUT',
          `the deadline passed after ${Math.round(this.#request.timeoutMs)} ms`,
        ),
      )
    } else if (nowMs >= this.#headDueMs && this.#response !== null) {
      try {
        this.#sendHead(this.#response, null)
      } catch (error) {
        this.halt(toMeshError(error))
      }
    }
  }

  /**
   * Marks the query as a write, so that a later cancel or timeout waits to learn whether it
   * committed.
   */
  beginWrite(): void {
    if (this.#stopped !== null) throw this.#stopped
    if (this.#write !== null) return
    this.#write = new PendingWrite(this.#context.clock, (error) => this.halt(error))
    if (this.#request.access === 'unknown' && !mayCommit(this.#request))
      this.#host.sendAnswer(encodeFrame({ writing: this.id }))
  }

  /** Stops the query. For a write, first waits briefly to learn whether it committed. */
  stop(error: MeshError): void {
    if (this.#ended || this.#write?.waitsAfter(error) !== true) return this.halt(error)
    this.#deadlineMs = Infinity
    this.#controller ??= new AbortController()
    this.#controller.abort(error)
  }

  async untilStopped(): Promise<void> {
    await this.#write?.untilEnded()
  }

  /** Ends the query for the client at once, without waiting for the engine to stop. */
  halt(error: MeshError): void {
    if (this.#ended) return
    this.#stopped = error
    this.#fail(error)
    this.#controller?.abort(error)
    this.#bulk?.stop(error)
    this.#onAttached?.()
  }

  /**
   * Attaches a bulk stream for the rest of the result. Returns false if the query does not need it.
   */
  attach(sender: BulkSender): boolean {
    if (this.#ended || !this.#headSent) return false
    if (this.#bulk === null) this.#bulk = sender
    else if (sender.isAlone && !this.#bulk.isAlone && this.#nextBulk === null)
      this.#nextBulk = sender
    else return false
    sender.onStopped = (error) => this.stop(error)
    this.#onAttached?.()
    return true
  }

  /** Runs the handler and sends its result. Never rejects. */
  async #run(): Promise<void> {
    let batches: AsyncIterator<EngineBatch> | null = null
    try {
      const context = new HandlerContext(this.#host, this)
      const response = await this.#context.handler(this.#request, context)
      this.#write?.handleAnswer()
      this.#chooseCompression(response)
      batches = response.batches[Symbol.asyncIterator]()
      const { formats } = this.#request
      // Convert the result if the client does not accept its format. Batches that a different node
      // has compressed are passed on unchanged.
      if (formats && !takesFormat(formats, response.format) && !response.compression)
        this.#conversion = (await import('../results/conversion.ts')).conversionOf(
          response,
          formats,
        )
      // For a BEGIN, send the response's first frame at once. It has no batches, and its result
      // stays open until the transaction ends.
      if (this.#request.transaction?.step === 'begin' && this.#stopped === null)
        this.#sendHead(response, null)
      while (!this.#isStopped()) {
        const next = await batches.next()
        if (this.#isStopped()) break
        if (next.done === true) {
          this.#succeed(response)
          // The result was read to its end, so there is nothing to release.
          batches = null
          break
        }
        const sending = this.#take(response, this.#conversion?.convert(next.value) ?? next.value)
        // Await only if there is something to wait for: most results are small, and a needless
        // await would cost as much as encoding the response.
        if (sending !== null) await sending
      }
    } catch (error) {
      // Send the error first: the client need not wait for the engine to clean up.
      this.#fail(toMeshError(error))
    }
    try {
      if (batches !== null) await batches.return?.()
    } catch (error) {
      this.#context.log?.debug({ error: String(error) }, 'releasing a result failed')
    }
    this.#context.queryEnded()
  }

  #chooseCompression({ compression }: QueryResponse): void {
    const offered = this.#request.compressions ?? 0
    if (offered === 0) return
    const sender = this.#context.compression?.sender(offered, this.#host.remote) ?? null
    // When relaying, batches may already be compressed. Do not compress them with a second codec.
    if ((compression ?? null) === null || compression === sender?.codec) this.#compressing = sender
  }

  /**
   * Sends a result batch, compressed if worthwhile. Returns null if the batch was only buffered, to
   * be sent with the response's first frame.
   */
  #take(response: QueryResponse, batch: EngineBatch): Promise<void> | null {
    return this.#compressing?.isDue(batch) === true
      ? this.#sendCompressed(response, this.#compressing.compress(batch))
      : this.#pass(response, batch)
  }

  async #sendCompressed(response: QueryResponse, compressed: Promise<EngineBatch>): Promise<void> {
    const batch = await compressed
    if (!this.#isStopped()) await this.#pass(response, batch)
  }

  #pass(response: QueryResponse, batch: EngineBatch): Promise<void> | null {
    if (
      this.#headSent ||
      this.#partBytes + batch.bytes.length > this.#inlineBytes ||
      this.#parts.length === INLINE_BATCHES_MAX
    ) {
      this.#sendHead(response, null)
      return this.#sendBulk(batch)
    }
    if (this.#response === null) this.#expectMore(response)
    this.#parts.push(batch)
    this.#partBytes += batch.bytes.length
    return null
  }

  /**
   * Whether the query was stopped. It is a method because TypeScript assumes that a field keeps its
   * value across an await.
   */
  #isStopped(): boolean {
    return this.#stopped !== null
  }

  /**
   * Returns `#ended`. It is a method because TypeScript assumes that a field keeps its value across
   * a call.
   */
  #isEnded(): boolean {
    return this.#ended
  }

  /**
   * Sets a short timer, so that buffered rows are sent soon even if the rest of the result is slow.
   */
  #expectMore(response: QueryResponse): void {
    this.#response = response
    this.#headDueMs = this.#context.clock.nowMs() + HEAD_DELAY_MS
    this.#host.alarm.set(this.#headDueMs)
  }

  async #sendBulk(batch: EngineBatch): Promise<void> {
    if (this.#bulk === null) {
      const { clock, stallMs, counters } = this.#context
      const attached = new Promise((resolve) => (this.#onAttached = () => resolve(true)))
      if ((await waitAtMost(clock, stallMs, attached)) === undefined) {
        counters.stalled++
        throw new MeshError('ERR_QUERY_TIMEOUT', `no bulk stream was attached for ${stallMs} ms`)
      }
      this.#onAttached = null
    }
    if (this.#stopped !== null) throw this.#stopped
    if (this.#nextBulk !== null) {
      this.#bulk?.release()
      this.#bulk = this.#nextBulk
      this.#nextBulk = null
    }
    const startedMs = this.#compressing === null ? 0 : this.#context.clock.nowMs()
    await (this.#bulk as unknown as BulkSender).send(batch)
    this.#compressing?.handleSent(batch.bytes.length, this.#context.clock.nowMs() - startedMs)
  }

  #sendHead(response: QueryResponse, end: End | null): void {
    if (this.#headSent || this.#ended) return
    this.#headDueMs = Infinity
    // Include the route report only for a direct client, not for a peer that forwarded the query.
    const route = this.#request.visited.length === 0 ? response.route : null
    const frame = encodeResponse(
      this.id,
      {
        format: (this.#conversion ?? response).format,
        header: (this.#conversion ?? response).header,
        warnings: response.warnings,
        route,
        compression: this.#compressionOf(response, end),
      },
      this.#parts,
      end,
    )
    if (frame.length > FRAME_BYTES_MAX) {
      throw new MeshError(
        'ERR_QUERY_TOO_LARGE',
        `the description of the result's columns takes ${frame.length} bytes; at most ${FRAME_BYTES_MAX} can be sent`,
        { nextStep: 'Select fewer columns.' },
      )
    }
    this.#parts = []
    this.#headSent = true
    this.#host.sendAnswer(frame)
  }

  /**
   * Returns the compression codec to announce in the response's first frame, or 0 for none. It
   * applies to all batches, so it may be announced before any batch is actually compressed.
   */
  #compressionOf({ compression }: QueryResponse, end: End | null): number {
    if (compression !== undefined && compression !== null) return numberOfCodec(compression)
    if (
      this.#compressing === null ||
      (end !== null && this.#parts.every(({ rawBytes }) => rawBytes === undefined))
    )
      return 0
    return numberOfCodec(this.#compressing.codec)
  }

  #succeed(response: QueryResponse): void {
    if (this.#ended) return
    const trailer = response.trailer() ?? { rows: 0, engineMs: 0, load: null }
    const end = encodeEnd(this.id, trailer, this.#context.inFlight() - 1)
    if (!this.#headSent) this.#sendHead(response, end)
    else if (this.#bulk !== null) this.#bulk.finish(encodeFrame({ end }))
    // All rows went out in the first frame, so send End on the multiplexed stream.
    else this.#host.sendAnswer(encodeFrame({ end }))
    // Sending may have found the stream closed, and so already ended the query.
    if (this.#isEnded()) return
    this.#context.counters.succeeded++
    this.#end()
  }

  #fail(cause: MeshError): void {
    if (this.#ended) return
    const error = this.#write?.explain(cause) ?? cause
    // Mark the query as ended before sending, because sending may find the stream closed and call
    // `stop`.
    this.#end()
    if (error.code === 'ERR_QUERY_CANCELLED') this.#context.counters.cancelled++
    else if (error.code === 'ERR_QUERY_TIMEOUT') this.#context.counters.timedOut++
    else this.#context.counters.failed++
    if (cause.code === 'ERR_INTERNAL')
      this.#context.log?.error(
        { err: loggedError(cause.cause ?? cause, this.#request) },
        'a query failed because of a bug in this program',
      )
    const frame = encodeFailure(this.id, error, error.details.started !== 'no')
    if (this.#bulk !== null) this.#bulk.finish(frame)
    else this.#host.sendAnswer(frame)
  }

  #end(): void {
    this.#ended = true
    this.#write?.handleEnded()
    this.#nextBulk?.release()
    this.#host.ended(this)
  }

  /**
   * The query's abort signal. It is created lazily: an AbortController costs as much as decoding
   * the request.
   */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#stopped !== null) this.#controller.abort(this.#stopped)
    return this.#controller.signal
  }
}

/**
 * The context passed to the query handler. It is a class, not an object literal, because V8 creates
 * a new hidden class each time a literal with a getter is evaluated. That hidden class would keep
 * the whole query in memory until the next full garbage collection.
 */
class HandlerContext {
  readonly remote: StreamRemote
  readonly session: object
  readonly #query: ServedQuery

  constructor(host: QueryHost, query: ServedQuery) {
    this.remote = host.remote
    this.session = host
    this.#query = query
  }

  get signal(): AbortSignal {
    return this.#query.signal
  }

  beginWrite(): void {
    this.#query.beginWrite()
  }
}
