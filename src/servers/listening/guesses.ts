/**
 * Counts wrong tokens and passwords by address. After ten within a minute, an address has to wait
 * for the rest of the minute.
 */
import type { Clock } from '../../base/time/clock.ts'
import { RecentMap } from '../../base/core/recent-map.ts'

export const WRONG_GUESSES_MAX = 10
export const GUESS_WINDOW_MS = 60_000
/** Limit for tracked addresses; a new one replaces the oldest. */
export const GUESS_ADDRESSES_MAX = 1_024

export class Guesses {
  readonly #clock: Pick<Clock, 'nowMs'>
  /** Wrong guesses by client address, oldest window first. */
  readonly #guesses = new RecentMap<string, { readonly sinceMs: number; wrong: number }>(
    GUESS_ADDRESSES_MAX,
  )

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  get addresses(): number {
    return this.#guesses.size
  }

  /** Time until the address may try again; null if it may try now. */
  waitMs(address: string): number | null {
    const guesses = this.#guesses.get(address)
    if (guesses === undefined) return null
    const leftMs = guesses.sinceMs + GUESS_WINDOW_MS - this.#clock.nowMs()
    if (leftMs <= 0) this.#guesses.delete(address)
    return leftMs > 0 && guesses.wrong >= WRONG_GUESSES_MAX ? leftMs : null
  }

  handleWrong(address: string): void {
    if (this.waitMs(address) !== null) return
    const guesses = this.#guesses.get(address)
    if (guesses === undefined)
      this.#guesses.set(address, { sinceMs: this.#clock.nowMs(), wrong: 1 })
    else guesses.wrong++
  }
}
