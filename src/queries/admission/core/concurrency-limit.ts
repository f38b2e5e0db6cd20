/**
 * Learns how many queries run well at once from their service times (after Netflix's
 * concurrency-limits, Gradient2Limit, with its windows, defaults and guard). If queries take longer
 * than they used to, they are queueing inside the engine, and the limit falls in proportion.
 * Otherwise it rises by its square root, which is the queue that it allows itself.
 *
 *     gradient = max(0.5, min(1, tolerance × long-term / short-term))
 *     limit    = (1 − smoothing) × limit + smoothing × (limit × gradient + √limit)
 *
 * A window is judged after `windowMs` with at least `windowSamplesMin` samples. If less than half
 * of the limit was in use, service times say nothing about it, and it stays. An overload that lasts
 * longer than `longTermMs` gradually counts as normal, as with Gradient2; `limitMax` bounds this.
 *
 * Extension: long and short term are compared per kind of query, and the ratios of a window are
 * combined by their geometric mean. SQL times span five orders of magnitude: with one mean for all,
 * a window with a single report would look like overload. An unknown kind is compared with all
 * kinds together, so that a load without repetitions is judged too, if more roughly.
 *
 * Extension: a query that was cancelled after more than its long-term time counts, since it would
 * have taken even longer. Otherwise a node on which every query misses its deadline would never
 * notice. Other cancelled and failed queries are ignored.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { AdmissionOptions } from './options.ts'

export interface ServiceSample {
  readonly kind: string
  readonly outcome: 'completed' | 'failed' | 'cancelled'
  readonly serviceMs: number
  /** Queries running when this one ended, itself included. */
  readonly inFlight: number
}

/** Long-term service time of one kind, as a mean of logarithms. */
interface Baseline {
  meanLog: number
  samples: number
  /** Time of the first sample. */
  sinceMs: number
  sampledAtMs: number
}

const gradientMin = 0.5
/** Samples of a kind needed to trust its long-term time. */
const baselineSamplesMin = 3
/** A baseline is a plain mean for this many samples and windows (Gradient2's warm-up). */
const warmUpSamples = 10
const warmUpWindows = 10
/** A long-term time far above the current one falls faster than its memory allows (Gradient2). */
const outdatedLog = Math.log(2)
const outdatedStepLog = Math.log(0.95)
const serviceMsMin = 0.01

export class ConcurrencyLimit {
  readonly #options: AdmissionOptions
  /** Baselines by kind, least recently used first. */
  readonly #baselines: RecentMap<string, Baseline>
  /** The baseline of all kinds together. */
  readonly #common: Baseline = { meanLog: 0, samples: 0, sinceMs: 0, sampledAtMs: 0 }
  #estimate: number
  #windowSinceMs: number | null = null
  #windowSamples = 0
  #windowSumLog = 0
  #windowInFlightMax = 0

  constructor(options: AdmissionOptions) {
    this.#options = options
    this.#baselines = new RecentMap(options.kindsMax)
    this.#estimate = options.limitInitial
  }

  get limit(): number {
    return Math.floor(this.#estimate)
  }

  get kinds(): number {
    return this.#baselines.size
  }

  handleSample(nowMs: number, { kind, outcome, serviceMs, inFlight }: ServiceSample): void {
    this.#windowSinceMs ??= nowMs
    this.#windowInFlightMax = Math.max(this.#windowInFlightMax, inFlight)
    if (outcome === 'failed' || !(serviceMs >= 0)) return
    const log = Math.log(Math.max(serviceMsMin, serviceMs))
    const known = this.#baselines.get(kind)
    const baseline =
      known !== undefined && known.samples >= baselineSamplesMin ? known : this.#common
    if (outcome === 'cancelled' && (baseline.samples === 0 || log <= baseline.meanLog)) return
    if (baseline.samples >= baselineSamplesMin) {
      this.#windowSamples++
      this.#windowSumLog += log - baseline.meanLog
    }
    this.#learn(nowMs, log, this.#common)
    const own = known ?? { meanLog: 0, samples: 0, sinceMs: 0, sampledAtMs: 0 }
    this.#baselines.set(kind, own)
    this.#learn(nowMs, log, own)
    if (
      this.#windowSamples >= this.#options.windowSamplesMin &&
      nowMs - this.#windowSinceMs >= this.#options.windowMs
    )
      this.#judge()
  }

  #learn(nowMs: number, log: number, baseline: Baseline): void {
    baseline.samples++
    if (baseline.samples === 1) baseline.sinceMs = nowMs
    // A plain mean at first, over some time, because the shortest queries end first. Then weighted
    // by time, or a busy second would be the whole long term. A rare kind still keeps most of its
    // history.
    const isWarmingUp =
      baseline.samples <= warmUpSamples ||
      nowMs - baseline.sinceMs < warmUpWindows * this.#options.windowMs
    const aged = 1 - Math.exp(-Math.max(0, nowMs - baseline.sampledAtMs) / this.#options.longTermMs)
    const weight = isWarmingUp ? 1 / baseline.samples : Math.min(1 / warmUpSamples, aged)
    baseline.meanLog += weight * (log - baseline.meanLog)
    baseline.sampledAtMs = nowMs
  }

  #judge(): void {
    const { rttTolerance, smoothingRatio, limitMin, limitMax } = this.#options
    const ratioLog = this.#windowSumLog / this.#windowSamples
    const inUse = this.#windowInFlightMax
    this.#windowSinceMs = null
    this.#windowSamples = 0
    this.#windowSumLog = 0
    this.#windowInFlightMax = 0
    if (ratioLog < -outdatedLog) {
      this.#common.meanLog += outdatedStepLog
      for (const baseline of this.#baselines.values()) baseline.meanLog += outdatedStepLog
    }
    if (inUse < this.#estimate / 2) return
    const gradient = Math.max(gradientMin, Math.min(1, rttTolerance * Math.exp(-ratioLog)))
    const next = this.#estimate * gradient + Math.sqrt(this.#estimate)
    this.#estimate = Math.max(
      limitMin,
      Math.min(limitMax, (1 - smoothingRatio) * this.#estimate + smoothingRatio * next),
    )
  }
}
