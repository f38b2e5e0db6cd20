import type { Clock } from './clock.ts'

/** Lets callers wait for a condition, which is tested again after each `notify`. */
export class Changes {
  readonly #clock: Clock
  readonly #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  notify(): void {
    for (const check of [...this.#waiting]) check()
  }

  /** Returns whether the condition holds: false if the time is up, or the signal aborts. */
  until(holds: () => boolean, withinMs: number, signal?: AbortSignal): Promise<boolean> {
    if (holds()) return Promise.resolve(true)
    if (withinMs <= 0 || signal?.aborted === true) return Promise.resolve(false)
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const end = (isHeld: boolean): void => {
      this.#waiting.delete(check)
      timer.cancel()
      signal?.removeEventListener('abort', giveUp)
      resolve(isHeld)
    }
    const check = (): void => {
      if (holds()) end(true)
    }
    const giveUp = (): void => end(false)
    const timer = this.#clock.setTimer(withinMs, giveUp)
    signal?.addEventListener('abort', giveUp, { once: true })
    this.#waiting.add(check)
    return promise
  }
}
