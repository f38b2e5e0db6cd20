/**
 * Decides whether a query goes to its copies again after a connection to them broke, and when. The
 * copy is often well: a restarting node replaces its connections, and networks drop some.
 *
 * Only for queries that may run twice or have not started. The pauses double, and each try takes a
 * token of the retry budget, so a lost copy with many clients gets few tries.
 */
import type { RetryBudget } from './retry-budget.ts'

/**
 * After a read broke this many connections no node gets it again: the read may be what broke them.
 */
export const BREAKS_MAX = 2
const FIRST_PAUSE_MS = 50
/** Longest time for all tries of a query. A copy that is gone for longer has failed. */
export const RECONNECT_MS_MAX = 3_000
/** Share of the query's remaining time for its tries; the last one needs time for the answer. */
const TIME_SHARE = 0.25

export class ReconnectTries {
  readonly #budget: Pick<RetryBudget, 'tryRetry'>
  readonly #untilMs: number
  #pauseMs = FIRST_PAUSE_MS
  #breaks = 0

  /** Starts when the first try has failed. */
  constructor(nowMs: number, deadlineMs: number, budget: Pick<RetryBudget, 'tryRetry'>) {
    this.#budget = budget
    this.#untilMs = nowMs + Math.min(RECONNECT_MS_MAX, TIME_SHARE * (deadlineMs - nowMs))
  }

  /**
   * Returns the pause before the next try, or null if the query must fail. `breaks`: connections
   * that broke in the last try while they carried the query.
   */
  handleFailure(nowMs: number, breaks: number): number | null {
    this.#breaks += breaks
    const pauseMs = this.#pauseMs
    if (this.#breaks >= BREAKS_MAX || nowMs + pauseMs > this.#untilMs) return null
    if (!this.#budget.tryRetry(nowMs)) return null
    this.#pauseMs *= 2
    return pauseMs
  }
}
