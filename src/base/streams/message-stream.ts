/** Typed messages on a byte stream, one in each frame. A malformed one ends the stream. */
import { guarded } from '../background.ts'
import { toError } from '../errors.ts'
import { FrameReader, FrameWriter } from './framing.ts'
import type { ByteStream } from './streams.ts'

export interface MessageListener<Message> {
  readonly frameBytesMax?: number
  /** Returns null for a malformed frame. */
  readonly decode: (frame: Uint8Array) => Message | null
  /** Throws for a message that breaks the protocol. */
  readonly onMessage: (message: Message) => void
  readonly onBytes?: (count: number) => void
  /** Called when the peer has broken the protocol, before the stream is closed for it. */
  readonly onViolation?: (error: Error) => void
  /** Called once, whichever side has ended the stream. */
  readonly onClose: (reason: Error) => void
}

export class MessageStream {
  readonly writer: FrameWriter
  readonly #stream: ByteStream
  readonly #endedError: () => Error
  #onClose: ((reason: Error) => void) | null = null
  #reason: Error | null = null

  /** @param endedError makes the reason for a stream that ends without one */
  constructor(stream: ByteStream, endedError = (): Error => new Error('its connection has ended')) {
    this.writer = new FrameWriter(stream)
    this.#stream = stream
    this.#endedError = endedError
  }

  /** Null while the stream is open. */
  get reason(): Error | null {
    return this.#reason
  }

  /** See `ByteStream.replaced`. */
  get isReplaced(): boolean {
    return this.#stream.replaced?.aborted === true
  }

  /** May deliver the messages that have arrived before it returns. */
  listen<Message>(listener: MessageListener<Message>): void {
    this.#onClose = listener.onClose
    if (this.#reason !== null) listener.onClose(this.#reason)
    const reader = new FrameReader((frame) => {
      if (this.#reason !== null) return
      const message = listener.decode(frame)
      if (message === null) throw new Error('this version cannot read its message')
      listener.onMessage(message)
    }, listener.frameBytesMax)
    this.#stream.onBytes((bytes) => {
      listener.onBytes?.(bytes.length)
      try {
        reader.push(bytes)
      } catch (error) {
        listener.onViolation?.(toError(error))
        this.close(toError(error))
      }
    })
    const end = guarded(() => this.close())
    this.#stream.onEnd(end)
    this.#stream.onClose(end)
  }

  /** Returns the reason for which the stream was closed first. */
  close(reason: Error = this.#endedError()): Error {
    if (this.#reason !== null) return this.#reason
    this.#reason = reason
    this.writer.close()
    this.#stream.abort(reason)
    this.#onClose?.(reason)
    return reason
  }
}
