/**
 * Detects a CPU burst ("strain") faster than the overload check, which needs two seconds. The node
 * takes quick CPU samples ("glances"). Reads go to peers while each of the last four samples is
 * above the threshold, and return with the first sample below it. A spike of half a second is too
 * short to trigger this. Strain is neither reported to peers nor logged.
 */

/** Interval between two quick CPU samples. The four samples that detect a burst take 0.7 s. */
export const GLANCE_MS = 175
const GLANCES = 4
/** The moving mean of the node's wait for a CPU covers about this many samples. */
const WAIT_GLANCES = 4
/** A node that uses more than this share of its host's busy CPU time is the main user. */
const OWN_SHARE_MAX = 2 / 3

/** A quick sample of CPU usage, which covers the time since the previous sample. */
export interface Glance {
  readonly cpuPercent: number
  /** The mean time that this thread has waited for a CPU after it woke; null if unknown. */
  readonly waitMs: number | null
  /** The cores that the node's own process has used. Default: 0. */
  readonly ownCores?: number
}

export class Strain {
  readonly #percents: number[] = []
  readonly #ownCores: number[] = []
  /** True from the start of CPU sampling until its first sample. load-driver.ts sets it. */
  isAwaited = false
  /** The lowest CPU usage among the samples of the last 0.7 s; 0 until there are four samples. */
  leastPercent = 0
  meanPercent = 0
  /** The highest CPU usage among the samples of the last 0.7 s; null if there is no sample. */
  peakPercent: number | null = null
  /** Moving mean of the time that the node's thread waits for a CPU each time it wakes up. */
  waitMs = 0

  handleGlance({ cpuPercent, waitMs, ownCores = 0 }: Glance): void {
    const percents = this.#percents
    if (percents.push(cpuPercent) > GLANCES) percents.shift()
    this.leastPercent = percents.length < GLANCES ? 0 : Math.min(...percents)
    // The kernel accounts cgroup CPU time late, so one sample may be well above or below 100 %.
    this.meanPercent = Math.min(100, meanOf(percents))
    this.peakPercent = Math.max(...percents)
    if (this.#ownCores.push(ownCores) > GLANCES) this.#ownCores.shift()
    if (waitMs !== null) this.waitMs += (waitMs - this.waitMs) / WAIT_GLANCES
  }

  /** Whether a recent CPU sample was above the threshold, mostly because of the node's process. */
  isFilledByNode(thresholdPercent: number, cores: number): boolean {
    if ((this.peakPercent ?? 0) <= thresholdPercent) return false
    return meanOf(this.#ownCores) > (OWN_SHARE_MAX * cores * this.meanPercent) / 100
  }

  /** Forgets all CPU samples. Called when sampling stops or was interrupted. */
  clear(): void {
    this.#percents.length = this.leastPercent = this.meanPercent = this.waitMs = 0
    this.#ownCores.length = 0
    this.peakPercent = null
  }
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, one) => sum + one) / values.length
}
