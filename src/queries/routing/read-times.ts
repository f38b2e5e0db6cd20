/**
 * Learns from the statements of this node's clients which PostgreSQL servers are slow, what reads
 * cost, and how quickly each copy answers. All kinds of client report here.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { perShape, shapeOf } from '../../sql/postgres-shape.ts'
import { Paces, SHORT_READ_MS } from './core/estimate/paces.ts'
import { BUSY_CPU_PERCENT } from './core/estimate/soonest.ts'
import { canRelieve } from './core/load-sharing.ts'
import type { RoutingOptions } from './core/options.ts'
import { ReadCosts } from './core/read-costs.ts'
import { SlowServers, type Slowness } from './core/slow-servers.ts'
import { Starvation, STARVED_WAIT_MS, type StarvedTimes } from './core/starvation.ts'
import type { LocalView, PeerView } from './core/types.ts'

const OUTLINE_CHARACTERS_MAX = 1_000
const VALUES = /'[^']*'|\b\d[\d., ]*/g

export interface ReadTimesDeps {
  readonly selfPeerId: string
  readonly databases: Pick<Databases, 'get'>
  readonly monitor: Pick<
    LoadMonitor,
    'cores' | 'drill' | 'memoryPercent' | 'strain' | 'thresholdsFor'
  >
  readonly localView: (database: string) => LocalView
  readonly peerViews: (database: string) => readonly PeerView[]
  readonly options: RoutingOptions
  readonly clock: Pick<Clock, 'nowMs'>
}

export interface TimedStatement {
  readonly database: string
  readonly peerId: string
  readonly sql: string
  readonly isRead: boolean
  readonly durationMs: number
  /** The statements of this node's clients that ran at the same server, including this one. */
  readonly running: number
  /** Absent: now. */
  readonly endedMs?: number | undefined
}

interface Learned {
  readonly slow: SlowServers
  readonly costs: ReadCosts
  readonly paces: Paces
  readonly starvation: Starvation
}

export class ReadTimes {
  readonly #deps: ReadTimesDeps
  readonly #learned = new WeakMap<Database, Learned>()

  constructor(deps: ReadTimesDeps) {
    this.#deps = deps
  }

  slownessOf(
    database: Database,
    peerId: string,
    nowMs = this.#deps.clock.nowMs(),
  ): Slowness | null {
    return this.#learned.get(database)?.slow.slownessOf(nowMs, peerId) ?? null
  }

  /** Returns null until a copy has answered a read. */
  pacesOf(database: Database): Paces | null {
    return this.#learned.get(database)?.paces ?? null
  }

  starvedTimesOf(database: Database, usualMs: number): StarvedTimes | null {
    if (!this.#isStarved) return null
    return (
      this.#learned.get(database)?.starvation.timesOf(this.#deps.clock.nowMs(), usualMs) ?? null
    )
  }

  get #isStarved(): boolean {
    const { drill, strain } = this.#deps.monitor
    return !drill && strain.waitMs >= STARVED_WAIT_MS
  }

  /**
   * Returns the usual time of the longest statement: 0 if it is not worth a move, and Infinity if
   * it is unknown. `statements` is the expected length of a transaction that begins.
   */
  costMsOf(name: string, texts: () => readonly string[] | null, statements?: number): number {
    const database = this.#deps.databases.get(name)
    const learned = this.#learned.get(database)
    const all = learned && texts()
    if (!all || this.#movesAll(database)) return Infinity
    const { costs, paces } = learned
    let costMs = statements ? costs.transactionMs(this.#deps.clock.nowMs()) / statements : 0
    for (const sql of all) {
      const outline = outlineOf(sql)
      const usualMs = paces.usualMs(outline)
      const isShort = database.local === null && usualMs < SHORT_READ_MS
      if (!isShort && !costs.isCheap(outline)) costMs = Math.max(costMs, usualMs)
    }
    return costMs
  }

  /** A drill and full memory move all reads from the local copy. */
  #movesAll({ name, local }: Database): boolean {
    if (local === null) return false
    const { monitor } = this.#deps
    return monitor.drill || monitor.memoryPercent > monitor.thresholdsFor(name).memoryPercent
  }

  /** Whether this node has no copy, and is further from the primary than the tie. */
  isPrimaryFar(database: Database): boolean {
    return database.local === null && database.roundTripMs > this.#deps.options.tieMs
  }

  handlePlaced(database: Database, peerId: string): void {
    this.#learned.get(database)?.slow.handlePlaced(this.#deps.clock.nowMs(), peerId)
  }

  handleEnd(statement: TimedStatement): void {
    const { databases, selfPeerId, monitor, clock } = this.#deps
    const { database: name, peerId, sql, isRead, durationMs, running } = statement
    const database = databases.get(name)
    if (!database.hasOtherCopies || database.cluster !== null) return
    const copy = database.copyAt(peerId)
    if (copy === null) return
    const isPostgres = copy.engineKind === 'postgres'
    const { slow, costs, paces, starvation } = this.#of(database)
    if (!isRead) return database.local === null ? undefined : costs.handleOther(outlineOf(sql))
    const nowMs = statement.endedMs ?? clock.nowMs()
    const outline = outlineOf(sql)
    // Distance is not slowness.
    const workMs = Math.max(0, durationMs - (copy.roundTripMs ?? 0))
    const read = { peerId, outline, workMs, running }
    if (this.#isStarved) {
      const isLocal = peerId === selfPeerId
      // The question for a replica's position has woken the node once more.
      const askedMs = isLocal || copy.isPrimary ? 0 : monitor.strain.waitMs
      const usualMs = paces.usualMs(outline)
      starvation.handleRead(nowMs, { isLocal, durationMs: workMs + askedMs, usualMs })
    }
    paces.handleRead(nowMs, read)
    if (isPostgres) slow.handleRead(nowMs, read)
    if (database.local === null) costs.handleRead(nowMs, outline, workMs, 1)
    else if (!isPostgres) return
    else if (peerId !== selfPeerId) costs.handleRemoteRead(nowMs, outline, durationMs / running)
    // A quota of less than a core lets a single short statement run at full speed.
    else costs.handleRead(nowMs, outline, durationMs, running === 1 ? 1 : monitor.cores / running)
  }

  #of(database: Database): Learned {
    let learned = this.#learned.get(database)
    if (learned === undefined) {
      const slow = new SlowServers(this.#deps.options, (peerId) =>
        this.#maySuspect(database, peerId),
      )
      learned = { slow, costs: new ReadCosts(), paces: new Paces(), starvation: new Starvation() }
      this.#learned.set(database, learned)
    }
    return learned
  }

  #maySuspect(database: Database, peerId: string): boolean {
    const local = this.#deps.localView(database.name)
    const peers = this.#deps.peerViews(database.name)
    const suspect = [local, ...peers].find((copy) => copy.peerId === peerId)
    // Long reads at a busy host are a matter of load, which has its own rules.
    if ((suspect?.cpuPercent ?? 0) >= BUSY_CPU_PERCENT) return false
    // The readings show a burst too late.
    const { drill, strain } = this.#deps.monitor
    if (suspect === local && !drill && (strain.peakPercent ?? 0) >= BUSY_CPU_PERCENT) return false
    const others = peers.filter((peer) => peer !== suspect && canRelieve(peer))
    const [{ paces }, nowMs] = [this.#of(database), this.#deps.clock.nowMs()]
    // Peers that share the reads are compared by their paces, and a trial would only add queues.
    const isCompared = suspect !== local && others.some((one) => paces.isKnown(nowMs, one.peerId))
    return others.length > 0 && !isCompared
  }
}

/** Leaves out the values that a shape keeps. Statements with one outline share their estimates. */
const outlineOfShape = perShape((text) =>
  // The copy keeps a long text from staying in memory behind its slice.
  Buffer.from(text.slice(-OUTLINE_CHARACTERS_MAX)).toString().replace(VALUES, '?'),
)

function outlineOf(sql: string): string {
  return outlineOfShape(shapeOf(sql))
}
