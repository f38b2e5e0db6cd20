/** A connected socket, local or under TLS, as a `ByteStream`. */
import type { Socket } from 'node:net'
import { MeshError } from '../errors.ts'
import { guarded } from '../background.ts'
import type { ByteStream, StreamRemote } from './streams.ts'
import { guardSocket } from './guarded-events.ts'

export interface SocketByteStreamOptions {
  /** Subject of error messages. Default `the local connection`. */
  readonly title?: string
  /**
   * Closes the connection so that the far side sees an error. Default: `socket.destroy`, which over
   * a local socket looks like a normal end.
   */
  readonly reset?: () => void
}

export class SocketByteStream implements ByteStream {
  readonly remote: StreamRemote
  readonly isAlone = true
  readonly #socket: Socket
  readonly #title: string
  readonly #reset: () => void
  #bytesHandler: ((bytes: Uint8Array) => void) | null = null
  #closeHandler: ((error: Error | null) => void) | null = null
  #endHandler: (() => void) | null = null
  #paused = false
  #remoteEnded = false
  #localEnded = false
  #error: Error | null = null
  #closed: { readonly error: Error | null } | null = null
  #drain: PromiseWithResolvers<void> | null = null

  /** The socket must be paused and allow half-open connections. */
  constructor(socket: Socket, remote: StreamRemote, options: SocketByteStreamOptions = {}) {
    this.#socket = guardSocket(socket)
    this.#title = options.title ?? 'the local connection'
    this.#reset = options.reset ?? (() => socket.destroy())
    this.remote = remote
    socket.on('end', () => {
      this.#remoteEnded = true
      this.#endHandler?.()
    })
    socket.on('drain', () => {
      this.#drain?.resolve()
      this.#drain = null
    })
    socket.on('error', (error) => {
      this.#error ??= error
    })
    socket.on('close', () => this.#handleClose())
  }

  send(bytes: Uint8Array): boolean {
    if (this.#closed !== null || this.#localEnded || this.#socket.destroyed) return false
    const hasRoom = this.#socket.write(bytes)
    this.#gather()
    return hasRoom
  }

  /** Corks the socket until the end of this turn of the event loop: each write costs 15 µs. */
  #gather(): void {
    if (this.#socket.writableCorked > 0) return
    this.#socket.cork()
    setImmediate(() => {
      this.#socket.uncork()
    })
  }

  drained(): Promise<void> {
    if (this.#closed !== null || this.#localEnded || this.#socket.destroyed)
      return Promise.reject(this.#closed?.error ?? this.#broken(this.#error))
    if (!this.#socket.writableNeedDrain) return Promise.resolve()
    this.#drain ??= Promise.withResolvers<void>()
    return this.#drain.promise
  }

  onBytes(handler: (bytes: Uint8Array) => void): void {
    const first = this.#bytesHandler === null
    this.#bytesHandler = guarded(handler, (error) => this.abort(error))
    if (!first) return
    this.#socket.on('data', (bytes: Buffer) => this.#bytesHandler?.(bytes))
    if (!this.#paused) this.#socket.resume()
    else this.#socket.pause()
  }

  pause(): void {
    this.#paused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#paused = false
    if (this.#bytesHandler !== null) this.#socket.resume()
  }

  onClose(handler: (error: Error | null) => void): void {
    this.#closeHandler = guarded(handler)
    const closed = this.#closed
    if (closed !== null) queueMicrotask(() => this.#closeHandler?.(closed.error))
  }

  onEnd(handler: () => void): void {
    this.#endHandler = guarded(handler, (error) => this.abort(error))
    if (this.#remoteEnded) queueMicrotask(this.#endHandler)
  }

  async close(): Promise<void> {
    if (this.#closed !== null || this.#localEnded) return
    this.#localEnded = true
    await new Promise<void>((resolve) => {
      // After an error only `close` fires.
      this.#socket.once('close', () => resolve())
      this.#socket.end(() => resolve())
    })
  }

  abort(error: Error): void {
    if (this.#closed !== null) return
    this.#error ??= error
    this.#reset()
  }

  #handleClose(): void {
    if (this.#closed !== null) return
    const clean = this.#error === null && this.#remoteEnded && this.#localEnded
    this.#closed = { error: clean ? null : (this.#error ?? this.#broken(null)) }
    this.#drain?.reject(this.#closed.error ?? this.#broken(null))
    this.#drain = null
    this.#closeHandler?.(this.#closed.error)
  }

  #broken(cause: Error | null): MeshError {
    return new MeshError(
      'ERR_PEER_UNREACHABLE',
      cause === null ? `${this.#title} broke` : `${this.#title} broke: ${cause.message}`,
      { cause },
    )
  }
}
