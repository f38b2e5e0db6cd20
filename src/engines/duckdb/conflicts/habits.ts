/**
 * Chooses the turn of a transaction by how earlier ones with the same first statement went. It runs
 * alone, unless a conflict could not hurt those, or their clients were too slow to wait for.
 */
import { createCache } from '../../../base/core/cache.ts'
import { type Turn, TURN_MS } from './turns.ts'

const HABITS_MAX = 1_024
const KEY_CHARACTERS_MAX = 512
const SLOW_MS = 100
const LATEST_WEIGHT = 1 / 8
const SLOW_REMEMBERED_MS = 60_000
const CONTENTION_REMEMBERED_MS = 10_000
const TABLES_MAX = 64

export class Habit {
  /** The tables in which they have changed or locked rows. */
  readonly tables = new Set<string>()
  /** Whether one has taken rows after its client had seen others; null before the first's end. */
  #isExposed: boolean | null = null
  #meanMs = 0
  #slowUntilMs = -Infinity
  #contendedUntilMs = -Infinity

  turnAt(nowMs: number): Turn {
    const { tables } = this
    if (nowMs < this.#slowUntilMs) return { tables, isAlone: false, forMs: 0 }
    const isAlone = this.#isExposed !== false || nowMs < this.#contendedUntilMs
    return { tables, isAlone, forMs: TURN_MS }
  }

  handleTaken(tables: readonly string[]): void {
    for (const table of tables) if (this.tables.size < TABLES_MAX) this.tables.add(table)
  }

  /** @param pausedMs the time for which the transaction has waited for its client */
  handleEnded(nowMs: number, pausedMs: number, isExposed: boolean): void {
    this.#isExposed ||= isExposed
    this.#meanMs += LATEST_WEIGHT * (Math.min(pausedMs, TURN_MS) - this.#meanMs)
    if (this.#meanMs > SLOW_MS) this.#slowUntilMs = nowMs + SLOW_REMEMBERED_MS
  }

  /** One that locks rows has met a conflict. It loses its locks whenever it has to wait. */
  handleContended(nowMs: number): void {
    this.#contendedUntilMs = nowMs + CONTENTION_REMEMBERED_MS
  }
}

export class Habits {
  readonly #known = createCache<Habit>(HABITS_MAX)

  of(outline: string): Habit {
    // An outline keeps those strings that could be names.
    const key = outline.replace(/'[^']*'/g, '').slice(0, KEY_CHARACTERS_MAX)
    const habit = this.#known.get(key) ?? new Habit()
    this.#known.set(key, habit)
    return habit
  }
}
