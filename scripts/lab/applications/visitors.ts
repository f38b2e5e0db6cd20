/** The users of an application's two instances. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Instance } from './application.ts'

const RETRY_MS = 200

export type Instances = readonly [Instance, Instance]

export class Visitors {
  /** Writes that one instance acknowledged, and that were at once looked for at the other. */
  writes = 0
  missedWrites = 0
  readonly errors: string[] = []

  readonly #instances: Instances

  constructor(instances: Instances) {
    this.#instances = instances
  }

  /**
   * Writes at each instance in turn, and reads that record at the other. The pause after each write
   * lets replicas catch up: a node that waits for its own write would see the other's by accident.
   */
  async exchangeWrites(pause: () => Promise<unknown>): Promise<void> {
    const [first, second] = this.#instances
    for (const [writer, reader] of [this.#instances, [second, first] as const]) {
      await this.#attempt(async () => {
        const title = crypto.randomUUID()
        const found = await reader.titleOf(await writer.create(title))
        this.writes++
        if (found !== title) this.missedWrites++
      })
      await pause()
    }
  }

  /** Exchanges writes, and browses at both instances after each. Returns false on an error. */
  async round(): Promise<boolean> {
    const errorsBefore = this.errors.length
    await this.exchangeWrites(() =>
      Promise.all(this.#instances.map((instance) => this.#attempt(() => instance.browse()))),
    )
    return this.errors.length === errorsBefore
  }

  async #attempt(action: () => Promise<void>): Promise<void> {
    try {
      await action()
    } catch (error) {
      this.errors.push((error as Error).message)
      await delay(RETRY_MS)
    }
  }
}
