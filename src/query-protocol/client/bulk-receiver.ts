/** A bulk stream at the client: receives the batches of one query at a time, and grants credit. */
import { buffersMade } from '../../base/process/buffer-collection.ts'
import { MeshError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { FRAME_BYTES_MAX, FrameReader, FrameWriter } from '../../base/streams/framing.ts'
import type { Frame } from '../wire/generated/query.ts'
import { decodeFrame, encodeFrame, QUERY_WIRE_VERSION } from '../wire/messages.ts'
import { decodeFailure } from '../wire/failures.ts'
import type { BulkDeps } from './options.ts'
import type { ClientQuery, QueryBulkStream } from './query.ts'
import { TURN_BYTES_MAX, creditOfBatch } from '../limits.ts'
import { closeWithFarSide } from '../../base/streams/stream-lifetime.ts'
import { TurnBound } from '../../base/streams/turn-bound.ts'
import { guarded } from '../../base/background.ts'

/** Time for a cancelled query to send its last frame. After that the stream is aborted. */
const drainTimeoutMs = 5000

export interface BulkReceiverDeps extends BulkDeps {
  /** The stream can take another query. */
  readonly onFree: () => void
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
  #creditBytes = 0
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

  attach(id: number, query: ClientQuery): void {
    this.#id = id
    this.#query = query
    this.#creditBytes = 0
    this.#grantedBytes = this.#deps.windowBytes
    query.bulk = this
    this.#stream.meter?.assign('queries', query.request.database)
    this.#writer.push(
      encodeFrame({
        attach: {
          wireVersion: QUERY_WIRE_VERSION,
          token: this.#deps.token as Uint8Array<ArrayBuffer>,
          id,
          credit: this.#deps.windowBytes,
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
    this.#creditBytes += bytes
    if (this.#creditBytes < this.#deps.windowBytes / 4) return
    this.#writer.push(encodeFrame({ credit: { id: this.#id, bytes: this.#creditBytes } }))
    this.#grantedBytes += this.#creditBytes
    this.#creditBytes = 0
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
    // The query ended before the Attach arrived. The multiplexed stream reports its outcome.
    if (frame.cancel !== undefined && frame.cancel.id === this.#id && query !== null)
      this.#free(query)
    return true
  }

  /** Frees the stream for the next query, after the last frame of this one. */
  #free(query: ClientQuery): void {
    this.#drainTimer?.cancel()
    this.#drainTimer = null
    this.#query = null
    this.#id = 0
    query.bulk = null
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
    query?.breakOff(`the bulk stream failed (${error?.message ?? 'it was closed'})`, error)
  }
}
