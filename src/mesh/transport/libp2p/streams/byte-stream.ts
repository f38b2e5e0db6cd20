/**
 * A libp2p stream as a `ByteStream`. Three traits of libp2p 3 streams shape this file:
 *
 * 1. `pause()` before the first frame overwrites the state that must still carry SYN or ACK. So the
 *    transport is paused only when bytes have arrived that nobody wants yet.
 * 2. `onDrain()` resolves and the `drain` event fires before the queue is sent. So the queue is
 *    checked one microtask after the event.
 * 3. A lost connection also causes `close` without an error. So a close is clean only when both
 *    sides were seen to end.
 */
import type { Stream } from '@libp2p/interface'
import type { Clock, Timer } from '../../../../base/time/clock.ts'
import { background, guarded } from '../../../../base/background.ts'
import type { ByteStream, StreamRemote } from '../../../../base/streams/streams.ts'
import { unreachable } from '../errors.ts'
import { toError } from '../../../../base/errors.ts'

export interface Libp2pByteStreamDeps {
  readonly stream: Stream
  readonly remotePeerId: string
  readonly clock: Clock
  /** Idle time after which the stream is closed, once its remote side has ended. */
  readonly halfOpenMs: number
  readonly onReset: () => void
}

export class Libp2pByteStream implements ByteStream {
  readonly remote: StreamRemote
  readonly isAlone = false
  readonly #deps: Libp2pByteStreamDeps
  readonly #stream: Stream
  /** Received bytes that are not yet passed to the reader; limited by libp2p's read buffer. */
  #queue: Uint8Array[] = []
  #bytesHandler: ((bytes: Uint8Array) => void) | null = null
  #closeHandler: ((error: Error | null) => void) | null = null
  #endHandler: (() => void) | null = null
  #paused = false
  #flowing = false
  #localEnding = false
  #remoteEnded: boolean
  #endReported = false
  #closed: { readonly error: Error | null } | null = null
  #closeReported = false
  #drain: PromiseWithResolvers<void> | null = null
  #halfOpenTimer: Timer | null = null
  #sentSinceTimer = false

  constructor(deps: Libp2pByteStreamDeps) {
    const { stream } = deps
    this.#deps = deps
    this.#stream = stream
    this.remote = { kind: 'peer', peerId: deps.remotePeerId }
    this.#remoteEnded = stream.remoteWriteStatus === 'closed'
    stream.addEventListener(
      'message',
      guarded(
        ({ data }) => {
          if (data instanceof Uint8Array) this.#queue.push(data)
          else this.#queue.push(...data)
          this.#flow()
        },
        (error) => this.abort(error),
      ),
    )
    stream.addEventListener(
      'remoteCloseWrite',
      guarded(() => {
        this.#remoteEnded = true
        this.#settle()
      }),
    )
    stream.addEventListener('drain', () =>
      queueMicrotask(() => {
        if (stream.writableNeedsDrain || this.#closed !== null) return
        this.#drain?.resolve()
        this.#drain = null
      }),
    )
    stream.addEventListener(
      'close',
      guarded(({ error }) => this.#handleClose(error ?? null)),
    )
    if (stream.status !== 'open' && stream.status !== 'closing') this.#handleClose(null)
  }

  /**
   * Sends bytes without copying them, so the caller must not modify them afterwards. The stream
   * fails if more than 8 MiB are waiting to be sent.
   */
  send(bytes: Uint8Array): boolean {
    if (this.#closed !== null || this.#localEnding) return false
    this.#sentSinceTimer = true
    try {
      return this.#stream.send(bytes)
    } catch (reason) {
      // libp2p throws if the stream is closing. Abort it, so that `onClose` reports the error.
      this.abort(toError(reason))
      return false
    }
  }

  drained(): Promise<void> {
    if (this.#closed !== null) return Promise.reject(this.#closed.error ?? this.#error('ended'))
    if (this.#localEnding) return Promise.reject(this.#error('is being ended'))
    if (!this.#stream.writableNeedsDrain) return Promise.resolve()
    this.#drain ??= Promise.withResolvers<void>()
    return this.#drain.promise
  }

  onBytes(handler: (bytes: Uint8Array) => void): void {
    this.#bytesHandler = guarded(handler, (error) => this.abort(error))
    this.#flow()
  }

  pause(): void {
    this.#paused = true
  }

  resume(): void {
    this.#paused = false
    this.#flow()
  }

  onClose(handler: (error: Error | null) => void): void {
    this.#closeHandler = guarded(handler)
    if (this.#closed !== null) queueMicrotask(guarded(() => this.#settle()))
  }

  onEnd(handler: () => void): void {
    this.#endHandler = guarded(handler, (error) => this.abort(error))
    queueMicrotask(guarded(() => this.#settle()))
  }

  /** Ends the local side of the stream. Never rejects: `onClose` reports any error. */
  async close(): Promise<void> {
    if (this.#closed !== null || this.#localEnding) return
    this.#localEnding = true
    this.#rejectDrain(this.#error('is being ended'))
    try {
      await this.#stream.close()
    } catch (reason) {
      // Usually the close event has already reported this error, and then `abort` does nothing.
      this.abort(toError(reason))
    }
  }

  abort(error: Error): void {
    if (this.#closed !== null) return
    this.#stream.abort(error)
    // libp2p fires no close event if the stream had already ended, so report the abort here too.
    this.#handleClose(error)
  }

  #error(what: string, cause?: Error | null): Error {
    const peerId = this.#deps.remotePeerId
    return unreachable(`The stream to ${peerId} ${what}.`, { peerId }, cause ?? undefined)
  }

  #isReading(): boolean {
    return this.#bytesHandler !== null && !this.#paused
  }

  /**
   * Passes queued bytes to the reader unless it is paused. Then pauses the libp2p stream if bytes
   * remain.
   */
  #flow(): void {
    if (this.#flowing) return
    this.#flowing = true
    try {
      while (this.#isReading()) {
        const bytes = this.#queue.shift()
        if (bytes === undefined) break
        this.#bytesHandler?.(bytes)
      }
    } finally {
      this.#flowing = false
    }
    if (this.#queue.length > 0 && this.#stream.readStatus === 'readable') this.#stream.pause()
    else if (this.#isReading() && this.#stream.readStatus === 'paused') this.#resumeStream()
    this.#settle()
  }

  #resumeStream(): void {
    try {
      this.#stream.resume()
    } catch (reason) {
      // `resume()` delivered the buffered bytes, but failed to send its window update. That only
      // matters if the stream is still open.
      if (this.#stream.status === 'open') this.abort(toError(reason))
    }
  }

  #rejectDrain(error: Error): void {
    this.#drain?.reject(error)
    this.#drain = null
  }

  #handleClose(reason: Error | null): void {
    if (this.#closed !== null) return
    const { status, writeBufferLength } = this.#stream
    const isClean =
      reason === null && this.#localEnding && this.#remoteEnded && writeBufferLength === 0
    let error: Error | null = null
    if (!isClean) {
      const what = status === 'reset' ? 'was reset by the peer' : 'broke with its connection'
      error = status === 'aborted' && reason !== null ? reason : this.#error(what, reason)
      this.#queue = []
    }
    this.#closed = { error }
    this.#halfOpenTimer?.cancel()
    if (error !== null) this.#deps.onReset()
    this.#rejectDrain(error ?? this.#error('ended'))
    this.#settle()
  }

  /**
   * Calls the `onEnd` and `onClose` handlers when they are due: once each, after the last bytes.
   */
  #settle(): void {
    const isUnread = this.#queue.length > 0 || this.#stream.readBufferLength > 0
    const error = this.#closed?.error ?? null
    if (this.#remoteEnded && !isUnread && error === null && !this.#endReported) this.#reportEnd()
    if (this.#closed === null || this.#closeReported || this.#closeHandler === null) return
    if (error === null && isUnread) return
    this.#closeReported = true
    this.#closeHandler(error)
  }

  #reportEnd(): void {
    if (this.#endHandler !== null) {
      this.#endReported = true
      this.#endHandler()
    } else if (this.#closed === null && !this.#localEnding && this.#halfOpenTimer === null) {
      this.#armHalfOpen()
    }
  }

  /**
   * Starts the timer that closes a half-open stream: the remote side has ended, and there is no
   * `onEnd` handler to close the local side. The timer restarts while data is still being sent.
   */
  #armHalfOpen(): void {
    this.#sentSinceTimer = false
    this.#halfOpenTimer = this.#deps.clock.setTimer(this.#deps.halfOpenMs, () => {
      this.#halfOpenTimer = null
      if (this.#closed !== null || this.#localEnding || this.#endReported) return
      if (this.#sentSinceTimer) this.#armHalfOpen()
      else background(this.close())
    })
  }
}
