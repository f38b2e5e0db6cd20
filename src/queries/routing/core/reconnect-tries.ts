/**
 * Decides whether and when to retry a query after the connection to its copy broke. The copy is
 * often fine: a restarting node replaces its connections, and networks drop some.
 *
 * Use it only for queries that are safe to run twice or have not started. The pause doubles with
 * each retry, and each retry takes a token from the retry budget, so that a dead copy with many
 * clients is not flooded.
 */
import type { RetryBudget } from './retry-budget.ts'

/**
 * A read is not retried once this many connections have broken while carrying it, because the read
 * itself may be crashing the nodes.
 */
export const BREAKS_MAX = 2
const FIRST_PAUSE_MS = 50
/** Maximum total time for a query's reconnect attempts. After that, the copy counts as failed. */
export const RECONNECT_MS_MAX = 3_000
/** Share of a query's remaining time that reconnecting may use. The rest is left for running it. */
const TIME_SHARE = 0.25

export class ReconnectTries {
  readonly #budget: Pick<RetryBudget, 'tryRetry'>
  readonly #untilMs: number
  #pauseMs = FIRST_PAUSE_MS
  #breaks = 0

  /** Create it when the query's first attempt has failed. */
  constructor(nowMs: number, deadlineMs: number, budget: Pick<RetryBudget, 'tryRetry'>) {
    this.#budget = budget
    this.#untilMs = nowMs + Math.min(RECONNECT_MS_MAX, TIME_SHARE * (deadlineMs - nowMs))
  }

  /**
   * Returns the pause before the next retry, or null if the query must fail. `breaks` is the number
   * of connections that broke during the last attempt while they carried the query.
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
