/**
 * Limits the sessions that have a connection of the pool. The others wait, first in, first out. A
 * connection serves only its own login, so a waiter with that login may overtake, which saves a new
 * connection.
 */
import { notStarted } from '../../../base/errors.ts'
import type { Release } from '../../../base/semaphore.ts'
import { cancelledError, closedError } from '../../engine-errors.ts'

const WAITING_MAX = 10_000
/** The oldest waiter is served at least this often, whatever its login. */
const OVERTAKING_MS = 20

interface Waiter {
  readonly login: string
  readonly sinceMs: number
  /** Null once it has left the queue, since V8 keeps deleted entries of a Set alive for long. */
  settle: ((outcome: Release | Error) => void) | null
}

export class LinkQueue {
  readonly #slots: () => number
  readonly #waiters = new Set<Waiter>()
  #taken = 0
  #oldestServedMs = 0
  #isClosed = false

  /** Call `serve` when the number of slots may have grown. */
  constructor(slots: () => number) {
    this.#slots = slots
  }

  get waiting(): number {
    return this.#waiters.size
  }

  /** Negative while more slots are taken than there are. */
  get free(): number {
    return this.#slots() - this.#taken
  }

  get longestWaitMs(): number {
    const [oldest] = this.#waiters
    return oldest === undefined ? 0 : performance.now() - oldest.sinceMs
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, ERR_NOT_SERVING */
  async acquire(login: string, signal: AbortSignal): Promise<Release> {
    if (this.#isClosed) throw closedError()
    if (signal.aborted) throw cancelledError()
    if (this.waiting === 0 && this.free > 0) return this.#take(login)
    if (this.waiting >= WAITING_MAX)
      throw notStarted(
        'ERR_OVERLOADED',
        `All ${this.#taken} connections to the database server are in use, and ${this.waiting} sessions wait for one.`,
      )
    return await new Promise((resolve, reject) => {
      const onAbort = (): void => waiter.settle?.(cancelledError())
      const waiter: Waiter = {
        login,
        sinceMs: performance.now(),
        settle: (outcome) => {
          waiter.settle = null
          this.#waiters.delete(waiter)
          signal.removeEventListener('abort', onAbort)
          if (typeof outcome === 'function') resolve(outcome)
          else reject(outcome)
        },
      }
      signal.addEventListener('abort', onAbort, { once: true })
      this.#waiters.add(waiter)
    })
  }

  /** Gives the free slots to waiters. `freed` is the login of a connection that has become idle. */
  serve(freed?: string): void {
    while (this.waiting > 0 && this.free > 0) {
      const next = this.#next(freed)
      next.settle?.(this.#take(next.login))
    }
  }

  close(): void {
    this.#isClosed = true
    for (const waiter of this.#waiters) waiter.settle?.(closedError())
  }

  #next(freed: string | undefined): Waiter {
    const nowMs = performance.now()
    if (nowMs - this.#oldestServedMs < OVERTAKING_MS)
      for (const waiter of this.#waiters) if (waiter.login === freed) return waiter
    this.#oldestServedMs = nowMs
    return this.#waiters.values().next().value as Waiter
  }

  #take(login: string): Release {
    let isReleased = false
    this.#taken++
    return () => {
      if (isReleased) return
      isReleased = true
      this.#taken--
      this.serve(login)
    }
  }
}
