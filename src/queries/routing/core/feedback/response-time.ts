/**
 * Estimates the response time of one peer (after Finagle's PeakEwma). A slower answer replaces the
 * estimate at once; a faster one counts by its share of the time since the last answer. Without
 * answers the estimate decays towards 0, so that a peer that was slow is tried again:
 *
 *     estimate = e^(−elapsed / decayMs) × old + (1 − e^(−elapsed / decayMs)) × answer
 *
 * Finagle decays the stored value on every read, so that reading changes the effect of later
 * answers. Here reading changes nothing.
 *
 * Only answers make a peer look faster. Failures are often fast, and an average over them would
 * draw every query to the peer that fails at once. A refusal raises the estimate to at least
 * `refusedFactor` times the average answer, a broken query to at least `brokenPenaltyMs`.
 */
import type { FeedbackOptions } from './options.ts'

type EstimateOptions = Pick<
  FeedbackOptions,
  'decayMs' | 'priorMs' | 'brokenPenaltyMs' | 'refusedFactor'
>

export class ResponseTime {
  readonly #options: EstimateOptions
  /** The estimate at the last outcome, with penalties. */
  #estimateMs: number | null = null
  /** The estimate from answers only, so that penalties do not compound. */
  #answeredMs: number | null = null
  #atMs = -Infinity
  #hasFailed = false

  constructor(options: EstimateOptions) {
    this.#options = options
  }

  /** Returns the estimate, decayed to `nowMs`; null before the first outcome. */
  estimateMs(nowMs: number): number | null {
    return this.#estimateMs === null ? null : this.#estimateMs * this.#share(nowMs)
  }

  /** The time that refusals and broken queries have added to the estimate since the last answer. */
  penaltyMs(nowMs: number): number {
    if (!this.#hasFailed) return 0
    return Math.max(0, (this.#estimateMs ?? 0) - (this.#answeredMs ?? 0)) * this.#share(nowMs)
  }

  recordAnswer(nowMs: number, durationMs: number): void {
    const old = this.#share(nowMs)
    this.#hasFailed = false
    this.#answeredMs = peakAverage(this.#answeredMs, durationMs, old)
    this.#estimateMs = peakAverage(this.#estimateMs, durationMs, old)
    this.#atMs = Math.max(this.#atMs, nowMs)
  }

  recordBroken(nowMs: number, durationMs: number): void {
    this.#raise(nowMs, Math.max(durationMs, this.#options.brokenPenaltyMs))
  }

  /**
   * The peer is healthy but refused: counts as an answer that took `refusedFactor` times as long.
   */
  recordRefused(nowMs: number, durationMs: number): void {
    const { refusedFactor, priorMs } = this.#options
    this.#raise(nowMs, Math.max(durationMs, refusedFactor * (this.#answeredMs ?? priorMs)))
  }

  /**
   * Records a query that was cancelled after `durationMs`. That is only a lower bound of the
   * response time, so it can raise an existing estimate, but never lowers or creates one.
   */
  recordCancelled(nowMs: number, durationMs: number): void {
    const estimateMs = this.estimateMs(nowMs)
    if (estimateMs !== null && durationMs > estimateMs) this.#set(nowMs, durationMs)
  }

  /**
   * Raises the estimate to at least `levelMs` after a failure, and undoes its decay since the last
   * outcome.
   */
  #raise(nowMs: number, levelMs: number): void {
    this.#hasFailed = true
    this.#set(nowMs, Math.max(levelMs, this.#estimateMs ?? 0))
  }

  #set(nowMs: number, estimateMs: number): void {
    this.#estimateMs = estimateMs
    // `#answeredMs` shares the timestamp `#atMs`, so apply its decay before the timestamp advances.
    if (this.#answeredMs !== null) this.#answeredMs *= this.#share(nowMs)
    this.#atMs = Math.max(this.#atMs, nowMs)
  }

  #share(nowMs: number): number {
    return Math.exp(-Math.max(0, nowMs - this.#atMs) / this.#options.decayMs)
  }
}

function peakAverage(heldMs: number | null, durationMs: number, oldShare: number): number {
  return heldMs === null || durationMs >= heldMs
    ? durationMs
    : heldMs * oldShare + durationMs * (1 - oldShare)
}
