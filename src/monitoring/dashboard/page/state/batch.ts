/**
 * Hands on the first items at once, and later ones together: when the owner asks for it, and at the
 * latest after `waitMs`. A busy node sends far more than anybody reads, and each hand-over redraws
 * the page.
 */
export class Batch<T> {
  readonly #bounds: { readonly waitMs: number; readonly max: number }
  readonly #take: (items: readonly T[]) => void
  #items: readonly T[] = []
  #timer: ReturnType<typeof setTimeout> | undefined

  /** @param bounds.max keeps only so many of the latest */
  constructor(
    bounds: { readonly waitMs: number; readonly max: number },
    take: (items: readonly T[]) => void,
  ) {
    this.#bounds = bounds
    this.#take = take
  }

  add(items: readonly T[]): void {
    this.#items = [...this.#items, ...items].slice(-this.#bounds.max)
    if (this.#timer === undefined) this.handOn()
  }

  /** Hands on what has come since the last time. */
  handOn(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#items.length === 0) return
    const items = this.#items
    this.#items = []
    this.#timer = setTimeout(() => this.handOn(), this.#bounds.waitMs)
    this.#take(items)
  }
}
