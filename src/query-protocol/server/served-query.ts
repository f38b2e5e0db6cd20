/**
 * One query at the server. A small result leaves as one Response frame. For a larger or slower one
 * the server sends the head, and the client attaches a bulk stream for the rest.
 */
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

/** The stream of a query. Shared by all queries of the stream, to save closures for each query. */
export interface QueryHost {
  readonly context: ServerContext
  readonly remote: StreamRemote
  readonly alarm: Alarm
  sendAnswer(frame: Uint8Array): void
  /** The id is free again. The handler may still be cleaning up. */
  ended(query: ServedQuery): void
}

export interface ServedQueryOptions {
  readonly id: number
  readonly request: QueryRequest
  readonly inlineBytes: number
  /** Size of the request. */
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
  /** The direct stream that replaces `#bulk` before the next batch. */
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

  /** See `QueryContext.beginWrite`. */
  beginWrite(): void {
    if (this.#stopped !== null) throw this.#stopped
    if (this.#write !== null) return
    this.#write = new PendingWrite(this.#context.clock, (error) => this.halt(error))
    if (this.#request.access === 'unknown' && !mayCommit(this.#request))
      this.#host.sendAnswer(encodeFrame({ writing: this.id }))
  }

  /** Stops the query. A write goes on until its outcome is known, or for a short time. */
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

  /** Attaches a bulk stream. Returns false if the query needs none. */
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
      // Batches that another node has compressed pass unread.
      if (formats && !takesFormat(formats, response.format) && !response.compression)
        this.#conversion = (await import('../results/conversion.ts')).conversionOf(
          response,
          formats,
        )
      // The head is the whole response to a `begin`, which has no batches and ends with the
      // transaction.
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
        // Most results are small, and a needless await would take as long as encoding the response.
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
    // A relay may pass on batches that another node has compressed with another codec.
    if ((compression ?? null) === null || compression === sender?.codec) this.#compressing = sender
  }

  /** Returns null if the batch waits to be sent together with the head. */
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

  /** A method, because the type checker assumes that a field keeps its value across an await. */
  #isStopped(): boolean {
    return this.#stopped !== null
  }

  /** A method, because the type checker assumes that a field keeps its value across a call. */
  #isEnded(): boolean {
    return this.#ended
  }

  /** Sends the head soon, even if the rest of the result is slow. */
  #expectMore(response: QueryResponse): void {
    this.#response = response
    this.#headDueMs = this.#context.clock.nowMs() + HEAD_DELAY_MS
    this.#host.alarm.set(this.#headDueMs)
  }

  async #sendBulk(batch: EngineBatch): Promise<void> {
    if (this.#bulk === null) {
      await new Promise<void>((resolve, reject) => {
        const timer = this.#context.clock.setTimer(this.#context.stallMs, () => {
          this.#context.counters.stalled++
          reject(
            new MeshError(
              'ERR_QUERY_TIMEOUT',
              `no bulk stream was attached for ${this.#context.stallMs} ms`,
            ),
          )
        })
        this.#onAttached = () => {
          timer.cancel()
          resolve()
        }
      })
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
    // Only the entry node reports the route, to its client.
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

  /** The head names the codec for all batches, before it is known whether one gets compressed. */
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
    // All rows went with the head: a late end needs no bulk stream.
    else this.#host.sendAnswer(encodeFrame({ end }))
    // Sending may find the stream closed, which ends the query.
    if (this.#isEnded()) return
    this.#context.counters.succeeded++
    this.#end()
  }

  #fail(cause: MeshError): void {
    if (this.#ended) return
    const error = this.#write?.explain(cause) ?? cause
    // End the query first: sending may find the stream closed and call `stop`.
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

  /** Created on first use: an AbortController costs as much as decoding the request. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#stopped !== null) this.#controller.abort(this.#stopped)
    return this.#controller.signal
  }
}

/**
 * The context for the handler. It is a class because V8 makes a hidden class for every evaluation
 * of an object literal with a getter. Those live in the old generation and keep the getter's
 * closure, and with it the whole query, in memory until the next full collection.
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
