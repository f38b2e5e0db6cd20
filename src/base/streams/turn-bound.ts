/**
 * Limits what a stream delivers in one turn of the event loop. Otherwise a fast sender fills every
 * turn with all that the socket holds, and delays the small answers of other streams.
 */
import type { ByteStream } from './streams.ts'
import { guarded } from '../background.ts'

export class TurnBound {
  readonly #stream: ByteStream
  readonly #bytesMax: number
  #bytes = 0
  #closed = false
  readonly #nextTurn = guarded(
    (): void => {
      const wasPaused = this.#bytes >= this.#bytesMax
      this.#bytes = 0
      if (wasPaused && !this.#closed) this.#stream.resume()
    },
    (error) => this.#stream.abort(error),
  )

  /** From now on only this object may pause and resume the stream. */
  constructor(stream: ByteStream, bytesMax: number) {
    this.#stream = stream
    this.#bytesMax = bytesMax
  }

  /** Call it for each chunk that the stream delivers. */
  handleBytes(bytes: number): void {
    if (this.#bytes === 0 && bytes > 0) setImmediate(this.#nextTurn)
    const wasPaused = this.#bytes >= this.#bytesMax
    this.#bytes += bytes
    if (!wasPaused && this.#bytes >= this.#bytesMax) this.#stream.pause()
  }

  close(): void {
    this.#closed = true
  }
}
