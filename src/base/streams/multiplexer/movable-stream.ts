/**
 * A carrier that begins on libp2p, and moves to a direct connection while it is in use.
 *
 * The opener sends the same name first on both streams. The other side then ends the first stream,
 * and so does the opener when it sees that. Each side reads the first stream to its end before the
 * second, so the bytes keep their order.
 */
import { randomBytes } from 'node:crypto'
import { background } from '../../background.ts'
import { MeshError } from '../../errors.ts'
import type { ByteStream, StreamMeter, StreamRemote } from '../streams.ts'
import type { CarrierStream } from './multiplexer.ts'

const NAME_BYTES = 16

export class MovableStream implements CarrierStream {
  readonly remote: StreamRemote
  readonly #name: Uint8Array
  readonly #first: ByteStream
  #second: ByteStream | null = null
  #writing: ByteStream
  /** The streams that the far side has ended. */
  readonly #ended = new Set<ByteStream>()
  #isClosing = false
  #handleBytes: (bytes: Uint8Array) => void = () => undefined
  #handleEnd: () => void = () => undefined
  readonly #closeHandlers: Array<(error: Error | null) => void> = []

  /** Begins a stream at the side that has opened `first`. */
  static open(first: ByteStream): MovableStream {
    const name = randomBytes(NAME_BYTES)
    first.send(name)
    return new MovableStream(first, name)
  }

  /** Returns a handler of incoming streams, which calls `accept` once for each pair. */
  static accepting(accept: (carrier: CarrierStream) => void): (stream: ByteStream) => void {
    const open = new Map<string, MovableStream>()
    return (stream) =>
      readName(stream, (name, rest) => {
        const key = `${JSON.stringify(stream.remote)} ${name.toString('hex')}`
        const known = open.get(key)
        if (known === undefined && !stream.isAlone) {
          const carrier = new MovableStream(stream, name)
          open.set(key, carrier)
          carrier.onClose(() => open.delete(key))
          accept(carrier)
          carrier.#handleBytes(rest)
        } else if (known?.canMove === true && rest.length === 0) {
          known.#hold(stream)
          known.#writeTo(stream)
        } else stream.abort(new MeshError('ERR_PROTOCOL', 'no stream of this name can move'))
      })
  }

  private constructor(first: ByteStream, name: Uint8Array) {
    this.remote = first.remote
    this.#name = name
    this.#first = this.#writing = first
    first.onEnd(() => this.#handleEndOf(first))
    first.onClose((error) => {
      if (error !== null || this.#writing === first) this.#handleClose(error)
    })
  }

  get meter(): StreamMeter | undefined {
    return this.#writing.meter
  }

  get replaced(): AbortSignal | undefined {
    return this.#writing.replaced
  }

  get canMove(): boolean {
    return this.#second === null && this.#ended.size === 0 && !this.#isClosing
  }

  /** Asks the far side to move. If it refuses the second stream, the first one stays in use. */
  moveTo(second: ByteStream): void {
    if (this.canMove) {
      this.#hold(second)
      second.send(this.#name)
    } else second.abort(new Error('the stream no longer needs to move'))
  }

  send(bytes: Uint8Array): boolean {
    return this.#writing.send(bytes)
  }

  async drained(): Promise<void> {
    const stream = this.#writing
    try {
      await stream.drained()
    } catch (error) {
      if (stream === this.#writing) throw error
      await this.#writing.drained()
    }
  }

  onBytes(handler: (bytes: Uint8Array) => void): void {
    this.#handleBytes = handler
    this.#first.onBytes(handler)
  }

  onEnd(handler: () => void): void {
    this.#handleEnd = handler
  }

  onClose(handler: (error: Error | null) => void): void {
    this.#closeHandlers.push(handler)
  }

  async close(): Promise<void> {
    this.#isClosing = true
    await Promise.all([this.#first.close(), this.#second?.close()])
  }

  abort(error: Error): void {
    this.#isClosing = true
    this.#first.abort(error)
    this.#second?.abort(error)
  }

  #hold(second: ByteStream): void {
    this.#second = second
    second.pause()
    second.onBytes((bytes) => this.#handleBytes(bytes))
    second.onEnd(() => this.#handleEndOf(second))
    second.onClose((error) => {
      if (this.#writing === second) this.#handleClose(error)
      else this.#second = null
    })
  }

  #writeTo(second: ByteStream): void {
    this.#writing = second
    background(this.#first.close(), (error) => this.abort(error))
  }

  #handleEndOf(stream: ByteStream): void {
    this.#ended.add(stream)
    const second = this.#second
    if (stream === this.#first && second !== null) {
      this.#writeTo(second)
      second.resume()
    }
    if (this.#ended.has(this.#first) && this.#ended.has(this.#writing)) this.#handleEnd()
  }

  #handleClose(error: Error | null): void {
    this.abort(error ?? new Error('the stream is closed'))
    for (const handler of this.#closeHandlers.splice(0)) handler(error)
  }
}

/** `handleName` also gets the bytes that came with the name, and must take over the stream. */
function readName(stream: ByteStream, handleName: (name: Buffer, rest: Buffer) => void): void {
  let head = Buffer.alloc(0)
  stream.onEnd(() => stream.abort(new MeshError('ERR_PROTOCOL', 'a stream ended without a name')))
  stream.onBytes((bytes) => {
    head = Buffer.concat([head, bytes])
    if (head.length >= NAME_BYTES)
      handleName(head.subarray(0, NAME_BYTES), head.subarray(NAME_BYTES))
  })
}
