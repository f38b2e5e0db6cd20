/**
 * Runs a machine's timeouts with one timer. The driver re-arms it at the machine's next deadline
 * after each input. After a busy event loop the machine is called once, late, and catches up by
 * itself.
 */
import type { Clock, Timer } from './clock.ts'
import { reportUnexpected, AFTER_BUG_MS } from '../background.ts'

/** Node's timers overflow beyond 2^31 − 1 ms. A machine with a later deadline is called early. */
const delayMsMax = 1 << 30

export class MachineTimer {
  readonly #clock: Clock
  readonly #nextDeadlineMs: () => number | null
  readonly #due: (nowMs: number) => void
  #timer: Timer | null = null
  #armedAtMs: number | null = null
  #stopped = false

  constructor(
    clock: Clock,
    machine: { nextDeadlineMs(): number | null },
    due: (nowMs: number) => void,
  ) {
    this.#clock = clock
    this.#nextDeadlineMs = () => machine.nextDeadlineMs()
    this.#due = due
  }

  /** The machine is called no sooner than after `delayMsMin`. */
  rearm(delayMsMin = -Infinity): void {
    if (this.#stopped) return
    const atMs = this.#nextDeadlineMs()
    if (atMs === this.#armedAtMs) return
    this.#timer?.cancel()
    this.#timer = null
    this.#armedAtMs = atMs
    if (atMs === null) return
    const delayMs = Math.max(delayMsMin, atMs - this.#clock.nowMs())
    this.#timer = this.#clock.setTimer(Math.min(delayMsMax, delayMs), () => {
      this.#timer = null
      this.#armedAtMs = null
      try {
        this.#due(this.#clock.nowMs())
        this.rearm()
      } catch (error) {
        // Without its timer the machine would stand still for ever.
        reportUnexpected(error, () => this.rearm(AFTER_BUG_MS))
      }
    })
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
    this.#timer = null
  }
}
