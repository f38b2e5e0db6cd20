import type { Clock, Timer } from './clock.ts'
import { reportUnexpected, AFTER_BUG_MS } from '../background.ts'

/**
 * One timer for many deadlines, most of which never come due. A query that ends cancels nothing;
 * when the timer fires, the owner checks the queries that are left. A timer for each query would
 * take a third of the time that the protocol spends on a small query.
 */
export class Alarm {
  readonly #clock: Clock
  readonly #onDue: (nowMs: number) => number | null
  #timer: Timer | null = null
  #atMs = Infinity

  /** `onDue` handles the deadlines that have passed, and returns the next one, or null. */
  constructor(clock: Clock, onDue: (nowMs: number) => number | null) {
    this.#clock = clock
    this.#onDue = onDue
  }

  /** Calls `onDue` at `atMs` or earlier. */
  set(atMs: number): void {
    if (atMs >= this.#atMs) return
    this.#timer?.cancel()
    this.#atMs = atMs
    this.#timer = this.#clock.setTimer(atMs - this.#clock.nowMs(), () => {
      this.#timer = null
      this.#atMs = Infinity
      try {
        const nextMs = this.#onDue(this.#clock.nowMs())
        if (nextMs !== null) this.set(nextMs)
      } catch (error) {
        // The other deadlines must still come due.
        reportUnexpected(error, () => this.set(this.#clock.nowMs() + AFTER_BUG_MS))
      }
    })
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#atMs = Infinity
  }
}
