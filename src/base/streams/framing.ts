/** Frames on a byte stream: a length in four bytes, big-endian, then the frame. */
import { Buffer } from 'node:buffer'
import type { ByteStream } from './streams.ts'
import { background, guarded } from '../background.ts'

/** 1 MiB of data, and 64 KiB for the fields around it. */
export const FRAME_BYTES_MAX = (1 << 20) + (64 << 10)
/** Maximum size of a client's frame. It is larger, because statements may carry their data. */
export const REQUEST_FRAME_BYTES_MAX = 32 << 20
const lengthBytes = 4
/**
 * Memory for a frame that arrives in pieces, until that much has arrived. A sender that announces a
 * large frame and sends nothing costs the receiver little.
 */
const firstGrantBytes = 64 << 10

/**
 * Callbacks chained to this promise run in the same microtask round as with `queueMicrotask`, which
 * creates an async resource and a bound function for each call.
 */
const settled = Promise.resolve()

/** Large frames are sent in pieces: to encrypt and write a megabyte at once takes 1 ms. */
const pieceBytesMax = 128 << 10

export class OversizedFrameError extends Error {
  override readonly name = 'OversizedFrameError'
}

/** Splits a stream of bytes into frames. A frame is a view, and keeps its whole chunk in memory. */
export class FrameReader {
  readonly #frameBytesMax: number
  readonly #onFrame: (frame: Uint8Array) => void
  /** The unfinished frame with its length. `#filled` bytes have arrived. */
  #partial: Uint8Array | null = null
  #filled = 0

  constructor(onFrame: (frame: Uint8Array) => void, frameBytesMax: number = FRAME_BYTES_MAX) {
    this.#onFrame = onFrame
    this.#frameBytesMax = frameBytesMax
  }

  /** @throws OversizedFrameError if a length exceeds the limit; the stream is then unusable */
  push(chunk: Uint8Array): void {
    let at = 0
    while (at < chunk.length) {
      if (this.#partial !== null) {
        at += this.#fill(this.#partial, chunk, at)
        continue
      }
      const left = chunk.length - at
      if (left >= lengthBytes) {
        const frameBytes = this.#checked(readInt32(chunk, at) >>> 0)
        if (left >= lengthBytes + frameBytes) {
          this.#onFrame(chunk.subarray(at + lengthBytes, at + lengthBytes + frameBytes))
          at += lengthBytes + frameBytes
          continue
        }
        // The memory need not be cleared: every byte is written before it is read.
        this.#partial = Buffer.allocUnsafeSlow(
          Math.min(lengthBytes + frameBytes, Math.max(firstGrantBytes, left)),
        )
      } else this.#partial = new Uint8Array(lengthBytes)
      this.#filled = 0
    }
  }

  /** Returns the number of bytes taken from the chunk. */
  #fill(partial: Uint8Array, chunk: Uint8Array, at: number): number {
    const taken = Math.min(partial.length - this.#filled, chunk.length - at)
    partial.set(chunk.subarray(at, at + taken), this.#filled)
    this.#filled += taken
    if (this.#filled < partial.length) return taken
    const wholeBytes = lengthBytes + this.#checked(readInt32(partial, 0) >>> 0)
    if (this.#filled === wholeBytes) {
      this.#partial = null
      this.#onFrame(partial.subarray(lengthBytes))
      return taken
    }
    // Enough has arrived to trust the length. Doubling instead would copy a large frame repeatedly.
    const grown = Buffer.allocUnsafeSlow(
      partial.length < firstGrantBytes ? Math.min(wholeBytes, firstGrantBytes) : wholeBytes,
    )
    grown.set(partial)
    this.#partial = grown
    return taken
  }

  #checked(frameBytes: number): number {
    if (frameBytes > this.#frameBytesMax)
      throw new OversizedFrameError(
        `the peer announced a frame of ${frameBytes} bytes; at most ${this.#frameBytesMax} are allowed`,
      )
    return frameBytes
  }
}

export function readInt32(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number)
  )
}

/**
 * Joins the frames of one microtask round into one send, because encryption and multiplexing make a
 * send far more expensive than a frame. Above `sendBytes` it sends before the end of the round, so
 * that both sides work at the same time instead of in turns. Frames are queued while the transport
 * is full; the owner watches `queuedBytes` and pauses their source.
 */
export class FrameWriter {
  readonly #stream: ByteStream
  readonly #onUnblocked: () => void
  /**
   * Waits for all events of the turn rather than for the microtasks of one. Frames from several
   * connections then share a send.
   */
  isPatient = false
  /**
   * Queued bytes at which `push` sends at once. By default it waits for `flush` or the round's end.
   */
  sendBytes = Infinity
  #frames: Uint8Array[] = []
  #queuedBytes = 0
  #pushedFrames = 0
  #sentFrames = 0
  #scheduled = false
  #blocked = false
  #closed = false
  /** The unsent part of a large frame. It must go out before any other frame. */
  #rest: Uint8Array | null = null
  #flushed: PromiseWithResolvers<void> | null = null
  readonly #flushTask = guarded(
    (): void => {
      this.#scheduled = false
      this.flush()
    },
    (error) => this.#stream.abort(error),
  )

  constructor(stream: ByteStream, onUnblocked: () => void = () => {}) {
    this.#stream = stream
    this.#onUnblocked = onUnblocked
  }

  /** Bytes that the transport has not accepted yet. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  /** True while the transport is full. */
  get isBlocked(): boolean {
    return this.#blocked
  }

  /** Returns the frame's number for `isSent`. May send, and so may find the stream closed. */
  push(frame: Uint8Array): number {
    const frameNumber = ++this.#pushedFrames
    if (this.#closed) return frameNumber
    this.#frames.push(frame)
    this.#queuedBytes += lengthBytes + frame.length
    if (this.#queuedBytes >= this.sendBytes) this.flush()
    else if (!this.#scheduled && !this.#blocked) {
      this.#scheduled = true
      if (this.isPatient) setImmediate(this.#flushTask)
      else background(settled.then(this.#flushTask))
    }
    return frameNumber
  }

  /** Returns whether the transport has the frame. If not, the receiver cannot have seen it. */
  isSent(frameNumber: number): boolean {
    return frameNumber <= this.#sentFrames
  }

  flush(): void {
    if (this.#blocked || this.#closed || this.#frames.length === 0) return
    const joined = this.#join()
    this.#sentFrames = this.#pushedFrames
    // A stream on a shared connection has a small buffer, and breaks if that overflows.
    if (joined.length > FRAME_BYTES_MAX && !this.#stream.isAlone) this.#sendInPieces(joined)
    else if (!this.#stream.send(joined)) this.#block()
  }

  /** Resolves when the transport has every frame, or when the writer is closed. */
  async flushed(): Promise<void> {
    this.flush()
    if (!this.#blocked || this.#closed) return
    this.#flushed ??= Promise.withResolvers<void>()
    await this.#flushed.promise
  }

  /** Sends a frame in two parts, without copying the data. The data must not change any more. */
  pushLarge(head: Uint8Array, data: Uint8Array): void {
    this.flush()
    if (this.#blocked || this.#closed) {
      this.push(Buffer.concat([head, data]))
      return
    }
    this.#sentFrames = ++this.#pushedFrames
    const start = Buffer.allocUnsafe(lengthBytes + head.length)
    start.writeUInt32BE(head.length + data.length)
    start.set(head, lengthBytes)
    this.#stream.send(start)
    this.#sendInPieces(data)
  }

  #sendInPieces(data: Uint8Array): void {
    for (let at = 0; at < data.length; at += pieceBytesMax) {
      const piece = data.length <= pieceBytesMax ? data : data.subarray(at, at + pieceBytesMax)
      if (this.#stream.send(piece)) continue
      if (at + piece.length < data.length) this.#rest = data.subarray(at + piece.length)
      this.#block()
      return
    }
  }

  #block(): void {
    this.#blocked = true
    const resumed = this.#stream.drained().then(
      () => {
        this.#blocked = false
        const rest = this.#rest
        this.#rest = null
        if (rest !== null) this.#sendInPieces(rest)
        this.flush()
        if (this.#blocked) return
        this.#onUnblocked()
        this.#endFlush()
      },
      () => this.close(),
    )
    background(resumed, (error) => this.#stream.abort(error))
  }

  /** Drops the queued frames. The owner closes the stream. */
  close(): void {
    this.#closed = true
    this.#frames = []
    this.#queuedBytes = 0
    this.#rest = null
    this.#endFlush()
  }

  #endFlush(): void {
    this.#flushed?.resolve()
    this.#flushed = null
  }

  #join(): Uint8Array {
    // Every byte is written below. Small buffers come from Node's pool, which is much cheaper than
    // an ArrayBuffer for each.
    const joined = Buffer.allocUnsafe(this.#queuedBytes)
    let at = 0
    for (const frame of this.#frames) {
      const frameBytes = frame.length
      joined[at] = frameBytes >>> 24
      joined[at + 1] = frameBytes >>> 16
      joined[at + 2] = frameBytes >>> 8
      joined[at + 3] = frameBytes
      joined.set(frame, at + lengthBytes)
      at += lengthBytes + frameBytes
    }
    this.#frames = []
    this.#queuedBytes = 0
    return joined
  }
}
