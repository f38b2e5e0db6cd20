/**
 * Keeps a cancel request from hitting a later statement. The request travels apart from the
 * session's connection, and the server cancels whatever runs when the request arrives. So messages
 * that the session writes after a request wait here until the server has the request.
 */
import { background, type Ending } from '../../../base/background.ts'

/** Above this, the session is asked to stop writing. */
const HELD_BYTES_MAX = 64 << 10

export interface CancelBarrierDeps {
  /** Sends a cancel request. Settles when the server has it, or after a timeout. */
  readonly cancel: () => Promise<unknown>
  /** Writes past the barrier. Returns false when the server takes no more. */
  readonly write: (messages: Buffer) => boolean
  readonly handleDrained: () => void
  readonly fail: Ending
}

export class CancelBarrier {
  readonly #deps: CancelBarrierDeps
  #inFlight = 0
  /** Messages, and the cancel requests that are meant for them, in the session's order. */
  readonly #held: Array<Buffer | PromiseWithResolvers<void>> = []
  #heldBytes = 0

  constructor(deps: CancelBarrierDeps) {
    this.#deps = deps
  }

  /** Whether a request is in flight, so that messages must go to `hold`. */
  get isClosed(): boolean {
    return this.#inFlight > 0
  }

  /** Resolves when the server has the request, or the wait for that has ended. Never rejects. */
  cancel(): Promise<void> {
    const request = Promise.withResolvers<void>()
    if (this.#held.length === 0) this.#send(request)
    else this.#held.push(request)
    return request.promise
  }

  /** Returns false if the session must wait for `handleDrained`. */
  hold(messages: Buffer): boolean {
    this.#held.push(Buffer.from(messages))
    this.#heldBytes += messages.length
    return this.#heldBytes <= HELD_BYTES_MAX
  }

  /** Drops what waits, because the session has left the connection. */
  clear(): void {
    for (const item of this.#held.splice(0)) if (!Buffer.isBuffer(item)) item.resolve()
    this.#heldBytes = 0
  }

  #send({ resolve }: PromiseWithResolvers<void>): void {
    this.#inFlight++
    const sent = this.#deps.cancel().finally(() => {
      resolve()
      if (--this.#inFlight === 0) this.#pass()
    })
    background(sent, this.#deps.fail)
  }

  #pass(): void {
    const wasFull = this.#heldBytes > HELD_BYTES_MAX
    let takesMore = true
    for (let item = this.#held[0]; item !== undefined; item = this.#held[0]) {
      if (Buffer.isBuffer(item) && this.isClosed) break
      this.#held.shift()
      if (Buffer.isBuffer(item)) {
        this.#heldBytes -= item.length
        takesMore = this.#deps.write(item)
      } else this.#send(item)
    }
    if (wasFull && takesMore && this.#heldBytes <= HELD_BYTES_MAX) this.#deps.handleDrained()
  }
}
