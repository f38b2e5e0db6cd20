/**
 * Decides whether the host is overloaded, for one set of CPU and memory thresholds. The node has
 * one set, and each database may have its own: a dashboard database may tolerate a busier host than
 * a sign-in database.
 *
 * CPU and memory each have hysteresis. An overload begins at the threshold. It ends once the value
 * has stayed at least `leaveMarginPercent` below the threshold for `dwellMs`. So a load that hovers
 * around the threshold does not flap. The end is checked at each reading and not by a timer,
 * because missing readings do not prove that the load is gone.
 *
 * A drill (`rdb drill`) replaces the measured load with fixed values. A drill takes effect at once
 * and has no after-effect, because the hysteresis keeps tracking only the measured load.
 */
import { leavePercentOf } from './options.ts'
import type { LoadThresholds } from './types.ts'
import { excessText, roundBeside } from './overload-text.ts'

/** The simulated load of a drill (`rdb drill`). A null field means: use the measured value. */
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

  /**
   * Takes a new measurement. `cpuPercent` is null while there are too few readings to tell
   * sustained load from a short spike.
   */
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

/** Tracks whether one value, CPU or memory usage, is over its threshold, with hysteresis. */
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
