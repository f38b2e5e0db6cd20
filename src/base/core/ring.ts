/** The last `size` items, in the order in which they arrived. */
export class Ring<T> {
  readonly #size: number
  readonly #items: T[] = []
  /** The index that the next item overwrites, once the ring is full. */
  #next = 0

  /** @param size at least 1 */
  constructor(size: number) {
    this.#size = size
  }

  get length(): number {
    return this.#items.length
  }

  push(item: T): void {
    this.#items[this.#next] = item
    this.#next = (this.#next + 1) % this.#size
  }

  /** Returns the items, oldest first. */
  list(): T[] {
    return [...this.#items.slice(this.#next), ...this.#items.slice(0, this.#next)]
  }
}
