/**
 * Limits how many threads of libuv's pool run DuckDB calls, over all databases of the process. A
 * call blocks its thread until it ends. Files, DNS look-ups and cryptography use the same pool, so
 * one thread is reserved for them. `UV_THREADPOOL_SIZE`, which libuv reads at process start, makes
 * the pool larger.
 */
import { cancelledError } from '../../engine-errors.ts'
import { Semaphore } from '../../../base/semaphore.ts'

const POOL_SIZE_DEFAULT = 4
const POOL_SIZE_MAX = 1024

export class EngineThreads {
  readonly #slots: Semaphore
  readonly #count: number
  readonly #pool: EngineThreads | null

  constructor(slots: number, pool: EngineThreads | null = null) {
    this.#count = slots
    this.#pool = pool
    // The number of connections and file tables bounds the queue.
    this.#slots = new Semaphore({ slots, waitingMax: Infinity, abortError: cancelledError })
  }

  /** Returns the threads for one database, which leave a fifth of these to the others. */
  share(): EngineThreads {
    return new EngineThreads(this.#count - Math.floor(this.#count / 5), this)
  }

  get waiting(): number {
    return this.#slots.waiting
  }

  /**
   * Runs the call when a thread is free, first in, first out. The signal only ends the wait: a call
   * that finds a free thread runs even if its signal has aborted.
   * @throws MeshError ERR_QUERY_CANCELLED while waiting
   */
  async run<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
    const release = await (this.#slots.tryAcquire() ?? this.#slots.acquire(signal))
    try {
      return await (this.#pool === null ? call() : this.#pool.run(signal, call))
    } finally {
      release()
    }
  }
}

export function threadsForQueries(poolSizeText: string | undefined): number {
  const size = Number.parseInt(poolSizeText ?? '', 10)
  return Math.max(
    1,
    (Number.isNaN(size) || size < 1 ? POOL_SIZE_DEFAULT : Math.min(size, POOL_SIZE_MAX)) - 1,
  )
}

export const engineThreads: EngineThreads = new EngineThreads(
  threadsForQueries(process.env.UV_THREADPOOL_SIZE),
)
