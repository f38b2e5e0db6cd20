/**
 * A table of named deadlines in place of timer callbacks (after quinn-proto's timer table). A
 * machine names what it waits for; on `handleTimeout` it takes the names that have come due. A
 * reason that disappears needs no timer to be cancelled: delete its name.
 *
 * A binary heap with lazy deletion: `set`, `delete` and `takeDue` cost O(log n), `nextMs` O(1)
 * amortised.
 */
interface Deadline<Name> {
  readonly name: Name
  readonly atMs: number
}

export class Deadlines<Name extends string> {
  readonly #atMs = new Map<Name, number>()
  readonly #heap: Array<Deadline<Name>> = []

  get size(): number {
    return this.#atMs.size
  }

  atMs(name: Name): number | undefined {
    return this.#atMs.get(name)
  }

  /** Sets or moves a deadline. */
  set(name: Name, atMs: number): void {
    this.#atMs.set(name, atMs)
    this.#push({ name, atMs })
    if (this.#heap.length > 64 && this.#heap.length > 4 * this.#atMs.size) this.#rebuild()
  }

  delete(name: Name): void {
    this.#atMs.delete(name)
  }

  clear(): void {
    this.#atMs.clear()
    this.#heap.length = 0
  }

  /** The time of the earliest deadline, or null when there is none. */
  nextMs(): number | null {
    return this.#first()?.atMs ?? null
  }

  /** Takes the earliest name that is due at `nowMs`, or returns null. */
  takeDue(nowMs: number): Name | null {
    const first = this.#first()
    if (first === undefined || first.atMs > nowMs) return null
    this.#pop()
    this.#atMs.delete(first.name)
    return first.name
  }

  /** Takes every name that is due at `nowMs`, earliest first, including those set on the way. */
  *takeAllDue(nowMs: number): Generator<Name, void> {
    for (let name = this.takeDue(nowMs); name !== null; name = this.takeDue(nowMs)) yield name
  }

  /** The earliest entry, after dropping those that were moved or deleted. */
  #first(): Deadline<Name> | undefined {
    for (let first = this.#heap[0]; first !== undefined; first = this.#heap[0]) {
      if (this.#atMs.get(first.name) === first.atMs) return first
      this.#pop()
    }
    return undefined
  }

  #rebuild(): void {
    this.#heap.length = 0
    for (const [name, atMs] of this.#atMs) this.#push({ name, atMs })
  }

  #push(entry: Deadline<Name>): void {
    const heap = this.#heap
    let index = heap.length
    heap.push(entry)
    while (index > 0) {
      const parent = (index - 1) >> 1
      const above = heap[parent] as Deadline<Name>
      if (above.atMs <= entry.atMs) break
      heap[index] = above
      index = parent
    }
    heap[index] = entry
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return
    let index = 0
    for (;;) {
      let child = 2 * index + 1
      if (child >= heap.length) break
      const right = heap[child + 1]
      if (right !== undefined && right.atMs < (heap[child] as Deadline<Name>).atMs) child++
      const below = heap[child] as Deadline<Name>
      if (below.atMs >= last.atMs) break
      heap[index] = below
      index = child
    }
    heap[index] = last
  }
}
