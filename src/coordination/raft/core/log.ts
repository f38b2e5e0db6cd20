/** The entries after the latest snapshot, in memory. */
import type { Configuration, Entry, Position, SavedState, Snapshot } from './types.ts'

interface IndexedConfiguration {
  readonly index: number
  readonly configuration: Configuration
}

/** Bytes that count for each entry in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 64
const VOTER_BYTES = 128

export function bytesOf(entry: Entry): number {
  if (entry.kind === 'command') return ENTRY_OVERHEAD_BYTES + entry.data.length
  if (entry.kind === 'start') return ENTRY_OVERHEAD_BYTES
  const { voters, learners } = entry.configuration
  return ENTRY_OVERHEAD_BYTES + VOTER_BYTES * (voters.length + learners.length)
}

export class Log {
  #snapshot: Snapshot
  #entries: Entry[]
  /** Configurations in log order: the snapshot's first, then those of the entries. */
  #configurations: IndexedConfiguration[] = []

  constructor({ snapshot, entries }: Pick<SavedState, 'snapshot' | 'entries'>) {
    this.#snapshot = snapshot
    this.#entries = [...entries]
    this.#findConfigurations()
  }

  get snapshot(): Snapshot {
    return this.#snapshot
  }

  get last(): Position {
    return this.#entries.at(-1) ?? this.#snapshot
  }

  /**
   * The latest configuration, committed or not: a voter uses it as soon as it is in its log (thesis
   * 4.1).
   */
  get configuration(): Configuration {
    return (this.#configurations.at(-1) as IndexedConfiguration).configuration
  }

  /** Index of the entry that brought the configuration. */
  get configurationIndex(): number {
    return (this.#configurations.at(-1) as IndexedConfiguration).index
  }

  /** Returns null if the snapshot has replaced the entry, or the log does not reach it yet. */
  termAt(index: number): number | null {
    if (index === this.#snapshot.index) return this.#snapshot.term
    return this.#entries[index - this.#snapshot.index - 1]?.term ?? null
  }

  matches(position: Position): boolean {
    return this.termAt(position.index) === position.term
  }

  /**
   * Returns whether a log that ends at `last` has at least all entries of this one (thesis 3.6.1).
   */
  isCoveredBy(last: Position): boolean {
    const own = this.last
    return last.term > own.term || (last.term === own.term && last.index >= own.index)
  }

  /**
   * Returns the last index up to `index` whose term is at most `term`. The logs of two voters can
   * only agree there or earlier. The result is lower than the snapshot's index if no entry
   * qualifies.
   */
  lastWithTermUpTo(term: number, index: number): number {
    let candidate = Math.min(index, this.last.index)
    while (candidate >= this.#snapshot.index && (this.termAt(candidate) ?? 0) > term) candidate--
    return candidate
  }

  /** Returns the entries from `index` on: at least one if there is any, and up to `bytesMax`. */
  from(index: number, bytesMax = Infinity): Entry[] {
    const start = index - this.#snapshot.index - 1
    if (bytesMax === Infinity) return this.#entries.slice(start)
    let end = start
    for (let bytes = 0; end < this.#entries.length; end++) {
      bytes += bytesOf(this.#entries[end] as Entry)
      if (bytes > bytesMax && end > start) break
    }
    return this.#entries.slice(start, end)
  }

  between(afterIndex: number, lastIndex: number): Entry[] {
    const { index } = this.#snapshot
    return this.#entries.slice(afterIndex - index, lastIndex - index)
  }

  /** Appends entries, after removing those with the same or a higher index. */
  append(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    this.#entries.length = first.index - this.#snapshot.index - 1
    while ((this.#configurations.at(-1) as IndexedConfiguration).index >= first.index)
      this.#configurations.pop()
    for (const entry of entries) {
      this.#entries.push(entry)
      if (entry.kind === 'configuration') this.#configurations.push(entry)
    }
  }

  configurationAt(index: number): Configuration {
    const indexed = this.#configurations.findLast((one) => one.index <= index)
    return (indexed as IndexedConfiguration).configuration
  }

  /** Replaces the entries up to the snapshot's position. Later ones stay if the log matches it. */
  install(snapshot: Snapshot): void {
    this.#entries = this.matches(snapshot) ? this.from(snapshot.index + 1) : []
    this.#snapshot = snapshot
    this.#findConfigurations()
  }

  #findConfigurations(): void {
    this.#configurations = [this.#snapshot]
    for (const entry of this.#entries)
      if (entry.kind === 'configuration') this.#configurations.push(entry)
  }
}
