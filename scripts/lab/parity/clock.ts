import { setTimeout as delay } from 'node:timers/promises'

/** The time since the start of a day, which clients and faults share. */
export class DayClock {
  readonly #startMs = performance.now()

  get nowMs(): number {
    return performance.now() - this.#startMs
  }

  async until(atMs: number): Promise<void> {
    if (atMs > this.nowMs) await delay(atMs - this.nowMs)
  }
}
