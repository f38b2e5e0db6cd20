/** Listeners to the events of a node, called in the order in which they subscribed. */
import type { Log } from './log.ts'

export class Listeners<Listener extends object> {
  readonly #listeners = new Set<Listener>()
  readonly #log: Log

  constructor(log: Log) {
    this.#log = log
  }

  /** Returns a function that unsubscribes the listener. */
  add(listener: Listener): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  /** Calls every listener. One that throws is logged; the others are still called. */
  notify(call: (listener: Listener) => void): void {
    for (const listener of this.#listeners) {
      try {
        call(listener)
      } catch (error) {
        this.#log.error({ err: error }, 'a listener of this node failed')
      }
    }
  }
}
