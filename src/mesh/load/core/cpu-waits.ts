/**
 * Records how long the node has waited for a CPU in the last five minutes, for `rdb doctor`. Only
 * the 10 s periods in which the node waited longer than it ran are counted, so that calm minutes do
 * not hide a bad one.
 */

const PERIOD_MS = 10_000
export const CPU_WAIT_WINDOW_MS = 5 * 60_000

/** The time that a thread has spent on a CPU, and the time that it has waited for one. */
export interface CpuTimes {
  readonly ranMs: number
  readonly waitedMs: number
}

interface Sample extends CpuTimes {
  readonly atMs: number
}

export class CpuWaits {
  #last: Sample | null = null
  #starved: Sample[] = []

  isDue(nowMs: number): boolean {
    return this.#last === null || nowMs - this.#last.atMs >= PERIOD_MS
  }

  /** Closes the current measuring period. `totals` are cumulative since the thread started. */
  handleTotals(nowMs: number, totals: CpuTimes): void {
    const last = this.#last ?? totals
    this.#last = { ...totals, atMs: nowMs }
    this.#starved = this.#recent(nowMs)
    const [ranMs, waitedMs] = [totals.ranMs - last.ranMs, totals.waitedMs - last.waitedMs]
    if (waitedMs > ranMs) this.#starved.push({ atMs: nowMs, ranMs, waitedMs })
  }

  /** Sums the recent periods in which the node waited longer than it ran. */
  starved(nowMs: number): CpuTimes {
    const periods = this.#recent(nowMs)
    return {
      ranMs: periods.reduce((sum, { ranMs }) => sum + ranMs, 0),
      waitedMs: periods.reduce((sum, { waitedMs }) => sum + waitedMs, 0),
    }
  }

  #recent(nowMs: number): Sample[] {
    return this.#starved.filter(({ atMs }) => nowMs - atMs < CPU_WAIT_WINDOW_MS)
  }
}
