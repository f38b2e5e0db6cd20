/**
 * Numbers the events of the local node: mesh events, ended queries and alerts. Keeps the last
 * thousand, so that a client can resume after a lost connection. Numbers start anew when the node
 * restarts.
 */
import { Ring } from '../../../base/core/ring.ts'
import type { HttpInspection } from '../inspection.ts'
import type { AlertsSource } from '../../../monitoring/alerts/alerts.ts'
import type { QueryRecord } from '../../../queries/log/views.ts'

export const FEED_ITEMS_MAX = 1_000
/** Query events per second; further queries in that second are only counted. */
export const FEED_QUERIES_PER_SECOND = 100

type FeedContent =
  | { readonly kind: 'query'; readonly data: QueryRecord }
  | { readonly kind: 'mesh' | 'alert' | 'skipped'; readonly data: unknown }

export type FeedItem = FeedContent & { readonly sequence: number; readonly id: string }

export class EventFeed {
  readonly #epoch: string
  readonly #recent = new Ring<FeedItem>(FEED_ITEMS_MAX)
  readonly #readers = new Set<(item: FeedItem) => void>()
  readonly #nowMs: () => number
  #sequence = 0
  #second = -1
  #queries = 0

  constructor(inspection: Pick<HttpInspection, 'clock' | 'startedWallMs' | 'observe'>) {
    this.#epoch = Math.round(inspection.startedWallMs).toString(36)
    this.#nowMs = () => inspection.clock.nowMs()
    inspection.observe({
      handleEvent: (event) => this.#add({ kind: 'mesh', data: event }),
      handleQuerySum: ({ durationsMs }) => this.#countQueries(durationsMs.length),
      handleQuery: (query) => {
        this.#countQueries(1)
        if (this.#queries <= FEED_QUERIES_PER_SECOND) this.#add({ kind: 'query', data: query })
      },
    })
  }

  /** Adds alerts until the signal aborts. */
  async followAlerts(alerts: AlertsSource, signal: AbortSignal): Promise<void> {
    for await (const alert of alerts.changes(signal)) this.#add({ kind: 'alert', data: alert })
  }

  subscribe(reader: (item: FeedItem) => void): void {
    this.#readers.add(reader)
  }

  /** Returns the items after `lastId`; `isBroken` when some of them are gone. */
  since(lastId: string): { readonly items: readonly FeedItem[]; readonly isBroken: boolean } {
    const [epoch, number = ''] = lastId.split('-')
    const sequence = epoch === this.#epoch && /^\d{1,15}$/.test(number) ? Number(number) : -1
    if (sequence < 0 || sequence > this.#sequence) return { items: [], isBroken: true }
    const items = this.#recent.list().filter((item) => item.sequence > sequence)
    return { items, isBroken: items.length < this.#sequence - sequence }
  }

  /** Returns the newest items, oldest first. */
  last(count: number): readonly FeedItem[] {
    return count === 0 ? [] : this.#recent.list().slice(-count)
  }

  #countQueries(queries: number): void {
    const second = Math.floor(this.#nowMs() / 1_000)
    if (second !== this.#second) {
      const skipped = this.#queries - FEED_QUERIES_PER_SECOND
      if (skipped > 0) this.#add({ kind: 'skipped', data: { queries: skipped } })
      this.#second = second
      this.#queries = 0
    }
    this.#queries += queries
  }

  #add(content: FeedContent): void {
    const sequence = ++this.#sequence
    const item: FeedItem = { sequence, id: `${this.#epoch}-${sequence}`, ...content }
    this.#recent.push(item)
    for (const reader of this.#readers) reader(item)
  }
}
