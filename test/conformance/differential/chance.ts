import { createRandom, type Random, randomInteger, shuffle } from '../../../src/base/core/random.ts'

/** The seeded choices of a generator. */
export class Chance {
  readonly #random: Random

  constructor(seed: number) {
    this.#random = createRandom(seed)
  }

  /** Both ends are included. */
  between(least: number, most: number): number {
    return least + randomInteger(this.#random, most - least + 1)
  }

  oneIn(count: number): boolean {
    return randomInteger(this.#random, count) === 0
  }

  pick<T>(items: readonly T[]): T {
    const item = items[randomInteger(this.#random, items.length)]
    if (item === undefined) throw new Error('there is nothing to pick from')
    return item
  }

  some<T>(items: readonly T[], count: number): T[] {
    return shuffle(this.#random, [...items]).slice(0, count)
  }
}
