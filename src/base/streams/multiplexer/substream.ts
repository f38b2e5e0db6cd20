/** One of the streams of a multiplexer. It sends as far as it has credit, and gives credit back. */
import { guarded } from '../../background.ts'
import { ByteWriter } from '../../byte-writer.ts'
import type { ByteStream, StreamMeter, StreamRemote } from '../streams.ts'
import { FrameKind, WINDOW_BYTES } from './frames.ts'

/** Largest data frame, after which other substreams get their turn on a full carrier. */
const FRAME_BYTES_MAX = 64 << 10
/** A full carrier still takes one frame of this size, so that small answers overtake large ones. */
const SMALL_BYTES_MAX = 4 << 10
const CREDIT_BYTES_MIN = WINDOW_BYTES / 4

export interface Carrier {
  readonly stream: Pick<ByteStream, 'remote' | 'meter' | 'replaced'>
  sendData(id: number, bytes: Uint8Array): void
  sendControl(kind: number, id: number, bytes?: number): void
  /** Returns true if the carrier is full. It calls `handleRoom` of the substream later. */
  mustWait(substream: Substream): boolean
  /** The substream sends and receives no more frames. */
  forget(substream: Substream): void
}

export class Substream implements ByteStream {
  readonly id: number
  readonly remote: StreamRemote
  readonly isAlone = false
  readonly meter: StreamMeter = {
    assign: (_kind, database) => {
      this.#database = database
    },
    weigh: (database, side, bytes) => this.#carrier.stream.meter?.weigh(database, side, bytes),
  }
  readonly #carrier: Carrier
  #database: string | null = null

  readonly #unsent: Uint8Array[] = []
  #creditBytes = WINDOW_BYTES
  #isWaitingForRoom = false
  #drain: PromiseWithResolvers<void> | null = null
  /** Resolves once the end of this side is sent; null before `close`. */
  #ending: PromiseWithResolvers<void> | null = null
  #hasSentEnd = false

  /** Bytes that have arrived while the reader was paused. */
  #held: ByteWriter | null = null
  /** Bytes that have arrived since credit was last given. */
  #owedBytes = 0
  #isPaused = false
  #hasReceivedEnd = false
  #hasReportedEnd = false

  #closed: { readonly error: Error | null } | null = null
  #bytesHandler: ((bytes: Uint8Array) => void) | null = null
  #endHandler: (() => void) | null = null
  #closeHandler: ((error: Error | null) => void) | null = null

  constructor(id: number, carrier: Carrier) {
    this.id = id
    this.remote = carrier.stream.remote
    this.#carrier = carrier
  }

  // --- sending

  get replaced(): AbortSignal | undefined {
    return this.#carrier.stream.replaced
  }

  send(bytes: Uint8Array): boolean {
    if (this.#closed !== null || this.#ending !== null) return false
    if (this.#database !== null) this.meter.weigh(this.#database, 0, bytes.length)
    this.#unsent.push(bytes)
    this.#sendMore()
    return this.#hasRoom
  }

  drained(): Promise<void> {
    if (this.#closed !== null || this.#ending !== null)
      return Promise.reject(this.#closed?.error ?? new Error('the stream is closed'))
    return this.#hasRoom ? Promise.resolve() : (this.#drain ??= Promise.withResolvers()).promise
  }

  async close(): Promise<void> {
    if (this.#closed !== null) return
    this.#ending ??= Promise.withResolvers()
    this.#sendMore()
    await this.#ending.promise
  }

  handleCredit(bytes: number): void {
    this.#creditBytes += bytes
    this.#sendMore()
  }

  handleRoom(): void {
    this.#isWaitingForRoom = false
    this.#sendMore()
  }

  get #hasRoom(): boolean {
    return this.#unsent.length === 0 && !this.#isWaitingForRoom
  }

  #sendMore(): void {
    const unsent = this.#unsent
    while (unsent.length > 0 && this.#creditBytes > 0 && !this.#isWaitingForRoom) {
      const next = unsent[0] as Uint8Array
      const bytes = Math.min(next.length, this.#creditBytes, FRAME_BYTES_MAX)
      this.#isWaitingForRoom = bytes > SMALL_BYTES_MAX && this.#carrier.mustWait(this)
      if (this.#isWaitingForRoom) break
      if (bytes === next.length) unsent.shift()
      else unsent[0] = next.subarray(bytes)
      this.#creditBytes -= bytes
      this.#carrier.sendData(this.id, bytes === next.length ? next : next.subarray(0, bytes))
      this.#isWaitingForRoom = this.#carrier.mustWait(this)
    }
    if (this.#hasRoom) {
      this.#drain?.resolve()
      this.#drain = null
    }
    if (this.#ending === null || unsent.length > 0 || this.#hasSentEnd || this.#closed) return
    this.#hasSentEnd = true
    this.#carrier.sendControl(FrameKind.end, this.id)
    this.#ending.resolve()
    this.#handleHalfClosed()
  }

  // --- receiving

  onBytes(handler: (bytes: Uint8Array) => void): void {
    this.#bytesHandler = guarded(handler, this.#abort)
    this.#deliverSoon()
  }

  onEnd(handler: () => void): void {
    this.#endHandler = guarded(handler, this.#abort)
    if (this.#hasReportedEnd) queueMicrotask(this.#endHandler)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#deliverSoon()
  }

  /** Returns false if the sender had no right to send the bytes. */
  handleData(bytes: Uint8Array): boolean {
    this.#owedBytes += bytes.length
    if (this.#owedBytes > WINDOW_BYTES || this.#hasReceivedEnd) return false
    if (this.#database !== null) this.meter.weigh(this.#database, 1, bytes.length)
    if (this.#isReading && this.#held === null) this.#deliver(bytes)
    else (this.#held ??= new ByteWriter(bytes.length)).append(bytes)
    return true
  }

  handleEnd(): void {
    this.#hasReceivedEnd = true
    this.#handleHalfClosed()
  }

  get #isReading(): boolean {
    return !this.#isPaused && this.#bytesHandler !== null && this.#closed === null
  }

  #deliverSoon(): void {
    if (this.#held === null) return
    queueMicrotask(() => {
      const held = this.#held
      if (held === null || !this.#isReading) return
      this.#held = null
      this.#deliver(held.bytes.subarray(0, held.at))
      this.#reportEnd()
    })
  }

  #deliver(bytes: Uint8Array): void {
    if (this.#owedBytes >= CREDIT_BYTES_MIN && !this.#hasReceivedEnd) {
      this.#carrier.sendControl(FrameKind.credit, this.id, this.#owedBytes)
      this.#owedBytes = 0
    }
    this.#bytesHandler?.(bytes)
  }

  // --- closing

  onClose(handler: (error: Error | null) => void): void {
    this.#closeHandler = guarded(handler)
    const closed = this.#closed
    if (closed !== null) queueMicrotask(() => this.#closeHandler?.(closed.error))
  }

  abort(error: Error): void {
    if (this.#closed !== null) return
    this.#carrier.sendControl(FrameKind.reset, this.id)
    this.fail(error)
  }

  readonly #abort = (error: Error): void => this.abort(error)

  /** Ends the substream without a word to the far side. */
  fail(error: Error): void {
    this.#carrier.forget(this)
    this.#finish(error)
  }

  #handleHalfClosed(): void {
    if (this.#hasSentEnd && this.#hasReceivedEnd) this.#carrier.forget(this)
    this.#reportEnd()
  }

  #reportEnd(): void {
    if (!this.#hasReceivedEnd || this.#held !== null || this.#closed !== null) return
    if (!this.#hasReportedEnd) {
      this.#hasReportedEnd = true
      this.#endHandler?.()
    }
    if (this.#hasSentEnd) this.#finish(null)
  }

  #finish(error: Error | null): void {
    if (this.#closed !== null) return
    this.#closed = { error }
    this.#unsent.length = 0
    this.#held = null
    this.#drain?.reject(error ?? new Error('the stream is closed'))
    this.#drain = null
    this.#ending?.resolve()
    // Later, as with a socket: the owner may be in the middle of its own call of `abort`.
    const handler = this.#closeHandler
    if (handler !== null) queueMicrotask(() => handler(error))
  }
}
