/** The bytes and query seconds that this node has counted, and their worth. */
import { OTHER } from '../../base/metrics/definition.ts'
import { MESH_DATABASE } from '../../base/name-forms.ts'
import type { TrafficSink } from '../../mesh/transport/traffic-meter.ts'
import type { QuerySum } from '../../queries/log/relayed-queries.ts'
import type { QueryRecord } from '../../queries/log/views.ts'
import { GB_BYTES, pricePerGb, pricePerSecond } from '../../queries/routing/core/prices.ts'
import type { PricedNode } from '../../queries/routing/core/prices.ts'
import { added, type CostRow, keyOf, merged } from './core/rows.ts'

/** Further entries share the database `other`, which also bounds the labels of metrics. */
export const ENTRIES_MAX = 1_000
const UNKNOWN = '?'

/** `payer` is the PeerId of the node whose price applies. */
export type Entry = CostRow & { readonly payer: string }

export interface LedgerDeps {
  readonly self: string
  /** Finds this node, too. */
  readonly nodeOf: (peerId: string) => PricedNode | undefined
  /** Finds a node whose prices stand in for those of a former member. */
  readonly nodeIn: (datacenter: string) => PricedNode | undefined
}

export class Ledger {
  readonly #deps: LedgerDeps
  readonly #entries = new Map<string, Entry>()
  /** Query time by node and database since the last `entries`: a query must allocate nothing. */
  readonly #times = new Map<string, Map<string, { ms: number }>>()

  constructor(deps: LedgerDeps, entries: readonly Entry[]) {
    this.#deps = deps
    for (const entry of entries) this.#add(entry.payer, entry)
  }

  readonly handleTraffic: TrafficSink = (peerId, kind, database, [sent, received]) => {
    const { self } = this.#deps
    if (sent > 0) this.#add(self, { kind, database, to: this.#siteOf(peerId), bytes: sent })
    if (received > 0) this.#add(peerId, { kind, database, to: this.#siteOf(self), bytes: received })
  }

  /** A query counts where it runs, but a statement in a tunnel is known only where it entered. */
  handleQuery(query: QueryRecord): void {
    const { self } = this.#deps
    const { database, executedBy, decision, engineMs, durationMs } = query
    if (database === MESH_DATABASE || query.code === 'ERR_OVERLOADED') return
    if (executedBy === null ? decision.startsWith('local') : executedBy.peerId === self)
      this.#addTime(self, database, engineMs ?? durationMs)
    else if (executedBy !== null && query.firstAnswerMs === null && query.decisionUs === null)
      this.#addTime(executedBy.peerId, database, durationMs)
  }

  handleQuerySum({ executedBy, database, durationsMs }: QuerySum): void {
    if (executedBy === null) return
    for (const durationMs of durationsMs) this.#addTime(executedBy.peerId, database, durationMs)
  }

  handleSaved(database: string, money: number): void {
    this.#add(this.#deps.self, { kind: 'saved', database, money })
  }

  entries(): Entry[] {
    for (const [payer, databases] of this.#times)
      for (const [database, { ms }] of databases)
        this.#add(payer, { kind: 'query-time', database, seconds: ms / 1_000 })
    this.#times.clear()
    return [...this.#entries.values()]
  }

  rows(): CostRow[] {
    const { nodeOf, nodeIn } = this.#deps
    const rows = this.entries().map(({ payer, ...row }) => {
      if (row.kind === 'saved') return row
      const { from, to, bytes, seconds } = row
      const node = { ...(nodeOf(payer) ?? nodeIn(from)), datacenter: from }
      const price =
        to === UNKNOWN ? null : to === null ? pricePerSecond(node) : pricePerGb(node, to)
      const amount = to === null ? seconds : bytes / GB_BYTES
      return { ...row, bytes: Math.round(bytes), money: price === null ? null : price * amount }
    })
    return merged(rows)
  }

  #addTime(peerId: string, database: string, ms: number): void {
    let databases = this.#times.get(peerId)
    if (databases === undefined)
      this.#times.set(peerId, (databases = new Map<string, { ms: number }>()))
    const time = databases.get(database)
    if (time === undefined) databases.set(database, { ms })
    else time.ms += ms
  }

  #siteOf(peerId: string): string {
    return this.#deps.nodeOf(peerId)?.datacenter ?? UNKNOWN
  }

  #add(payer: string, part: Pick<CostRow, 'kind' | 'database'> & Partial<CostRow>): void {
    const from = this.#siteOf(payer)
    let entry: Entry = { from, to: null, bytes: 0, seconds: 0, money: null, ...part, payer }
    if (this.#entries.size >= ENTRIES_MAX && !this.#entries.has(payer + keyOf(entry)))
      entry = { ...entry, database: entry.database === null ? null : OTHER, payer: '' }
    const key = entry.payer + keyOf(entry)
    this.#entries.set(key, added(entry, this.#entries.get(key)))
  }
}
