/**
 * Delivers the first items at once and later ones in batches: on `flush`, or after `waitMs` at the
 * latest. A busy node sends far more than anybody reads, and each delivery redraws the page.
 */
export class Batch<T> {
  readonly #bounds: { readonly waitMs: number; readonly max: number }
  readonly #deliver: (items: readonly T[]) => void
  #items: readonly T[] = []
  #timer: ReturnType<typeof setTimeout> | undefined

  /** @param bounds.max maximum size of a batch; older items are dropped */
  constructor(
    bounds: { readonly waitMs: number; readonly max: number },
    deliver: (items: readonly T[]) => void,
  ) {
    this.#bounds = bounds
    this.#deliver = deliver
  }

  add(items: readonly T[]): void {
    this.#items = [...this.#items, ...items].slice(-this.#bounds.max)
    if (this.#timer === undefined) this.flush()
  }

  /** Delivers the items added since the last delivery. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#items.length === 0) return
    const items = this.#items
    this.#items = []
    this.#timer = setTimeout(() => this.flush(), this.#bounds.waitMs)
    this.#deliver(items)
  }
}
