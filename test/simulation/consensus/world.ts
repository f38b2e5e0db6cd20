/** Virtual time, randomness and the network that all hosts of a run share. */
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { turn } from '../../support/clock.ts'
import { EventQueue } from '../event-queue.ts'
import { Network } from '../network.ts'

export class World {
  readonly random: Random
  readonly network: Network
  readonly #events = new EventQueue<() => void>()
  #hasPromises = false
  #failure: { readonly error: unknown } | null = null

  constructor(seed: number) {
    this.random = createRandom(seed)
    this.network = new Network(createRandom(seed ^ 0x5bd1e995), {})
  }

  get nowMs(): number {
    return this.#events.nowMs
  }

  after(delayMs: number, action: () => void): void {
    this.#events.push(this.nowMs + delayMs, 0, action)
  }

  /** Calls `receive` for each copy that arrives: none, one or two, in any order. */
  send(from: number, to: number, receive: () => void): void {
    for (const delayMs of this.network.datagramDelaysMs(from, to)) this.after(delayMs, receive)
  }

  /** Lets promises settle before the next event. */
  notePromises(): void {
    this.#hasPromises = true
  }

  /** Ends the run with an error that no caller would catch. */
  fail(error: unknown): void {
    this.#failure ??= { error }
  }

  /** @throws the error that `fail` received */
  async runUntil(untilMs: number): Promise<void> {
    for (let next = this.#events.next(untilMs); next !== null; next = this.#events.next(untilMs)) {
      next()
      if (this.#hasPromises) {
        this.#hasPromises = false
        await turn()
      }
      if (this.#failure !== null) throw this.#failure.error
    }
  }

  between(min: number, max: number): number {
    return min + this.random() * (max - min)
  }

  chance(probability: number): boolean {
    return this.random() < probability
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)] as T
  }
}
