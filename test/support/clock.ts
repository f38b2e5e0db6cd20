/** Virtual time, and waiting for work that needs only turns of the event loop. */
import type { Clock, Timer } from '../../src/base/time/clock.ts'

export class VirtualClock implements Clock {
  #nowMs = 0
  #timers = new Set<{ atMs: number; callback: () => void }>()

  get pending(): number {
    return this.#timers.size
  }

  /** The time of the next timer; Infinity without one. */
  get nextMs(): number {
    return Math.min(...[...this.#timers].map(({ atMs }) => atMs))
  }

  nowMs(): number {
    return this.#nowMs
  }

  wallMs(): number {
    return this.#nowMs
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = { atMs: this.#nowMs + delayMs, callback }
    this.#timers.add(timer)
    return { cancel: () => this.#timers.delete(timer) }
  }

  advance(byMs: number): void {
    const untilMs = this.#nowMs + byMs
    for (;;) {
      const due = [...this.#timers]
        .filter((timer) => timer.atMs <= untilMs)
        .sort((left, right) => left.atMs - right.atMs)[0]
      if (due === undefined) break
      this.#timers.delete(due)
      this.#nowMs = due.atMs
      due.callback()
    }
    this.#nowMs = untilMs
  }

  /** Advances like `advance`, but lets promises settle after each timer. */
  async pass(byMs: number): Promise<void> {
    const untilMs = this.#nowMs + byMs
    do {
      const next = Math.min(untilMs, this.nextMs)
      this.advance(Math.max(0, next - this.#nowMs))
      await settle(3)
    } while (this.#nowMs < untilMs)
  }
}

export const turn = (): Promise<void> =>
  new Promise((resolve) => {
    setImmediate(resolve)
  })

/** Turns the event loop until the condition holds; a condition that never does is a failed test. */
export async function until(what: string, holds: () => boolean, turnsMax = 20_000): Promise<void> {
  for (let turns = 0; turns < turnsMax; turns++) {
    if (holds()) return
    await turn()
  }
  throw new Error(`never came: ${what}`)
}

/** Lets everything that needs no time happen. */
export async function settle(turns = 50): Promise<void> {
  for (let i = 0; i < turns; i++) await turn()
}
