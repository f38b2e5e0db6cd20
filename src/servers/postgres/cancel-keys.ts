/**
 * Finds the session that a cancel request names. The keys are secrets: a key is enough to cancel
 * the queries of its session.
 */
import { createHash, randomBytes, randomInt, timingSafeEqual } from 'node:crypto'

/** Clients of protocol 3.0 expect exactly 4 bytes; later versions accept up to 256. */
const SHORT_KEY_BYTES = 4
const LONG_KEY_BYTES = 32
const PROCESS_ID_MAX = 0x7fff_ffff

export interface CancelKey {
  readonly processId: number
  readonly key: Buffer
}

export class CancelKeys {
  readonly #sessions = new Map<number, { readonly key: Buffer; readonly cancel: () => void }>()
  #lastId = randomInt(PROCESS_ID_MAX)

  /** Registers a session. `minor` is the minor version of the client's protocol. */
  add(minor: number, cancel: () => void): CancelKey {
    do this.#lastId = (this.#lastId % PROCESS_ID_MAX) + 1
    while (this.#sessions.has(this.#lastId))
    const key = randomBytes(minor >= 2 ? LONG_KEY_BYTES : SHORT_KEY_BYTES)
    this.#sessions.set(this.#lastId, { key, cancel })
    return { processId: this.#lastId, key }
  }

  delete(processId: number): void {
    this.#sessions.delete(processId)
  }

  /** Cancels if the key is right, and returns whether it is. All wrong keys take equally long. */
  cancel({ processId, key }: CancelKey): boolean {
    const session = this.#sessions.get(processId)
    const isRight = timingSafeEqual(digest(key), digest(session?.key ?? Buffer.alloc(0)))
    if (session === undefined || !isRight) return false
    session.cancel()
    return true
  }
}

/** Hashes a key, so that keys of any length can be compared in constant time. */
function digest(key: Buffer): Buffer {
  return createHash('sha256').update(key).digest()
}
