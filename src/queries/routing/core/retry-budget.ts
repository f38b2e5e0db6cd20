/**
 * Limits a node's retries with a token bucket that all its queries share. By default it earns 0.2
 * tokens per request and 10 tokens per second (after Finagle's RetryBudget, `percentCanRetry` and
 * `minRetriesPerSec`). When one peer fails, its queries can fail over. When everything fails,
 * retries add only about a fifth to the load.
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
    // Start with one second's worth of tokens, so that a query can be retried right after start-up.
    this.#tokens = Math.min(this.options.tokensMax, this.options.perSecond)
  }

  recordRequest(nowMs: number): void {
    this.#fill(nowMs, this.options.requestRatio)
  }

  /** Takes a token from the retry budget. If it returns false, the retry must not be sent. */
  tryRetry(nowMs: number): boolean {
    this.#fill(nowMs, 0)
    // Allow for rounding: 5 × 0.2 tokens must permit one retry, even if the sum is just below 1.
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
