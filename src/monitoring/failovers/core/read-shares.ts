/** Counts which nodes have answered the reads of this node's clients in the last 30 to 60 s. */

const WINDOW_MS = 30_000

/** Reads by database, then by PeerId. */
type Counts = Map<string, Map<string, number>>

export class ReadShares {
  #current: Counts = new Map()
  #previous: Counts = new Map()
  #endsMs = -Infinity

  add(nowMs: number, database: string, peerId: string, count: number): void {
    this.#advance(nowMs)
    let counts = this.#current.get(database)
    if (counts === undefined) this.#current.set(database, (counts = new Map<string, number>()))
    counts.set(peerId, (counts.get(peerId) ?? 0) + count)
  }

  /** Lists the databases of which a node has answered reads. */
  of(nowMs: number, peerId: string): Array<{ name: string; count: number; ratio: number }> {
    this.#advance(nowMs)
    return [...new Set([...this.#previous.keys(), ...this.#current.keys()])].flatMap((name) => {
      const all = [this.#previous, this.#current].flatMap((counts) => [...(counts.get(name) ?? [])])
      const sum = (some: typeof all): number => some.reduce((total, [, n]) => total + n, 0)
      const count = sum(all.filter(([answering]) => answering === peerId))
      return count === 0 ? [] : { name, count, ratio: count / sum(all) }
    })
  }

  #advance(nowMs: number): void {
    if (nowMs < this.#endsMs) return
    const isNext = nowMs < this.#endsMs + WINDOW_MS
    this.#previous = isNext ? this.#current : new Map<string, Map<string, number>>()
    this.#current = new Map()
    this.#endsMs = (isNext ? this.#endsMs : nowMs) + WINDOW_MS
  }
}
