/**
 * The client side of a bulk stream. It receives the result batches of one query at a time, and
 * grants the server flow-control credit as they are consumed.
 */
import { buffersMade } from '../../base/process/buffer-collection.ts'
import { MeshError, toError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { FRAME_BYTES_MAX, FrameReader, FrameWriter } from '../../base/streams/framing.ts'
import type { Frame } from '../wire/generated/query.ts'
import { decodeFrame, encodeFrame, QUERY_WIRE_VERSION } from '../wire/messages.ts'
import { decodeFailure } from '../wire/failures.ts'
import type { BulkDeps } from './options.ts'
import type { ClientQuery, QueryBulkStream } from './query.ts'
import { PacedWindow } from './paced-window.ts'
import { HEAVY_BYTES, TURN_BYTES_MAX, creditOfBatch } from '../limits.ts'
import { closeWithFarSide } from '../../base/streams/stream-lifetime.ts'
import { TurnBound } from '../../base/streams/turn-bound.ts'
import { background, guarded } from '../../base/background.ts'

/** Timeout for the server's last frame of a cancelled query. After it, the stream is aborted. */
const drainTimeoutMs = 5000
/** The round-trip time to assume until the real one has been measured. */
const unknownRoundTripMs = 100

export interface BulkReceiverDeps extends BulkDeps {
  /** Called when the bulk stream is free for the next query. */
  readonly onFree: () => void
  /**
   * Called when a result on a libp2p stream turns out to be very large. Resolves after trying to
   * replace the stream with a direct TLS one.
   */
  readonly onLarge: () => Promise<void>
  readonly onClosed: () => void
}

export class BulkReceiver implements QueryBulkStream {
  readonly #stream: ByteStream
  readonly #deps: BulkReceiverDeps
  readonly #writer: FrameWriter
  /**
   * Limits the bytes read in one turn of the event loop. Null on a shared libp2p connection, where
   * pausing one stream does not stop the decryption of its data.
   */
  readonly #turn: TurnBound | null
  #id = 0
  #query: ClientQuery | null = null
  /** Bytes of granted flow-control credit whose data the consumer has not read yet. */
  #unreadBytes = 0
  #paced: PacedWindow | null = null
  /** Bytes of the current result that may still arrive before a direct TLS stream is requested. */
  #smallBytes = 0
  #isReplacing = false
  /** The direct TLS stream that takes over the current result from this stream. */
  #successor: BulkReceiver | null = null
  /** Bytes that the server may still send: all credit granted so far, minus the bytes received. */
  #grantedBytes = 0
  #drainTimer: Timer | null = null
  #closed = false

  constructor(stream: ByteStream, deps: BulkReceiverDeps) {
    this.#stream = stream
    this.#deps = deps
    this.#writer = new FrameWriter(stream)
    this.#turn = stream.isAlone ? new TurnBound(stream, TURN_BYTES_MAX) : null
    const reader = new FrameReader((bytes) => {
      if (this.#closed) return
      const frame = decodeFrame(bytes)
      if (frame === null || !this.#handleFrame(frame))
        throw new Error('a frame does not decode or is not allowed here')
    })
    closeWithFarSide(stream)
    stream.onClose((error) => this.#handleClosed(error))
    stream.onBytes((chunk) => {
      this.#turn?.handleBytes(chunk.length)
      this.#paced?.handleBytes(deps.clock.nowMs(), chunk.length)
      // Report twice the chunk's size as allocated memory, because the frame reader copies it.
      buffersMade(2 * chunk.length)
      try {
        if (!this.#closed) reader.push(chunk)
      } catch (error) {
        this.abort(
          new MeshError('ERR_PROTOCOL', 'the server broke the query protocol', { cause: error }),
        )
      }
    })
  }

  get isAlone(): boolean {
    return this.#stream.isAlone
  }

  attach(id: number, query: ClientQuery): void {
    query.bulk = this
    this.#sendAttach(id, query)
  }

  /**
   * Replaces this stream with `next`. A result in progress continues on `next`, which stays paused
   * until this stream has delivered its last frame, so that the batches stay in order.
   */
  handOver(next: BulkReceiver): void {
    if (this.#query === null) {
      // The server closes a stream that sends no first frame. So send a dummy Attach with id 0,
      // which the server refuses while keeping the stream open.
      next.#sendAttach(0, null)
      next.#deps.onFree()
      this.#retire()
      return
    }
    this.#successor = next
    next.#stream.pause()
    next.#sendAttach(this.#id, this.#query)
  }

  #retire(): void {
    this.#handleClosed(null)
    this.#stream.close().catch((error: unknown) => this.#stream.abort(toError(error)))
  }

  /**
   * Continues receiving a query's result on this stream, after the replaced stream has finished.
   */
  #takeOver(query: ClientQuery): void {
    query.bulk = this
    queueMicrotask(
      guarded(() => {
        if (query.ended) {
          // Cancel again on this stream, in case the Cancel on the replaced stream arrived too
          // late.
          this.cancel(query)
          this.ended(query)
        }
        this.#stream.resume()
      }),
    )
  }

  get #windowBytes(): number {
    return Math.min(this.#deps.windowBytes, this.#paced?.bytes ?? Infinity)
  }

  #sendAttach(id: number, query: ClientQuery | null): void {
    const { clock, roundTripMs, target } = this.#deps
    this.#id = id
    this.#query = query
    if (!this.isAlone && roundTripMs !== undefined)
      this.#paced = new PacedWindow(clock.nowMs(), roundTripMs(target) ?? unknownRoundTripMs)
    this.#smallBytes = this.isAlone ? Infinity : HEAVY_BYTES
    this.#grantedBytes = this.#unreadBytes = this.#windowBytes
    if (query !== null) this.#stream.meter?.assign('queries', query.request.database)
    this.#writer.push(
      encodeFrame({
        attach: {
          wireVersion: QUERY_WIRE_VERSION,
          token: this.#deps.token as Uint8Array<ArrayBuffer>,
          id,
          credit: this.#grantedBytes,
        },
      }),
    )
  }

  cancel(query: ClientQuery): void {
    if (this.#query === query) this.#writer.push(encodeFrame({ cancel: { id: this.#id } }))
  }

  /**
   * Records that the consumer has read `bytes`, and grants the server new credit. Credit is sent in
   * steps of at least a quarter of the window, which needs few frames and still keeps the server
   * busy.
   */
  consumed(query: ClientQuery, bytes: number): void {
    if (this.#query !== query) return
    this.#unreadBytes -= bytes
    const creditBytes = this.#windowBytes - this.#unreadBytes
    if (creditBytes < this.#windowBytes / 4) return
    this.#writer.push(encodeFrame({ credit: { id: this.#id, bytes: creditBytes } }))
    this.#grantedBytes += creditBytes
    this.#unreadBytes += creditBytes
  }

  /**
   * Called when a query ends at the client. Aborts the stream if the server's last frame for that
   * query does not follow in time.
   */
  ended(query: ClientQuery): void {
    if (this.#closed || this.#query !== query) return
    this.#drainTimer ??= this.#deps.clock.setTimer(drainTimeoutMs, () => {
      this.abort(new Error(`a cancelled query sent no last frame within ${drainTimeoutMs} ms`))
    })
  }

  abort(error: Error): void {
    this.#stream.abort(error)
    this.#handleClosed(error)
  }

  #handleFrame(frame: Frame): boolean {
    const query = this.#query
    if (frame.batch !== undefined) {
      if (frame.batch.id !== this.#id || query === null) return false
      this.#grantedBytes -= creditOfBatch(frame.batch.data.length)
      // A server may exceed its credit by one frame. More is a protocol violation, which could
      // otherwise fill this process's memory.
      if (this.#grantedBytes < -FRAME_BYTES_MAX) return false
      this.#smallBytes -= frame.batch.data.length
      if (this.#smallBytes <= 0 && !this.#isReplacing) background(this.#reportLarge())
      return query.ended || query.handleBatch(frame.batch)
    }
    if (frame.end !== undefined) {
      if (frame.end.id !== this.#id || query === null) return false
      this.#deps.onEnd(frame.end)
      this.#free(query)
      if (!query.ended) query.handleEnd(frame.end)
      return true
    }
    if (frame.failure !== undefined) {
      if (frame.failure.id !== this.#id || query === null) return false
      this.#free(query)
      query.fail(decodeFailure(frame.failure))
      return true
    }
    // A Cancel from the server frees this stream: the query continues, or has ended, on a different
    // one.
    if (frame.cancel !== undefined && frame.cancel.id === this.#id && query !== null)
      this.#free(query)
    return true
  }

  async #reportLarge(): Promise<void> {
    this.#smallBytes = Infinity
    this.#isReplacing = true
    await this.#deps.onLarge()
    this.#isReplacing = false
  }

  /** Frees the bulk stream for the next query, after the current query's last frame. */
  #free(query: ClientQuery): void {
    this.#drainTimer?.cancel()
    this.#drainTimer = null
    this.#query = null
    this.#id = 0
    query.bulk = null
    if (this.#successor !== null) {
      this.#successor.#takeOver(query)
      return this.#retire()
    }
    // Defer `onFree`, so that the current query's last frame is handled before the next query
    // starts.
    queueMicrotask(
      guarded(() => {
        if (!this.#closed) this.#deps.onFree()
      }),
    )
  }

  #handleClosed(error: Error | null): void {
    if (this.#closed) return
    this.#closed = true
    this.#drainTimer?.cancel()
    this.#writer.close()
    this.#turn?.close()
    const query = this.#query
    this.#query = null
    this.#deps.onClosed()
    if (query !== null && this.#successor !== null) this.#successor.#takeOver(query)
    query?.breakOff(`the bulk stream failed (${error?.message ?? 'it was closed'})`, error)
  }
}
