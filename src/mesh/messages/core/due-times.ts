/**
 * Deadlines for many items that usually leave before them. Items share the deadline of a tick, so
 * that adding one costs two look-ups and rarely changes the timer.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'

const TICK_MS = 10

export class DueTimes<Item> {
  readonly #ticks = new Map<number, Set<Item>>()
  readonly #deadlines = new Deadlines<string>()

  /** Returns the tick, which `delete` needs to find the item. It comes up to 10 ms after `atMs`. */
  add(item: Item, atMs: number): number {
    const tick = Math.ceil(atMs / TICK_MS)
    let items = this.#ticks.get(tick)
    if (items === undefined) {
      items = new Set()
      this.#ticks.set(tick, items)
      this.#deadlines.set(String(tick), tick * TICK_MS)
    }
    items.add(item)
    return tick
  }

  delete(item: Item, tick: number): void {
    this.#ticks.get(tick)?.delete(item)
  }

  /** Returns the next tick. All its items may have left already. */
  nextMs(): number | null {
    return this.#deadlines.nextMs()
  }

  *takeAllDue(nowMs: number): Generator<Item, void> {
    for (const name of this.#deadlines.takeAllDue(nowMs)) {
      const items = this.#ticks.get(Number(name))
      this.#ticks.delete(Number(name))
      if (items !== undefined) yield* items
    }
  }
}
