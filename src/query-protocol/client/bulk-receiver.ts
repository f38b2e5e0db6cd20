/** A bulk stream at the client: receives the batches of one query at a time, and grants credit. */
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

/** Time for a cancelled query to send its last frame. After that the stream is aborted. */
const drainTimeoutMs = 5000
/** Assumed until the first round trip to the target has been measured. */
const unknownRoundTripMs = 100

export interface BulkReceiverDeps extends BulkDeps {
  /** The stream can take another query. */
  readonly onFree: () => void
  /** A result on a shared connection is large. Resolves after an attempt to replace the stream. */
  readonly onLarge: () => Promise<void>
  readonly onClosed: () => void
}

export class BulkReceiver implements QueryBulkStream {
  readonly #stream: ByteStream
  readonly #deps: BulkReceiverDeps
  readonly #writer: FrameWriter
  /** Null on a shared connection, whose data is decrypted and split before one stream can pause. */
  readonly #turn: TurnBound | null
  #id = 0
  #query: ClientQuery | null = null
  /** Credit that was granted for bytes which the consumer has not read yet. */
  #unreadBytes = 0
  #paced: PacedWindow | null = null
  /** Bytes of the current result that may still arrive before it counts as large. */
  #smallBytes = 0
  #isReplacing = false
  /** The direct stream on which the current result continues. */
  #successor: BulkReceiver | null = null
  /** Bytes that the server may still send: the window and the credit, minus what has arrived. */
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
      // Count the chunk and its copy in the frame.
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
   * Lets a new stream take the place of this one. A running result ends here and continues there,
   * and the new stream is not read until then, so that the batches stay in order.
   */
  handOver(next: BulkReceiver): void {
    if (this.#query === null) {
      // A server ends a stream that has no first frame. It refuses this one, and keeps the stream.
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

  /** Continues with a query after its last frame on the former stream. */
  #takeOver(query: ClientQuery): void {
    query.bulk = this
    queueMicrotask(
      guarded(() => {
        if (query.ended) {
          // A Cancel on the former stream may have come too late.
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

  /** Grants a quarter of the window at a time: few frames, and the sender never runs dry. */
  consumed(query: ClientQuery, bytes: number): void {
    if (this.#query !== query) return
    this.#unreadBytes -= bytes
    const creditBytes = this.#windowBytes - this.#unreadBytes
    if (creditBytes < this.#windowBytes / 4) return
    this.#writer.push(encodeFrame({ credit: { id: this.#id, bytes: creditBytes } }))
    this.#grantedBytes += creditBytes
    this.#unreadBytes += creditBytes
  }

  /** Drops what the server still sends for a query that ended at the client first. */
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
      // A sender may finish the frame that uses up its credit. Without this check a sender that
      // ignores its credit would fill the memory.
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
    // The query goes on, or has ended, on another stream.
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

  /** Frees the stream for the next query, after the last frame of this one. */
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
    // Let the caller pass on the last frame before the next query starts.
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
