/** A bounded cache that evicts the least recently used entry. Relies on Map's insertion order. */
export class LruMap<Value> {
  readonly #entries = new Map<string, Value>()
  readonly #entriesMax: number
  readonly #keyCharactersMax: number
  #keyCharacters = 0
  /** The most recently used key. A repeated `get` of it need not move its entry. */
  #newest: string | null = null

  /** `keyCharactersMax` bounds the total length of the keys, for caches whose keys are large. */
  constructor(entriesMax: number, keyCharactersMax = Infinity) {
    this.#entriesMax = entriesMax
    this.#keyCharactersMax = keyCharactersMax
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: string): Value | undefined {
    const value = this.#entries.get(key)
    if (value === undefined || key === this.#newest) return value
    this.#entries.delete(key)
    this.#entries.set(key, value)
    this.#newest = key
    return value
  }

  set(key: string, value: Value): void {
    this.delete(key)
    this.#entries.set(key, value)
    this.#keyCharacters += key.length
    this.#newest = key
    while (this.#entries.size > this.#entriesMax || this.#keyCharacters > this.#keyCharactersMax) {
      const [oldest] = this.#entries.keys()
      if (oldest === undefined) return
      this.delete(oldest)
    }
  }

  delete(key: string): void {
    if (this.#entries.delete(key)) this.#keyCharacters -= key.length
  }

  clear(): void {
    this.#entries.clear()
    this.#keyCharacters = 0
  }
}
