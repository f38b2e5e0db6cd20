/** A map of at most `sizeMax` entries: when it is full, the entry set longest ago is evicted. */
export class RecentMap<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    if (this.size > this.#sizeMax)
      for (const oldest of this.keys()) {
        this.delete(oldest)
        break
      }
    return this
  }
}
