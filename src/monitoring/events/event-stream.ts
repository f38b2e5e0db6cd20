/**
 * Sends events to any number of subscribers. Each has a bounded queue: one that reads too slowly
 * gets an error, not a stream with gaps, and never holds the publisher back.
 */
import { MeshError } from '../../base/errors.ts'

const queuedEventsMax = 4096

/** Items for one reader, who waits when there are none. */
export class ReaderQueue<T> {
  readonly items: T[]
  #wake: (() => void) | null = null

  constructor(items: readonly T[] = []) {
    this.items = [...items]
  }

  push(item: T): void {
    this.items.push(item)
    this.wake()
  }

  wake(): void {
    this.#wake?.()
    this.#wake = null
  }

  /**
   * Yields items until the signal aborts or `isEnded`, which is asked whenever the queue is empty
   * and may add more items.
   */
  async *read(
    signal: AbortSignal | undefined,
    isEnded: () => boolean,
  ): AsyncGenerator<T, void, void> {
    const wake = (): void => {
      this.wake()
    }
    signal?.addEventListener('abort', wake)
    try {
      while (signal?.aborted !== true) {
        const item = this.items.shift()
        if (item !== undefined) yield item
        else if (isEnded()) return
        else if (this.items.length === 0)
          await new Promise<void>((resolve) => {
            this.#wake = resolve
          })
      }
    } finally {
      signal?.removeEventListener('abort', wake)
    }
  }
}

export class EventStream<T> {
  readonly #subscribers = new Set<ReaderQueue<T>>()
  #isEnded = false

  publish(event: T): void {
    for (const subscriber of this.#subscribers)
      if (subscriber.items.length < queuedEventsMax) subscriber.push(event)
      else {
        // The subscriber gets its error after it has read the queued events.
        this.#subscribers.delete(subscriber)
        subscriber.wake()
      }
  }

  /** Ends every subscription after its queued events. */
  end(): void {
    this.#isEnded = true
    for (const subscriber of this.#subscribers) subscriber.wake()
  }

  /**
   * Yields the events in `first`, then new ones. Leaving the loop unsubscribes.
   * @throws MeshError ERR_EVENTS_LOST after 4,096 unread events
   */
  subscribe(first: readonly T[] = [], signal?: AbortSignal): AsyncIterableIterator<T> {
    const subscriber = new ReaderQueue(first)
    this.#subscribers.add(subscriber)
    return this.#read(subscriber, signal)
  }

  async *#read(
    subscriber: ReaderQueue<T>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<T, void, void> {
    try {
      yield* subscriber.read(signal, () => {
        if (!this.#subscribers.has(subscriber))
          throw new MeshError(
            'ERR_EVENTS_LOST',
            `this reader is too slow: more than ${queuedEventsMax} events are unread`,
          )
        return this.#isEnded
      })
    } finally {
      this.#subscribers.delete(subscriber)
    }
  }
}
