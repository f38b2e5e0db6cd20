/**
 * Decides when a read that has no answer yet is also sent to a second peer (hedged requests; Dean
 * and Barroso, "The Tail at Scale", CACM 2013).
 *
 * The second request is sent after the p99 of recent response times, or after a configured time if
 * that is shorter. Hedges are limited to a share of all requests, because under load they would
 * otherwise multiply and add to that load. Queries that may write are never hedged.
 */
import { completeOptions, count, decimal, duration } from '../../../base/options/core/ranges.ts'

export const HEDGING_OPTIONS = {
  afterMs: duration(
    0,
    [0, 600_000],
    'Send a read to a second peer if its first row takes longer than this, or than recent reads usually take; 0ms turns this off. Set it to shorten the slowest reads.',
  ),
  quantile: decimal(
    0.99,
    [0.5, 1],
    'Quantile of recent response times after which a read is hedged. Lower it to shorten more slow reads at the cost of extra queries.',
  ),
  requestRatio: decimal(
    0.05,
    [0, 1],
    'Hedges earned by each forwarded read. Raise it to allow more extra queries.',
  ),
  tokensMax: count(
    20,
    [1, 10_000],
    'Maximum number of saved hedges. Raise it to cover longer bursts of slow answers.',
  ),
}

export type HedgingOptions = { readonly [Name in keyof typeof HEDGING_OPTIONS]: number }

/** Number of recent response times kept for computing the hedging delay. */
const TIMES_MAX = 512
/** Minimum number of response times for computing the quantile. With fewer, `afterMs` is used. */
const TIMES_MIN = 64
/** The quantile of response times is recomputed after this many responses. */
const RECOMPUTE_AFTER = 64

export class Hedging {
  readonly options: HedgingOptions
  readonly #timesMs = new Float64Array(TIMES_MAX)
  #count = 0
  #sinceComputed = 0
  #quantileMs = Infinity
  #tokens: number

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<HedgingOptions>> = {}) {
    this.options = completeOptions('hedging', HEDGING_OPTIONS, options)
    this.#tokens = Math.min(1, this.options.tokensMax)
  }

  get isOn(): boolean {
    return this.options.afterMs > 0
  }

  /** How long to wait before a read is also sent to a second peer; null if hedging is off. */
  get delayMs(): number | null {
    return this.isOn ? Math.min(this.options.afterMs, this.#quantileMs) : null
  }

  /**
   * Records that a read was sent to a peer, which adds a fraction of a token to the hedge budget.
   */
  handleRequest(): void {
    this.#tokens = Math.min(this.options.tokensMax, this.#tokens + this.options.requestRatio)
  }

  /** Records a response time: from sending the first attempt until the first row arrived. */
  handleAnswer(elapsedMs: number): void {
    if (!(elapsedMs >= 0 && elapsedMs < Infinity)) return
    this.#timesMs[this.#count % TIMES_MAX] = elapsedMs
    this.#count++
    if (
      this.#count < TIMES_MIN ||
      (++this.#sinceComputed < RECOMPUTE_AFTER && this.#quantileMs !== Infinity)
    )
      return
    this.#sinceComputed = 0
    const sorted = this.#timesMs.slice(0, Math.min(this.#count, TIMES_MAX)).sort()
    this.#quantileMs = sorted[
      Math.min(sorted.length - 1, Math.floor(this.options.quantile * sorted.length))
    ] as number
  }

  /** Takes a token from the hedge budget. If it returns false, the hedge must not be sent. */
  tryHedge(): boolean {
    // Allow for rounding: fractions that should add up to 1 may end just below it.
    if (!this.isOn || this.#tokens < 1 - 1e-9) return false
    this.#tokens = Math.max(0, this.#tokens - 1)
    return true
  }
}
