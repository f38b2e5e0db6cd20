/**
 * Retries connecting while other programs use all of the server's connections. The server has no
 * queue, so callers retry on a timer, or at once when this node releases a connection.
 */
import { codeOf } from '../error-fields.ts'
import { cancelledError } from '../../engine-errors.ts'

/** SQLSTATE `too_many_connections`. */
const FULL = '53300'
const WAIT_MS = 10_000
const RETRY_MS = 100

export function isFull(error: unknown): boolean {
  return codeOf(error) === FULL
}

export class FullServerRetry {
  /** Waiting callers, oldest first. */
  readonly #waiting = new Set<() => void>()

  /**
   * @throws the errors of `connect` (`too_many_connections` only after 10 s); ERR_QUERY_CANCELLED
   */
  async connect<T>(signal: AbortSignal, connect: () => Promise<T>): Promise<T> {
    const untilMs = performance.now() + WAIT_MS
    for (;;) {
      try {
        return await connect()
      } catch (error) {
        if (!isFull(error) || performance.now() >= untilMs) throw error
      }
      await this.#pause(signal)
    }
  }

  /** Wakes the oldest waiter, because this node has released a connection. */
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
