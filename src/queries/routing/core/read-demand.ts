/**
 * Tells whether this node's short reads would keep the primary busy. It adds up their times at all
 * copies, without the round trips, so that the answer does not change when they move. By Little's
 * law, that time per second is the mean number of reads that are at work or in a queue.
 */

const WINDOW_MS = 1_000
const BUSY_READS = 2
/** A single stall must not look like a lasting load. */
const READ_MS_MAX = WINDOW_MS / 4
/** Reads that have spread no longer queue, and would otherwise return at once. */
const STAYS_BUSY_MS = 10_000

export class ReadDemand {
  #reads = 0
  #atMs = -Infinity
  #busyUntilMs = -Infinity

  isBusy(nowMs: number): boolean {
    return nowMs < this.#busyUntilMs
  }

  handleRead(nowMs: number, workMs: number): void {
    const keptRatio = Math.exp((this.#atMs - nowMs) / WINDOW_MS)
    this.#reads = this.#reads * keptRatio + Math.min(workMs, READ_MS_MAX) / WINDOW_MS
    this.#atMs = nowMs
    if (this.#reads >= BUSY_READS) this.#busyUntilMs = nowMs + STAYS_BUSY_MS
  }
}
