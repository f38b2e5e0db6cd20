/**
 * Runs the periodic work of a process together, once a second. Waking up a process costs more than
 * most of that work. Beats are the whole seconds of the monotonic clock, which counts from the
 * start of the process, so each process has a phase of its own.
 */
import { guarded } from '../background.ts'
import type { Clock, Timer } from './clock.ts'

export const BEAT_MS = 1_000

interface Waiting {
  readonly timer: Timer
  readonly callbacks: Set<() => void>
}

export class Beat {
  readonly #clock: Pick<Clock, 'nowMs' | 'setTimer'>
  /** The work of the beats to come, by their time. */
  readonly #waiting = new Map<number, Waiting>()

  constructor(clock: Pick<Clock, 'nowMs' | 'setTimer'>) {
    this.#clock = clock
  }

  /** Calls back at the beat nearest to the delay. A delay below one beat is kept exactly. */
  setTimer(delayMs: number, callback: () => void): Timer {
    if (!(delayMs >= BEAT_MS)) return this.#clock.setTimer(delayMs, callback)
    const atMs = Math.round((this.#clock.nowMs() + delayMs) / BEAT_MS) * BEAT_MS
    const { timer, callbacks } = this.#waiting.get(atMs) ?? this.#arm(atMs)
    const entry = guarded(callback)
    callbacks.add(entry)
    return {
      cancel: () => {
        if (!callbacks.delete(entry) || callbacks.size > 0) return
        timer.cancel()
        if (this.#waiting.get(atMs)?.timer === timer) this.#waiting.delete(atMs)
      },
    }
  }

  #arm(atMs: number): Waiting {
    const callbacks = new Set<() => void>()
    const timer = this.#clock.setTimer(atMs - this.#clock.nowMs(), () => {
      this.#waiting.delete(atMs)
      for (const callback of callbacks) callback()
    })
    const waiting = { timer, callbacks }
    this.#waiting.set(atMs, waiting)
    return waiting
  }
}
