/** The server side of one multiplexed query stream, which tracks its running queries by id. */
import { MeshError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { ByteStream, StreamRemote } from '../../base/streams/streams.ts'
import type { FrameWriter } from '../../base/streams/framing.ts'
import type { Frame, Request } from '../wire/generated/query.ts'
import { decodeRequest, refusalOfRequest } from '../wire/messages.ts'
import { encodeFailure } from '../wire/failures.ts'
import { Alarm } from '../../base/time/alarm.ts'
import type { BulkSender } from './bulk-sender.ts'
import { QUEUED_BYTES_MAX, REQUEST_BYTES_MAX } from '../limits.ts'
import { QueryTable } from './query-table.ts'
import { type QueryHost, ServedQuery } from './served-query.ts'
import type { ServerContext } from './context.ts'
import type { QueryRequest } from '../wire/types.ts'

export class ServerSession implements QueryHost {
  readonly context: ServerContext
  readonly #stream: ByteStream
  readonly #writer: FrameWriter
  readonly #queries = new QueryTable<ServedQuery>()
  readonly alarm: Alarm
  #requestBytes = 0
  #paused = false
  #stallTimer: Timer | null = null
  readonly #whenClosed = Promise.withResolvers<void>()
  #closing: Promise<void> | null = null
  #closed = false

  constructor(context: ServerContext, stream: ByteStream, writer: FrameWriter) {
    this.context = context
    this.#stream = stream
    this.#writer = writer
    this.alarm = new Alarm(context.clock, (nowMs) => this.#handleDue(nowMs))
  }

  get remote(): StreamRemote {
    return this.#stream.remote
  }

  handleFrame(frame: Frame, frameBytes: number): boolean {
    if (frame.request !== undefined) return this.#handleRequest(frame.request, frameBytes)
    if (frame.cancel !== undefined)
      this.#queries
        .get(frame.cancel.id)
        ?.stop(new MeshError('ERR_QUERY_CANCELLED', 'the caller cancelled the query'))
    // Ignore a second Hello and unknown frames from newer versions. Only Attach is a violation
    // here.
    return frame.attach === undefined
  }

  /** Attaches a bulk stream to the query `id`. Returns false if that query does not need one. */
  attach(id: number, sender: BulkSender): boolean {
    return this.#queries.get(id)?.attach(sender) ?? false
  }

  /** Resolves when both sides have closed the stream, or it broke. */
  get closed(): Promise<void> {
    return this.#whenClosed.promise
  }

  handleClosed(): void {
    this.#closed = true
    this.#whenClosed.resolve()
    this.#stallTimer?.cancel()
    this.alarm.cancel()
    const closed = new MeshError('ERR_QUERY_CANCELLED', 'the stream of the caller closed')
    for (const query of this.#queries.values()) query.halt(closed)
  }

  handleUnblocked(): void {
    this.#stallTimer?.cancel()
    this.#stallTimer = null
    if (this.#paused && this.#writer.queuedBytes < QUEUED_BYTES_MAX) {
      this.#paused = false
      this.#stream.resume()
    }
  }

  /** Stops all queries. Returns one promise per query, which resolves once its outcome is known. */
  stopAll(error: MeshError): Array<Promise<void>> {
    return this.#queries.values().map((query) => {
      query.stop(error)
      return query.untilStopped()
    })
  }

  /** Closes the stream, and reports to the client that its unanswered requests have not started. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close())
  }

  async #close(): Promise<void> {
    if (!this.#closed) this.#writer.push(encodeFailure(0, shutDown(), false))
    await this.#writer.flushed()
    if (!this.#closed) await this.#stream.close()
  }

  /**
   * Sends a frame. If the client is not reading, stops reading its requests, and aborts the stream
   * after `stallMs`.
   */
  send(frame: Uint8Array): void {
    this.#writer.push(frame)
    if (!this.#writer.isBlocked) return
    if (!this.#paused && this.#writer.queuedBytes > QUEUED_BYTES_MAX) {
      this.#paused = true
      this.#stream.pause()
    }
    this.#stallTimer ??= this.context.clock.setTimer(this.context.stallMs, () => {
      this.context.counters.stalled++
      this.#stream.abort(
        new MeshError(
          'ERR_PROTOCOL',
          `nothing was read from the query stream for ${this.context.stallMs} ms`,
        ),
      )
    })
  }

  sendAnswer(frame: Uint8Array): void {
    if (this.#closed) return
    // If other queries are in flight, delay the write briefly, so that several responses share it.
    this.#writer.isPatient = this.#queries.size > 1
    this.send(frame)
    if (!this.#writer.isPatient) this.#writer.flush()
  }

  ended(query: ServedQuery): void {
    this.#queries.delete(query.id)
    this.#requestBytes -= query.frameBytes
  }

  #handleDue(nowMs: number): number | null {
    let nextMs = Infinity
    for (const query of this.#queries.values()) {
      if (query.nextDueMs <= nowMs) query.handleDue(nowMs)
      // This may include a query that has just ended, which is harmless: the alarm only fires early
      // once.
      nextMs = Math.min(nextMs, Math.max(query.nextDueMs, nowMs + 1))
    }
    return nextMs === Infinity ? null : nextMs
  }

  #handleRequest(wire: Request, frameBytes: number): boolean {
    this.context.counters.requests++
    const request = decodeRequest(wire)
    if (this.#queries.has(wire.id)) return false
    if (request === null) return this.#refuse(wire.id, refusalOfRequest(wire))
    const refusal = this.#refusal(request, frameBytes)
    if (refusal !== null) return this.#refuse(wire.id, refusal)
    this.#requestBytes += frameBytes
    const query = new ServedQuery(this, {
      id: wire.id,
      request,
      inlineBytes: wire.credit,
      frameBytes,
    })
    this.#queries.set(wire.id, query)
    query.start()
    return true
  }

  /**
   * Sends an error for one request. Returns true, because the stream stays open for other queries.
   */
  #refuse(id: number, refusal: MeshError): boolean {
    this.context.counters.requestsRefused++
    this.send(encodeFailure(id, refusal, false))
    return true
  }

  #refusal({ transaction }: QueryRequest, frameBytes: number): MeshError | null {
    // During a shutdown, still accept the steps of transactions that are already open.
    const isInside = transaction !== undefined && transaction.step !== 'begin'
    if (this.context.isDraining() && !isInside) return shutDown()
    if (this.#queries.size >= this.context.inFlightPerStreamMax) {
      return new MeshError(
        'ERR_OVERLOADED',
        `${this.#queries.size} queries of this caller are running, which is the limit`,
      )
    }
    if (this.#requestBytes + frameBytes > REQUEST_BYTES_MAX) {
      return new MeshError(
        'ERR_OVERLOADED',
        `the running queries of this caller hold ${this.#requestBytes} bytes of SQL and parameters, which is the limit`,
      )
    }
    return null
  }
}

function shutDown(): MeshError {
  return new MeshError('ERR_DRAINING', 'the node is shutting down and takes no new query')
}
