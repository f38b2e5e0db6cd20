/**
 * Chooses the turn of a transaction by how earlier ones with the same first statement went. It runs
 * alone, unless a conflict could not hurt those, or their clients were too slow to wait for.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import { TURN_MS } from './turns.ts'

const HABITS_MAX = 1_024
const KEY_CHARACTERS_MAX = 512
const SLOW_MS = 100
const LATEST_WEIGHT = 1 / 8
/** The turn after a transaction has failed for lack of a longer one. */
const LONG_TURN_MS = 1_000
const REMEMBERED_MS = 60_000

export class Habit {
  /** Whether one has taken rows after its client had seen others; null before the first's end. */
  #isExposed: boolean | null = null
  #meanMs = 0
  #slowUntilMs = -Infinity
  #failedUntilMs = -Infinity

  turnAt(nowMs: number): { readonly kind: 'alone' | 'shared'; readonly forMs: number } {
    if (nowMs < this.#failedUntilMs) return { kind: 'alone', forMs: LONG_TURN_MS }
    if (nowMs < this.#slowUntilMs) return { kind: 'shared', forMs: 0 }
    return { kind: this.#isExposed === false ? 'shared' : 'alone', forMs: TURN_MS }
  }

  handleEnded(nowMs: number, tookMs: number, isExposed: boolean): void {
    this.#isExposed ||= isExposed
    this.#meanMs += LATEST_WEIGHT * (Math.min(tookMs, TURN_MS) - this.#meanMs)
    if (this.#meanMs > SLOW_MS) this.#slowUntilMs = nowMs + REMEMBERED_MS
  }

  handleFailed(nowMs: number): void {
    this.#failedUntilMs = nowMs + REMEMBERED_MS
  }
}

export class Habits {
  readonly #known = new LruMap<Habit>(HABITS_MAX)

  of(outline: string): Habit {
    // An outline keeps those strings that could be names.
    const key = outline.replace(/'[^']*'/g, '').slice(0, KEY_CHARACTERS_MAX)
    const habit = this.#known.get(key) ?? new Habit()
    this.#known.set(key, habit)
    return habit
  }
}
