/**
 * Waits for a connection while the server has none left, because other programs use them. The
 * server has no line, so this one asks again, at once when a connection of this node becomes free.
 */
import { codeOf } from '../error-fields.ts'
import { cancelledError } from '../../engine-errors.ts'

/** SQLSTATE `too_many_connections`. */
const FULL = '53300'
const WAIT_MS = 10_000
const RETRY_MS = 100

export class ServerRoom {
  /** Those that wait, oldest first. */
  readonly #waiting = new Set<() => void>()

  /** @throws what `connect` throws, after 10 s also that the server is full; ERR_QUERY_CANCELLED */
  async connect<T>(signal: AbortSignal, connect: () => Promise<T>): Promise<T> {
    const untilMs = performance.now() + WAIT_MS
    for (;;) {
      try {
        return await connect()
      } catch (error) {
        if (codeOf(error) !== FULL || performance.now() >= untilMs) throw error
      }
      await this.#pause(signal)
    }
  }

  /** A connection of this node is free. */
  handleFree(): void {
    const [next] = this.#waiting
    next?.()
  }

  async #pause(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, RETRY_MS)
    signal.addEventListener('abort', resolve as () => void, { once: true })
    this.#waiting.add(resolve)
    await promise
    clearTimeout(timer)
    signal.removeEventListener('abort', resolve as () => void)
    this.#waiting.delete(resolve)
    if (signal.aborted) throw cancelledError()
  }
}
