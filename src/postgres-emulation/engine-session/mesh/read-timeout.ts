/**
 * The `statement_timeout` of a read. As in PostgreSQL, it starts anew with each fetch of rows.
 * A request's own deadline would also count the pauses of the client.
 */
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Cursor } from './open-cursors.ts'

export class ReadTimeout {
  /** Cancels the read. */
  readonly signal: AbortSignal
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #late = new AbortController()
  #leftMs: number

  constructor(clock: Clock, timeoutMs: number, cancel: AbortSignal) {
    this.signal = anySignal([cancel, this.#late.signal])
    this.#clock = clock
    this.#timeoutMs = timeoutMs
    this.#leftMs = timeoutMs
  }

  /** @throws MeshError ERR_QUERY_TIMEOUT, and the errors of the work */
  async during<T>(work: () => Promise<T>): Promise<T> {
    const startMs = this.#clock.nowMs()
    const timer = this.#clock.setTimer(Math.max(0, this.#leftMs), () => this.#late.abort())
    try {
      return await work()
    } catch (cause) {
      const isCancelled = cause instanceof MeshError && cause.code === 'ERR_QUERY_CANCELLED'
      if (!isCancelled || !this.#late.signal.aborted) throw cause
      const message = `the deadline passed after ${this.#timeoutMs} ms`
      throw new MeshError('ERR_QUERY_TIMEOUT', message, { details: cause.details, cause })
    } finally {
      timer.cancel()
      this.#leftMs -= this.#clock.nowMs() - startMs
    }
  }

  limit(cursor: Required<Cursor>): Cursor {
    return {
      fetch: async (rowsMax, formats) => {
        const fetched = await this.during(() => cursor.fetch(rowsMax, formats))
        if (fetched.rows >= rowsMax) this.#leftMs = this.#timeoutMs
        return fetched
      },
      hold: () => this.during(() => cursor.hold()),
      close: () => cursor.close(),
      keepAlive: () => cursor.keepAlive(),
    }
  }
}
