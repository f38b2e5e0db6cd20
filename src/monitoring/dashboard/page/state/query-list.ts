/**
 * The list of queries that the reader sees. While it is paused, or while a query in it is open, it
 * is frozen and counts the queries that arrive.
 */
import { endedWallMs, QUERIES_MAX, type ShownQuery } from './dashboard-state.ts'

/** Names of the filters, with the words of their buttons. */
export const QUERY_FILTERS = {
  all: 'All',
  slow: 'Slow',
  failed: 'Failed',
  forwarded: 'Forwarded',
} as const
export type QueryFilter = keyof typeof QUERY_FILTERS

const filterNames = Object.keys(QUERY_FILTERS) as readonly QueryFilter[]

function passes({ query }: ShownQuery, filter: QueryFilter): boolean {
  return {
    all: true,
    slow: query.isSlow,
    failed: query.outcome === 'error' && query.isDeclined !== true,
    forwarded: query.decision === 'forward',
  }[filter]
}

export class QueryList {
  /** The latest queries for each filter, so that rare ones are not displaced by others. */
  readonly #latest = new Map<QueryFilter, readonly ShownQuery[]>()
  readonly #open = new Set<string>()
  #filter: QueryFilter = 'all'
  #isPaused = false
  /** The queries of a frozen list; null while the list is live. */
  #held: readonly ShownQuery[] | null = null
  #newer = 0

  get filter(): QueryFilter {
    return this.#filter
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Latest first. */
  get shown(): readonly ShownQuery[] {
    return this.#held ?? this.#passing()
  }

  /** Number of queries that arrived since the list was frozen. */
  get newer(): number {
    return this.#newer
  }

  /** Adds queries in any order; those that are known already count once. */
  add(queries: readonly ShownQuery[]): void {
    for (const filter of filterNames) {
      const latest = this.#latest.get(filter) ?? []
      const known = new Set(latest.map(({ key }) => key))
      const oldest = latest.length < QUERIES_MAX ? undefined : latest.at(-1)
      const added = queries.filter(
        (shown) =>
          !known.has(shown.key) &&
          passes(shown, filter) &&
          (oldest === undefined || endedWallMs(shown.query) >= endedWallMs(oldest.query)),
      )
      if (added.length === 0) continue
      if (this.#held !== null && filter === this.#filter) this.#newer += added.length
      this.#latest.set(
        filter,
        [...added, ...latest]
          .sort((one, other) => endedWallMs(other.query) - endedWallMs(one.query))
          .slice(0, QUERIES_MAX),
      )
    }
  }

  choose(filter: QueryFilter): void {
    this.#filter = filter
    this.showNewer()
  }

  pause(isPaused: boolean): void {
    this.#isPaused = isPaused
    this.#hold()
  }

  /** Keeps a query where it is until `isOpen` is false. */
  open(key: string, isOpen: boolean): void {
    if (isOpen) this.#open.add(key)
    else this.#open.delete(key)
    this.#hold()
  }

  /** Shows the latest queries. Closes open ones, and leaves a paused list paused. */
  showNewer(): void {
    this.#open.clear()
    this.#held = null
    this.#hold()
  }

  #hold(): void {
    if (!this.#isPaused && this.#open.size === 0) this.#held = null
    else this.#held ??= this.#passing()
    if (this.#held === null || this.#held === this.#passing()) this.#newer = 0
  }

  #passing(): readonly ShownQuery[] {
    return this.#latest.get(this.#filter) ?? []
  }
}
