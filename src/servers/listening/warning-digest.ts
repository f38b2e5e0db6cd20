import type { Clock, Timer } from '../../base/time/clock.ts'

const intervalMs = 60_000

/**
 * Keeps a flood of events out of the log: writes the first event at once, then one summary a
 * minute for as long as events arrive.
 */
export class WarningDigest {
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #write: () => void
  #timer: Timer | null = null
  #isPending = false

  /** `write` logs the events counted since its last call. */
  constructor(clock: Pick<Clock, 'setTimer'>, write: () => void) {
    this.#clock = clock
    this.#write = write
  }

  handleEvent(): void {
    this.#isPending = this.#timer !== null
    if (this.#isPending) return
    this.#write()
    this.#timer = this.#clock.setTimer(intervalMs, () => {
      this.#timer = null
      if (this.#isPending) this.handleEvent()
    })
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = null
  }
}
