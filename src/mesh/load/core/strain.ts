/**
 * The CPU of the last moments. An overload is declared after two seconds, and then lasts. Reads
 * should not wait that long: they leave while the CPU has been over its threshold in each of the
 * last few glances, and return with the first that is not. A peak of half a second fills too few.
 * A strain is neither reported to peers nor logged.
 */

/** Four glances take 0.7 s. */
export const GLANCE_MS = 175
const GLANCES = 4
/** The node's wait for the CPU is the mean of about this many glances. */
const WAIT_GLANCES = 4

/** A quick reading of the CPU, which covers the time since the previous one. */
export interface Glance {
  readonly cpuPercent: number
  /** The mean time that this thread has waited for a CPU after it woke; null if unknown. */
  readonly waitMs: number | null
}

export class Strain {
  readonly #percents: number[] = []
  /** The CPU has been at least this high for 0.7 s. */
  leastPercent = 0
  meanPercent = 0
  /** The most that it has been in that time; null without a glance. */
  peakPercent: number | null = null
  /** The time that this node waits for a CPU each time that it wakes. */
  waitMs = 0

  handleGlance({ cpuPercent, waitMs }: Glance): void {
    const percents = this.#percents
    if (percents.push(cpuPercent) > GLANCES) percents.shift()
    this.leastPercent = percents.length < GLANCES ? 0 : Math.min(...percents)
    // A quota is charged late, so a single glance may lie well above or below 100 %.
    this.meanPercent = Math.min(100, percents.reduce((sum, one) => sum + one) / percents.length)
    this.peakPercent = Math.max(...percents)
    if (waitMs !== null) this.waitMs += (waitMs - this.waitMs) / WAIT_GLANCES
  }

  /** The glances have ended. */
  clear(): void {
    this.#percents.length = this.leastPercent = this.meanPercent = this.waitMs = 0
    this.peakPercent = null
  }
}
