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
    dropOldest(this, this.#sizeMax)
    return this
  }
}

/** Removes the entries that were added first, until at most `sizeMax` are left. */
export function dropOldest<Key>(entries: Set<Key> | Map<Key, unknown>, sizeMax: number): void {
  if (entries.size <= sizeMax) return
  for (const oldest of entries.keys()) {
    entries.delete(oldest)
    if (entries.size <= sizeMax) return
  }
}
