/**
 * Detects hotspots (tables, or the whole node, with a very high query rate), publishes events about
 * them, and decides which queries on a hot table go to other copies.
 */
import {
  type HotspotEffect,
  type HotspotOptions,
  Hotspots,
  type HotspotSubject,
} from './core/hotspots.ts'
import type { Random } from '../../base/core/random.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { RoutingEventView } from './views.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import { ALL_WRITERS } from '../../base/core/clusters.ts'
import type { Database } from '../../databases/database.ts'
import type { RouteHints } from '../../sql/hints.ts'

export interface HotspotDriverDeps {
  readonly options?: Readonly<Partial<HotspotOptions>>
  /** Number of healthy copies of a database on other nodes. */
  readonly otherCopies: (database: string) => number
  readonly publish: (event: RoutingEventView) => void
  readonly clock: Clock
  readonly random: Random
}

export interface Hotspot {
  readonly scope: 'node' | 'table'
  /** The hot table; null if the whole node is hot, or if the queries' tables are unknown. */
  readonly table: string | null
  readonly ratePerSecond: number
}

export class HotspotDriver {
  readonly #deps: HotspotDriverDeps
  readonly #hotspots: Hotspots
  readonly #timer: MachineTimer
  #detected = 0
  #moved = 0

  constructor(deps: HotspotDriverDeps) {
    this.#deps = deps
    this.#hotspots = new Hotspots(deps.options)
    this.#timer = new MachineTimer(deps.clock, this.#hotspots, (nowMs) => {
      this.#report(this.#hotspots.handleTimeout(nowMs))
    })
  }

  get counters(): { readonly detected: number; readonly moved: number; readonly hot: number } {
    return { detected: this.#detected, moved: this.#moved, hot: this.#hotspots.hotspots().length }
  }

  /**
   * Counts a query from one of this node's clients. Returns true if the query should go to a
   * different copy because its table is hot.
   */
  handleQuery(database: string, tables: readonly string[]): boolean {
    const { clock, random } = this.#deps
    this.#report(this.#hotspots.handleQuery(clock.nowMs(), { database, tables: [...tables] }))
    const share = this.shareToMove(database, tables)
    const isMoved = share > 0 && random() < share
    if (isMoved) this.#moved++
    return isMoved
  }

  /** Returns the share, 0–1, of queries on these tables that should go to other copies. */
  shareToMove(database: string, tables: readonly string[]): number {
    const hot = (tables.length === 0 ? [null] : tables).filter((table) =>
      this.#hotspots.isHot(database, table),
    )
    if (hot.length === 0) return 0
    const copies = this.#deps.otherCopies(database)
    return Math.max(...hot.map((table) => this.#hotspots.shareToMove(database, table, copies)))
  }

  /**
   * Returns the current hotspots that affect a query on these tables, including the node itself.
   */
  hotOf(database: string, tables: readonly string[]): Hotspot[] {
    const asked: ReadonlyArray<string | null> = tables.length === 0 ? [null] : tables
    return this.#hotspots.hotspots().flatMap(({ subject, ratePerSecond }): Hotspot[] => {
      if (subject.scope === 'node') return [{ scope: 'node', table: null, ratePerSecond }]
      return subject.database === database && asked.includes(subject.table)
        ? [{ scope: 'table', table: subject.table, ratePerSecond }]
        : []
    })
  }

  stop(): void {
    this.#timer.stop()
  }

  #report(effects: readonly HotspotEffect[]): void {
    const { clock, publish } = this.#deps
    const window = `the last ${Number((this.#hotspots.options.windowMs / 1_000).toFixed(1))} s`
    for (const { kind, subject, ratePerSecond } of effects) {
      const rate = `${Math.round(ratePerSecond)} queries/s over ${window}`
      const reason =
        kind === 'hotspot-detected'
          ? `${nameOf(subject)} gets too many queries: ${rate}${this.#isRelieved(subject) ? '; a share of its reads goes to other copies' : ''}`
          : `${nameOf(subject)} is no longer a hotspot: ${rate}`
      const event: RoutingEventView = {
        type: kind,
        atWallMs: clock.wallMs(),
        reason,
        peerId: null,
        database: subject.scope === 'table' ? subject.database : null,
        table: subject.scope === 'table' ? subject.table : null,
      }
      if (kind === 'hotspot-detected') this.#detected++
      publish(event)
    }
    this.#timer.rearm()
  }

  /**
   * Whether some of a hotspot's reads go to other copies. That needs a hot table or database with a
   * healthy second copy. If the node as a whole is hot, that is only reported.
   */
  #isRelieved(subject: HotspotSubject): boolean {
    return subject.scope === 'table' && this.#deps.otherCopies(subject.database) > 0
  }
}

/**
 * Whether reads of a hot table may go to other copies. They may not with the hint `local-only`, nor
 * with `writers=all`, where each client stays on one server.
 */
export function maySpread({ cluster }: Database, { localOnly }: RouteHints): boolean {
  return !localOnly && cluster !== ALL_WRITERS
}

function nameOf(subject: HotspotSubject): string {
  if (subject.scope === 'node') return 'this node'
  return subject.table === null ? subject.database : `${subject.database}.${subject.table}`
}
