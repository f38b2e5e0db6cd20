/**
 * Limits how many callers do something at once. The others wait in a queue, first in, first out. A
 * released slot passes directly to the oldest waiter, so that a newcomer cannot overtake it.
 */
import { MeshError } from './errors.ts'

/** Returns a slot. Further calls do nothing. */
export type Release = () => void

export interface SemaphoreOptions {
  readonly slots: number
  /** Longest queue. Use `Infinity` only where something else bounds the number of callers. */
  readonly waitingMax: number
  /** Creates the error for a caller that finds the queue full. Default: ERR_OVERLOADED. */
  readonly fullError?: (waiting: number) => Error
  /** Creates the error for a caller whose signal aborts. Default: the signal's reason. */
  readonly abortError?: () => Error
  /** Runs before a caller has to wait, and may release a slot that its holder does not use. */
  readonly reclaim?: () => void
}

/**
 * V8 keeps the entries of a Set alive long after they were deleted. A waiter that leaves the queue
 * therefore drops `settle`, which refers to its caller's data.
 */
interface Waiter {
  settle: ((outcome: Release | Error) => void) | null
}

export class Semaphore {
  readonly #options: SemaphoreOptions
  readonly #queue = new Set<Waiter>()
  #taken = 0
  /** Null until `close` is called. */
  #closedError: (() => Error) | null = null
  readonly #drained = Promise.withResolvers<void>()

  constructor(options: SemaphoreOptions) {
    this.#options = options
  }

  get taken(): number {
    return this.#taken
  }

  get waiting(): number {
    return this.#queue.size
  }

  /** Whether all slots are taken and the queue is at its limit. */
  get isFull(): boolean {
    return this.#taken >= this.#options.slots && this.#queue.size >= this.#options.waitingMax
  }

  /** Takes a free slot without waiting. Returns null if there is none, and after `close`. */
  tryAcquire(): Release | null {
    if (this.#closedError !== null || this.#taken >= this.#options.slots) return null
    this.#taken++
    return this.#newRelease()
  }

  /**
   * Takes a slot, and waits for one if necessary. An abort after the slot was granted has no
   * effect: the caller gets the slot and must release it.
   * @throws the error of `close`, `abortError`, `fullError` or `refuseWaiting`
   */
  acquire(signal?: AbortSignal): Promise<Release> {
    if (this.#closedError !== null) return Promise.reject(this.#closedError())
    if (signal?.aborted === true) return Promise.reject(this.#abortError(signal))
    const { slots, reclaim, fullError = overloadedError } = this.#options
    if (this.#taken >= slots) reclaim?.()
    if (this.isFull) return Promise.reject(fullError(this.#queue.size))
    const release = this.tryAcquire()
    return release === null ? this.#wait(signal) : Promise.resolve(release)
  }

  /**
   * Holds a slot until `call` has settled. If a slot is free, `call` starts before `run` returns.
   * @throws the errors of `acquire` and of `call`
   */
  async run<T>(call: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const free = signal?.aborted === true ? null : this.tryAcquire()
    const release = free ?? (await this.acquire(signal))
    try {
      return await call()
    } finally {
      release()
    }
  }

  /** Rejects the callers that wait now. Later callers may wait again. */
  refuseWaiting(error: Error): void {
    for (const waiter of [...this.#queue]) waiter.settle?.(error)
  }

  /** Rejects all waiting and later callers. Resolves when every slot has been released. */
  async close(closedError: () => Error): Promise<void> {
    this.#closedError = closedError
    this.refuseWaiting(closedError())
    if (this.#taken > 0) await this.#drained.promise
  }

  #wait(signal: AbortSignal | undefined): Promise<Release> {
    return new Promise((resolve, reject) => {
      const onAbort = (): void => waiter.settle?.(this.#abortError(signal))
      const waiter: Waiter = {
        settle: (outcome) => {
          waiter.settle = null
          this.#queue.delete(waiter)
          signal?.removeEventListener('abort', onAbort)
          if (typeof outcome === 'function') resolve(outcome)
          else reject(outcome)
        },
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      this.#queue.add(waiter)
    })
  }

  #newRelease(): Release {
    let isReleased = false
    return () => {
      if (isReleased) return
      isReleased = true
      const [oldest] = this.#queue
      if (oldest !== undefined) {
        oldest.settle?.(this.#newRelease())
        return
      }
      this.#taken--
      if (this.#taken === 0 && this.#closedError !== null) this.#drained.resolve()
    }
  }

  #abortError(signal: AbortSignal | undefined): Error {
    return this.#options.abortError?.() ?? (signal?.reason as Error)
  }
}

function overloadedError(waiting: number): MeshError {
  return new MeshError('ERR_OVERLOADED', `${waiting} calls wait for their turn, which is the limit`)
}
