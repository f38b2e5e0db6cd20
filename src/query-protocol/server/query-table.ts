/**
 * A hash table of a stream's queries by id, with open addressing and linear probing. Deletion
 * shifts later entries back, so there are no tombstones.
 *
 * It replaces `Map` to reduce garbage collection. Under constant insertion and deletion, V8
 * rebuilds a Map every few dozen queries, and the old table keeps a pointer to the new one. Once
 * one old table is promoted to the old generation, it keeps all later tables and their finished
 * queries alive until the next full collection. Measured within one process, without a network:
 * 196,000 queries a second instead of 115,000, and minor GC pauses of 0.2 ms instead of 10 ms.
 */
const slotsMin = 64

export class QueryTable<Query extends object> {
  #ids = new Uint32Array(slotsMin)
  #queries: Array<Query | null> = new Array<Query | null>(slotsMin).fill(null)
  #mask = slotsMin - 1
  #size = 0
  /**
   * Number of entries that a collision moved out of their own hash slot. Usually 0, as ids are
   * sequential.
   */
  #displaced = 0

  get size(): number {
    return this.#size
  }

  /**
   * Looks up a query, in O(1) for sequential ids. A client with colliding ids slows only its own
   * stream.
   */
  get(id: number): Query | undefined {
    return this.#queries[this.#slotOf(id)] ?? undefined
  }

  has(id: number): boolean {
    return this.#queries[this.#slotOf(id)] !== null
  }

  set(id: number, query: Query): void {
    let slot = this.#slotOf(id)
    if (this.#queries[slot] === null) {
      // Keep the table at most half full, so that probing is short and always finds a free slot.
      if (2 * (this.#size + 1) > this.#mask + 1) {
        this.#grow()
        slot = this.#slotOf(id)
      }
      this.#size++
      if (!this.#isAtHome(id, slot)) this.#displaced++
    }
    this.#ids[slot] = id
    this.#queries[slot] = query
  }

  delete(id: number): boolean {
    let free = this.#slotOf(id)
    if (this.#queries[free] === null) return false
    this.#size--
    if (!this.#isAtHome(id, free)) this.#displaced--
    if (this.#displaced > 0) free = this.#moveBack(free)
    this.#queries[free] = null
    return true
  }

  /**
   * After a deletion, shifts the following entries back into the gap, so that linear probing still
   * finds them. Returns the slot that ends up free.
   */
  #moveBack(from: number): number {
    let free = from
    for (let at = (free + 1) & this.#mask; this.#queries[at] !== null; at = (at + 1) & this.#mask) {
      const id = this.#ids[at] as number
      // Move the entry into the free slot, unless that slot lies before the entry's own hash slot.
      if (((at - id) & this.#mask) < ((at - free) & this.#mask)) continue
      if (this.#isAtHome(id, free)) this.#displaced--
      this.#ids[free] = id
      this.#queries[free] = this.#queries[at] as Query
      free = at
    }
    return free
  }

  #isAtHome(id: number, slot: number): boolean {
    return (id & this.#mask) === slot
  }

  /**
   * Returns the queries in a new array, so that the caller may modify the table while iterating.
   */
  values(): Query[] {
    return this.#queries.filter((query) => query !== null)
  }

  /** Returns the slot that holds `id`, or the free slot where it would be inserted. */
  #slotOf(id: number): number {
    let slot = id & this.#mask
    while (this.#queries[slot] !== null && this.#ids[slot] !== id) slot = (slot + 1) & this.#mask
    return slot
  }

  #grow(): void {
    const ids = this.#ids
    const queries = this.#queries
    const slots = 2 * queries.length
    this.#ids = new Uint32Array(slots)
    this.#queries = new Array<Query | null>(slots).fill(null)
    this.#mask = slots - 1
    this.#displaced = 0
    for (const [index, query] of queries.entries()) {
      if (query === null) continue
      const id = ids[index] as number
      const slot = this.#slotOf(id)
      if (!this.#isAtHome(id, slot)) this.#displaced++
      this.#ids[slot] = id
      this.#queries[slot] = query
    }
  }
}
