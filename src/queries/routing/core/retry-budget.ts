/**
 * Limits the retries of a node: a token bucket, shared by all its queries, that earns 20 % of the
 * requests and 10 tokens a second (after Finagle's RetryBudget, `percentCanRetry` and
 * `minRetriesPerSec`). While one peer fails, every query may move on; while everything fails,
 * retries add at most a fifth to the load.
 */
import { completeOptions, count, decimal, rate } from '../../../base/options/core/ranges.ts'

export const RETRY_BUDGET_OPTIONS = {
  requestRatio: decimal(
    0.2,
    [0, 1],
    'Retries earned by each request. Lower it to limit the extra load while many queries fail.',
  ),
  perSecond: rate(
    10,
    [0, 1_000],
    'Retries earned each second. Raise it for nodes with little traffic.',
  ),
  tokensMax: count(
    100,
    [1, 100_000],
    'Maximum number of saved retries. Raise it to cover longer bursts of failures.',
  ),
}

export type RetryBudgetOptions = { readonly [Name in keyof typeof RETRY_BUDGET_OPTIONS]: number }

export class RetryBudget {
  readonly options: RetryBudgetOptions
  #tokens: number
  #filledAtMs: number | null = null

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<RetryBudgetOptions>> = {}) {
    this.options = completeOptions('retryBudget', RETRY_BUDGET_OPTIONS, options)
    // One second's worth, so that a query can be retried right after the start.
    this.#tokens = Math.min(this.options.tokensMax, this.options.perSecond)
  }

  recordRequest(nowMs: number): void {
    this.#fill(nowMs, this.options.requestRatio)
  }

  /** Takes a token; if there is none, returns false and the retry must not be sent. */
  tryRetry(nowMs: number): boolean {
    this.#fill(nowMs, 0)
    // Sums of fractions may end just below 1, but 5 × 0.2 must allow one retry.
    if (this.#tokens < 1 - 1e-9) return false
    this.#tokens = Math.max(0, this.#tokens - 1)
    return true
  }

  #fill(nowMs: number, earned: number): void {
    const elapsedMs = Math.max(0, nowMs - (this.#filledAtMs ?? nowMs))
    this.#filledAtMs = Math.max(nowMs, this.#filledAtMs ?? nowMs)
    this.#tokens = Math.min(
      this.options.tokensMax,
      this.#tokens + earned + (elapsedMs * this.options.perSecond) / 1000,
    )
  }
}
