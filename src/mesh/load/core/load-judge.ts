/**
 * Decides whether a load is too high for one set of thresholds. A node has one set, and databases
 * may have their own: a copy that serves dashboards may run the host hotter than one that serves
 * sign-ins.
 *
 * Each measure has hysteresis: overload begins at the threshold and ends after a whole `dwellMs` at
 * or below the threshold less `leaveMarginPercent`. A load that hovers at the threshold thus
 * changes nothing. The dwell is checked with each reading, not by a timer: silence from the sampler
 * does not prove that the load is gone.
 *
 * A fire drill pins the reported load. It counts at once and leaves no trace, because the watches
 * keep following the measured load.
 */
import { leavePercentOf } from './options.ts'
import type { LoadThresholds } from './types.ts'
import { excessText, roundBeside } from './overload-text.ts'

/** A load pinned by a fire drill; null leaves a measure as it is. */
export interface PinnedLoad {
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
}

export class LoadJudge {
  readonly thresholds: LoadThresholds
  readonly #cpuWatch: OverloadWatch
  readonly #memoryWatch: OverloadWatch

  constructor(thresholds: LoadThresholds) {
    this.thresholds = thresholds
    this.#cpuWatch = new OverloadWatch(thresholds.cpuPercent, thresholds)
    this.#memoryWatch = new OverloadWatch(thresholds.memoryPercent, thresholds)
  }

  /** `cpuPercent` is null while there are too few readings to tell a load from a peak. */
  handleMeasured(
    nowMs: number,
    {
      cpuPercent,
      memoryPercent,
    }: { readonly cpuPercent: number | null; readonly memoryPercent: number },
  ): void {
    if (cpuPercent !== null) this.#cpuWatch.handleValue(nowMs, cpuPercent)
    this.#memoryWatch.handleValue(nowMs, memoryPercent)
  }

  isOverloaded(drill: PinnedLoad | null): boolean {
    return this.#isCpuOverloaded(drill) || this.#isMemoryOverloaded(drill)
  }

  /** Returns a text such as "CPU 85% exceeds threshold 80%"; null if not overloaded. */
  reason(
    reported: Pick<LoadThresholds, 'cpuPercent' | 'memoryPercent'>,
    drill: PinnedLoad | null,
  ): string | null {
    if (!this.isOverloaded(drill)) return null
    const mark = (pinned: number | null = null): string => (pinned === null ? '' : ' (fire drill)')
    const reasons: string[] = []
    if (this.#isCpuOverloaded(drill))
      reasons.push(this.#cpuWatch.describe('CPU', reported.cpuPercent) + mark(drill?.cpuPercent))
    if (this.#isMemoryOverloaded(drill))
      reasons.push(
        this.#memoryWatch.describe('memory', reported.memoryPercent) + mark(drill?.memoryPercent),
      )
    return reasons.join(' and ')
  }

  #isCpuOverloaded(drill: PinnedLoad | null): boolean {
    const pinned = drill?.cpuPercent ?? null
    return pinned === null ? this.#cpuWatch.overloaded : pinned >= this.thresholds.cpuPercent
  }

  #isMemoryOverloaded(drill: PinnedLoad | null): boolean {
    const pinned = drill?.memoryPercent ?? null
    return pinned === null ? this.#memoryWatch.overloaded : pinned >= this.thresholds.memoryPercent
  }
}

/** Compares one measure with its threshold, with hysteresis. */
class OverloadWatch {
  readonly #enterPercent: number
  readonly #leavePercent: number
  readonly #dwellMs: number
  #lowSinceMs: number | null = null
  #overloaded = false

  constructor(enterPercent: number, { leaveMarginPercent, dwellMs }: LoadThresholds) {
    this.#enterPercent = enterPercent
    this.#leavePercent = leavePercentOf(enterPercent, leaveMarginPercent)
    this.#dwellMs = dwellMs
  }

  get overloaded(): boolean {
    return this.#overloaded
  }

  handleValue(nowMs: number, percent: number): void {
    if (percent >= this.#enterPercent) this.#overloaded = true
    if (!this.#overloaded || percent > this.#leavePercent) {
      this.#lowSinceMs = null
      return
    }
    this.#lowSinceMs ??= nowMs
    if (nowMs - this.#lowSinceMs < this.#dwellMs) return
    this.#overloaded = false
    this.#lowSinceMs = null
  }

  describe(measure: string, percent: number): string {
    if (percent >= this.#enterPercent) return excessText(measure, percent, this.#enterPercent)
    const shown = roundBeside(percent, this.#enterPercent)
    return `${measure} is down to ${shown}% after a peak, and must stay at or below ${Number(this.#leavePercent.toFixed(2))}% for ${this.#dwellMs / 1000} s`
  }
}
