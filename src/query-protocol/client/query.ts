/** The client-side state of one query, from sending its request to receiving its last batch. */
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { EngineBatch } from '../results/encoded-result.ts'
import type { Batch, End, Response } from '../wire/generated/query.ts'
import { decodeFormat, decodeTrailer } from '../wire/messages.ts'
import { decodeRoute } from '../wire/routes.ts'
import { codecOfNumber, type Codec, type ResultReceiver } from '../compression.ts'
import { BATCH_BYTES_MAX, BATCH_FRAGMENTS_MAX, creditOfBatch } from '../limits.ts'
import type { QueryResponse } from '../types.ts'
import type { QueryRequest, QueryTrailer } from '../wire/types.ts'
import { guarded } from '../../base/background.ts'
import { decodeWarnings } from '../wire/warnings.ts'
import {
  amongRows,
  isUnanswered,
  mayCommit,
  PendingWrite,
  unknownOutcome,
} from '../write-outcome.ts'

/** The methods that a query calls on the stream that carries it. */
export interface QueryChannel {
  /** Asks the server to cancel the query. */
  cancel(query: ClientQuery): void
  /**
   * Tells the stream that the query has ended on the client side, so that it can forget the query.
   */
  ended(query: ClientQuery): void
}

export interface QueryConnection extends QueryChannel {
  readonly transport: QueryResponse['transport']
  /** Whether the request was handed to the transport. If not, the server cannot have seen it. */
  isSent(query: ClientQuery): boolean
}

export interface QueryBulkStream extends QueryChannel {
  /**
   * Reports that the consumer has read `bytes` of the result, so that more credit can be granted.
   */
  consumed(query: ClientQuery, bytes: number): void
}

interface ReceivedBatch {
  readonly batch: EngineBatch
  readonly creditBytes: number
  next: ReceivedBatch | null
}

export class ClientQuery {
  readonly request: QueryRequest
  readonly response: Promise<QueryResponse>
  /** The query's id on its connection; 0 until the request is sent. */
  id = 0
  /** Sequence number of the request's frame, used to check whether the request has been sent. */
  frameNumber = 0
  frameBytes = 0
  connection: QueryConnection | null = null
  /** The bulk stream that carries the rest of a large result; null if none is attached. */
  bulk: QueryBulkStream | null = null
  readonly deadlineMs: number
  /** Bit mask of the compression codecs that the client accepts for result batches. */
  readonly compressions: number
  readonly #clock: Clock
  /** Set while a cancelled or timed-out write waits for the server to say whether it committed. */
  #write: PendingWrite | null = null
  readonly #receiver: ResultReceiver | null
  #codec: Codec | null = null
  readonly #signal: AbortSignal | null
  readonly #onAbort: (() => void) | null = null
  #resolve!: (response: QueryResponse) => void
  #reject!: (error: MeshError) => void
  #isFoundToWrite = false
  #responded = false
  #ended = false
  #error: MeshError | null = null
  #trailer: QueryTrailer | null = null
  #exhausted = false
  /**
   * Head of the list of received batches that the consumer has not read yet. It is a linked list
   * because `Array.shift` calls into C++, and most results have only one batch.
   */
  #first: ReceivedBatch | null = null
  #last: ReceivedBatch | null = null
  #waiter: {
    resolve: (result: IteratorResult<EngineBatch, undefined>) => void
    reject: (error: MeshError) => void
  } | null = null
  #rowsDelivered = 0
  #fragments: Uint8Array[] = []
  #fragmentBytes = 0
  /** Flow-control credit for received fragments that has not yet been returned to the server. */
  #owedBytes = 0

  constructor(
    clock: Clock,
    request: QueryRequest,
    signal: AbortSignal | null,
    receiver: ResultReceiver | null = null,
  ) {
    this.deadlineMs = clock.nowMs() + request.timeoutMs
    this.request = request
    this.#clock = clock
    this.#receiver = receiver
    this.compressions = receiver?.compressions ?? request.compressions ?? 0
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    this.#signal = signal
    if (signal !== null) {
      this.#onAbort = guarded(() => {
        const cancelled = new MeshError('ERR_QUERY_CANCELLED', 'the caller cancelled the query')
        // If the abort was caused by the server's failure, do not wait for the outcome of a write:
        // report it as unknown at once.
        const isLost = signal.reason instanceof MeshError && isUnanswered(signal.reason)
        if (isLost && this.#mayCommit) this.stop(unknownOutcome(signal.reason))
        else this.#interrupt(cancelled)
      })
      signal.addEventListener('abort', this.#onAbort)
    }
  }

  /** Whether the query has ended, so that no more frames can come. */
  get ended(): boolean {
    return this.#ended
  }

  get hasResponse(): boolean {
    return this.#responded
  }

  /**
   * The summary that follows the last batch (rows, time, load); null until the result has ended.
   */
  get trailer(): QueryTrailer | null {
    return this.#trailer
  }

  get #mayCommit(): boolean {
    return this.#isFoundToWrite || mayCommit(this.request)
  }

  /** Handles the server's notice that the statement writes, although its text looks like a read. */
  handleWriting(): void {
    this.#isFoundToWrite = true
    this.request.onWrite?.()
  }

  handleDue(): void {
    this.#interrupt(
      new MeshError(
        'ERR_QUERY_TIMEOUT',
        `no complete answer within ${Math.round(this.request.timeoutMs)} ms`,
      ),
    )
  }

  /**
   * Cancels the query. A write that was already sent waits for the server to say whether it
   * committed.
   */
  #interrupt(reason: MeshError): void {
    if (this.#ended || this.#write !== null) return
    if (this.id === 0 || this.#responded || !this.#mayCommit) return this.stop(reason)
    this.#write = new PendingWrite(this.#clock, (error) => this.fail(error))
    this.#write.waitsAfter(reason)
    this.connection?.cancel(this)
  }

  /** Handles the first frame of the response. Returns false if the frame violates the protocol. */
  handleResponse(wire: Response): boolean {
    const format = decodeFormat(wire.format)
    const route = wire.route === undefined ? null : decodeRoute(wire.route)
    const codec = codecOfNumber(wire.compression ?? 0, this.compressions)
    if (
      this.#responded ||
      format === null ||
      codec === undefined ||
      (wire.route !== undefined && route === null)
    )
      return false
    this.#codec = codec
    for (const part of wire.parts) {
      const batch = this.#batch(part.rows, part.data, part.rawBytes)
      if (batch === null) return false
      this.#enqueue({ batch, creditBytes: 0, next: null })
    }
    this.#responded = true
    if (wire.end !== undefined) this.handleEnd(wire.end)
    const iterator = new BatchIterator(this)
    // Skip the decompressing receiver if the result is complete in this frame and uncompressed.
    const isReceived = this.#receiver !== null && (wire.end === undefined || codec !== null)
    this.#resolve({
      format,
      header: wire.header,
      warnings: wire.warnings === undefined ? undefined : decodeWarnings(wire.warnings),
      route,
      transport: this.request.explain ? this.connection?.transport : undefined,
      batches: isReceived ? this.#receiver.receive(iterator, codec) : iterator,
      compression: isReceived ? null : codec,
      position: () => this.#trailer?.position ?? null,
      trailer: () => (this.#exhausted ? this.#trailer : null),
    })
    return true
  }

  handleBatch(wire: Batch): boolean {
    this.#fragmentBytes += wire.data.length
    if (!this.#responded || this.#fragmentBytes > BATCH_BYTES_MAX) return false
    this.#owedBytes += creditOfBatch(wire.data.length)
    if (wire.more) {
      if (wire.data.length === 0 || this.#fragments.push(wire.data) >= BATCH_FRAGMENTS_MAX)
        return false
      this.#grantFragments()
      return true
    }
    let bytes = wire.data
    if (this.#fragments.length > 0) {
      bytes = Buffer.allocUnsafeSlow(this.#fragmentBytes)
      let at = 0
      for (const fragment of [...this.#fragments, wire.data]) {
        bytes.set(fragment, at)
        at += fragment.length
      }
      this.#fragments = []
    }
    this.#fragmentBytes = 0
    const batch = this.#batch(wire.rows, bytes, wire.rawBytes)
    if (batch === null) return false
    const entry: ReceivedBatch = { batch, creditBytes: this.#owedBytes, next: null }
    this.#owedBytes = 0
    if (this.#waiter === null) this.#enqueue(entry)
    else {
      const waiter = this.#waiter
      this.#waiter = null
      waiter.resolve({ done: false, value: this.#deliver(entry) })
    }
    return true
  }

  /**
   * Grants credit for the fragments of an incomplete batch, once all earlier batches have been
   * read. Otherwise a batch larger than the window could never arrive. The size limit for batches
   * still bounds the memory.
   */
  #grantFragments(): void {
    if (this.#owedBytes === 0 || this.#first !== null) return
    this.bulk?.consumed(this, this.#owedBytes)
    this.#owedBytes = 0
  }

  /**
   * Builds a batch from received bytes. Returns null if it is compressed, but no codec was agreed.
   */
  #batch(rows: number, bytes: Uint8Array, rawBytes: number | undefined): EngineBatch | null {
    if (rawBytes === undefined) return { rows, bytes }
    return this.#codec === null ? null : { rows, bytes, rawBytes }
  }

  handleEnd(wire: End): void {
    this.#trailer = decodeTrailer(wire)
    this.#end()
    if (this.#waiter !== null) {
      this.#exhausted = true
      this.#waiter.resolve({ done: true, value: undefined })
      this.#waiter = null
    }
  }

  /** Fails the query on the client side, and drops the batches that have not been read. */
  fail(cause: MeshError): void {
    if (this.#ended) return
    const isCutOff = this.#responded && this.#mayCommit
    const error = isCutOff ? amongRows(cause) : (this.#write?.explain(cause) ?? cause)
    this.#error = error
    this.#first = this.#last = null
    this.#fragments = []
    this.#end()
    this.#reject(error)
    this.#waiter?.reject(error)
    this.#waiter = null
  }

  /** Fails the query because its stream broke. */
  breakOff(why: string, cause: unknown): void {
    if (!this.#responded) {
      const started = this.#isSent() ? 'unknown' : 'no'
      this.fail(new MeshError('ERR_PEER_UNREACHABLE', why, { details: { started }, cause }))
    } else {
      this.fail(
        new MeshError('ERR_QUERY_BROKEN', `${why}, after ${this.#rowsDelivered} rows`, {
          details: { rowsDelivered: this.#rowsDelivered },
          cause,
        }),
      )
    }
  }

  /** Fails the query on the client side, and tells the server to cancel it. */
  stop(error: MeshError): void {
    if (this.#ended) return
    const withFacts =
      this.#responded || this.#isSent()
        ? error
        : new MeshError(error.code, error.message, { details: { ...error.details, started: 'no' } })
    const channel = this.bulk ?? this.connection
    this.fail(withFacts)
    channel?.cancel(this)
    // In a transaction, also send the cancel on the multiplexed stream, so that it reaches the
    // server before the transaction's next statement does.
    if (channel !== this.connection && this.request.transaction !== undefined)
      this.connection?.cancel(this)
  }

  next(): Promise<IteratorResult<EngineBatch, undefined>> {
    const entry = this.#first
    if (entry !== null) {
      this.#first = entry.next
      if (entry.next === null) this.#last = null
      return Promise.resolve({ done: false, value: this.#deliver(entry) })
    }
    if (this.#error !== null) return Promise.reject(this.#error)
    if (this.#ended) {
      this.#exhausted = true
      return Promise.resolve({ done: true, value: undefined })
    }
    if (this.#waiter !== null)
      return Promise.reject(
        new MeshError('ERR_INTERNAL', 'the next batch was asked for before the last one came'),
      )
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject }
    })
  }

  #enqueue(entry: ReceivedBatch): void {
    if (this.#last === null) this.#first = entry
    else this.#last.next = entry
    this.#last = entry
  }

  #deliver(entry: ReceivedBatch): EngineBatch {
    this.#rowsDelivered += entry.batch.rows
    if (entry.creditBytes > 0) this.bulk?.consumed(this, entry.creditBytes)
    this.#grantFragments()
    return entry.batch
  }

  #end(): void {
    this.#ended = true
    this.#write?.handleEnded()
    if (this.#onAbort !== null) this.#signal?.removeEventListener('abort', this.#onAbort)
    this.connection?.ended(this)
    this.bulk?.ended(this)
  }

  #isSent(): boolean {
    return this.connection?.isSent(this) === true
  }
}

class BatchIterator implements AsyncIterableIterator<EngineBatch, undefined> {
  readonly #query: ClientQuery

  constructor(query: ClientQuery) {
    this.#query = query
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<EngineBatch, undefined>> {
    return this.#query.next()
  }

  return(): Promise<IteratorResult<EngineBatch, undefined>> {
    this.#query.stop(new MeshError('ERR_QUERY_CANCELLED', 'the reader of the result stopped'))
    return Promise.resolve({ done: true, value: undefined })
  }
}
