/**
 * Sends one query's result batches on a bulk stream, as far as the client's flow-control credit
 * allows. If the client stops reading, the engine is paused too.
 */
import { waitAtMost } from '../../base/time/clock.ts'
import { MeshError } from '../../base/errors.ts'
import type { EngineBatch } from '../results/encoded-result.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import type { FrameWriter } from '../../base/streams/framing.ts'
import { encodeBatch, encodeBatchHead, encodeFrame } from '../wire/messages.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_FRAGMENTS_MAX,
  BULK_SEND_BYTES,
  FRAGMENT_ALONE_BYTES,
  FRAGMENT_BYTES,
  FRAGMENT_BYTES_MIN,
  creditOfBatch,
} from '../limits.ts'
import type { ServerContext } from './context.ts'
import { guarded } from '../../base/background.ts'

export class BulkSender {
  readonly #context: ServerContext
  readonly #stream: ByteStream
  readonly #writer: FrameWriter
  readonly #id: number
  #creditBytes: number
  #ended = false
  #error: MeshError | null = null
  #wake: (() => void) | null = null
  /** Frames held back briefly, so that several small batches go out in one write. */
  #held: Uint8Array[] = []
  #heldBytes = 0
  #flushing: NodeJS.Immediate | null = null
  /** Called when the client cancels the query or closes the bulk stream. */
  onStopped: ((error: MeshError) => void) | null = null

  constructor(
    context: ServerContext,
    stream: ByteStream,
    writer: FrameWriter,
    id: number,
    creditBytes: number,
  ) {
    this.#context = context
    this.#stream = stream
    this.#writer = writer
    this.#id = id
    this.#creditBytes = creditBytes
  }

  get isAlone(): boolean {
    return this.#stream.isAlone
  }

  /** True once the query's last frame was sent, or the stream has closed. */
  get ended(): boolean {
    return this.#ended
  }

  /**
   * Sends a batch, waiting for credit if necessary. Resolves when the transport has taken it.
   * @throws MeshError when the query is stopped, or the client read nothing for `stallMs`
   */
  async send(batch: EngineBatch): Promise<void> {
    const { bytes, rows, rawBytes } = batch
    if (bytes.length > BATCH_BYTES_MAX) {
      throw new MeshError(
        'ERR_QUERY_TOO_LARGE',
        `a batch of the result takes ${bytes.length} bytes; at most ${BATCH_BYTES_MAX} can be sent`,
        { nextStep: 'Select fewer or smaller columns: single rows of this result are too large.' },
      )
    }
    let at = 0
    do {
      while (this.#creditBytes <= 0 || this.#writer.isBlocked) {
        if (this.#error !== null) throw this.#error
        this.#pushHeld()
        await this.#progress()
      }
      if (this.#error !== null) throw this.#error
      const fragment = bytes.subarray(at, at + this.#fragmentBytes(bytes.length))
      at += fragment.length
      this.#creditBytes -= creditOfBatch(fragment.length)
      if (fragment.length < BULK_SEND_BYTES)
        this.#hold(encodeBatch(this.#id, rows, fragment, at < bytes.length, rawBytes))
      else {
        this.#pushHeld()
        this.#writer.pushLarge(
          encodeBatchHead(this.#id, rows, fragment.length, at < bytes.length, rawBytes),
          fragment,
        )
      }
    } while (at < bytes.length)
  }

  /**
   * Returns the size of the next fragment of a batch. On a shared libp2p connection, fragments
   * shrink with the available credit, which is small on a slow link.
   */
  #fragmentBytes(batchBytes: number): number {
    if (this.isAlone) return FRAGMENT_ALONE_BYTES
    const leastBytes = Math.max(FRAGMENT_BYTES_MIN, (4 * batchBytes) / BATCH_FRAGMENTS_MAX)
    return Math.ceil(Math.min(FRAGMENT_BYTES, Math.max(leastBytes, this.#creditBytes / 4)))
  }

  /** Tells the client that no more frames of this query will come on this bulk stream. */
  release(): void {
    this.finish(encodeFrame({ cancel: { id: this.#id } }))
  }

  /** Sends the query's last frame, such as End or Failure, after all held frames. */
  finish(frame: Uint8Array): void {
    if (this.#ended) return
    this.#hold(frame)
    this.#pushHeld()
    this.#ended = true
  }

  /** Stops sending: the current or next call of `send` throws `error`. */
  stop(error: MeshError): void {
    this.#error ??= error
    this.#wake?.()
  }

  handleCredit(id: number, bytes: number): void {
    if (id !== this.#id) return
    this.#creditBytes = Math.min(this.#creditBytes + bytes, Number.MAX_SAFE_INTEGER)
    this.#wake?.()
  }

  handleCancel(id: number): void {
    if (id === this.#id && !this.#ended)
      this.onStopped?.(new MeshError('ERR_QUERY_CANCELLED', 'the caller cancelled the query'))
  }

  handleClosed(): void {
    if (this.#ended) return
    this.#ended = true
    this.#held = []
    this.onStopped?.(new MeshError('ERR_QUERY_CANCELLED', 'the bulk stream of the query closed'))
  }

  handleUnblocked(): void {
    this.#wake?.()
  }

  /**
   * Waits until credit arrives, the stream becomes writable, or the query is stopped or times out.
   */
  async #progress(): Promise<void> {
    const { clock, stallMs, counters } = this.#context
    const woken = new Promise((resolve) => (this.#wake = () => resolve(true)))
    const isStalled = (await waitAtMost(clock, stallMs, woken)) === undefined
    this.#wake = null
    if (!isStalled) return
    counters.stalled++
    this.#error ??= new MeshError(
      'ERR_QUERY_TIMEOUT',
      `the consumer read nothing of the result for ${stallMs} ms`,
      {
        nextStep: 'Read the result without long pauses, or ask for less.',
        details: { reason: 'stalled' },
      },
    )
    // No later query could use a stream that unsent data still blocks.
    if (this.#writer.isBlocked) this.#stream.abort(this.#error)
  }

  #hold(frame: Uint8Array): void {
    this.#held.push(frame)
    this.#heldBytes += frame.length
    if (this.#heldBytes >= BULK_SEND_BYTES) this.#pushHeld()
    else
      this.#flushing ??= setImmediate(
        guarded(
          () => this.#pushHeld(),
          (error) => this.#stream.abort(error),
        ),
      )
  }

  #pushHeld(): void {
    if (this.#flushing !== null) clearImmediate(this.#flushing)
    this.#flushing = null
    if (this.#heldBytes === 0) return
    for (const frame of this.#held) this.#writer.push(frame)
    this.#held = []
    this.#heldBytes = 0
    this.#writer.flush()
  }
}
