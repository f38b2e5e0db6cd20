/**
 * Learns from the statements of this node's clients which PostgreSQL servers are slow, what reads
 * cost, and whether they would keep the primary busy. All kinds of client report here.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { perShape, shapeOf } from '../../sql/postgres-shape.ts'
import { WORTH_MOVING_MS } from './core/less-busy.ts'
import { canRelieve } from './core/load-sharing.ts'
import type { RoutingOptions } from './core/options.ts'
import { ReadCosts } from './core/read-costs.ts'
import { ReadDemand } from './core/read-demand.ts'
import { SlowServers, type Slowness } from './core/slow-servers.ts'
import type { LocalView, PeerView } from './core/types.ts'

/** From this CPU use on, long reads are a matter of load, which has its own rules. */
const IDLE_CPU_PERCENT = 50
const OUTLINE_CHARACTERS_MAX = 1_000
const VALUES = /'[^']*'|\b\d[\d., ]*/g

export interface ReadTimesDeps {
  readonly selfPeerId: string
  readonly databases: Pick<Databases, 'get'>
  readonly monitor: Pick<LoadMonitor, 'cores' | 'drill' | 'memoryPercent' | 'thresholdsFor'>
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
}

interface Learned {
  readonly slow: SlowServers
  readonly costs: ReadCosts
  readonly demand: ReadDemand
}

export class ReadTimes {
  readonly #deps: ReadTimesDeps
  readonly #learned = new WeakMap<Database, Learned>()

  constructor(deps: ReadTimesDeps) {
    this.#deps = deps
  }

  slownessOf(database: Database, peerId: string): Slowness | null {
    return this.#learned.get(database)?.slow.slownessOf(this.#deps.clock.nowMs(), peerId) ?? null
  }

  /**
   * Returns the cost of the dearest statement: 0 if it is not worth a move, and Infinity if
   * its cost is no reason to keep it. A drill and full memory move all reads.
   */
  costMsOf(name: string, texts: () => readonly string[] | null, isTransaction = false): number {
    const { databases, monitor } = this.#deps
    const database = databases.get(name)
    const costs = this.#learned.get(database)?.costs
    if (costs === undefined) return Infinity
    if (this.questionMsOf(database) !== null) {
      if (this.isPrimaryBusy(database)) return Infinity
      const leastMs = isTransaction ? costs.transactionMs(this.#deps.clock.nowMs()) : 0
      const dearer = (ms: number, sql: string): number => Math.max(ms, costs.costMs(outlineOf(sql)))
      const costMs = texts()?.reduce(dearer, leastMs) ?? Infinity
      return costMs < WORTH_MOVING_MS ? 0 : costMs
    }
    if (database.local === null || monitor.drill) return Infinity
    if (monitor.memoryPercent > monitor.thresholdsFor(name).memoryPercent) return Infinity
    return texts()?.every((sql) => costs.isCheap(outlineOf(sql))) === true ? 0 : Infinity
  }

  /** The round trip from a node without a copy to the primary; null if it counts as none. */
  questionMsOf(database: Database): number | null {
    const ms = database.local === null ? database.roundTripMs : 0
    return ms > this.#deps.options.tieMs ? ms : null
  }

  isPrimaryBusy(database: Database): boolean {
    return this.#learned.get(database)?.demand.isBusy(this.#deps.clock.nowMs()) === true
  }

  handlePlaced(database: Database, peerId: string): void {
    this.#learned.get(database)?.slow.handlePlaced(this.#deps.clock.nowMs(), peerId)
  }

  handleEnd({ database: name, peerId, sql, isRead, durationMs, running }: TimedStatement): void {
    const { databases, selfPeerId, monitor, clock } = this.#deps
    const database = databases.get(name)
    if (!database.hasOtherCopies || database.cluster !== null) return
    const copy = database.copyAt(peerId)
    const isPostgres = copy?.engineKind === 'postgres'
    const isFar = this.questionMsOf(database) !== null
    if (copy === null || !(isPostgres || isFar)) return
    const { slow, costs, demand } = this.#of(database)
    const nowMs = clock.nowMs()
    const outline = (): string => outlineOf(sql)
    // Distance is not slowness.
    const workMs = Math.max(0, durationMs - (copy.roundTripMs ?? 0))
    if (isRead && isPostgres) slow.handleRead(nowMs, { peerId, outline, durationMs: workMs })
    if (isRead && isFar) {
      costs.handleRead(nowMs, outline(), workMs, 1)
      if (copy.isPrimary || costs.costMs(outline()) < WORTH_MOVING_MS)
        demand.handleRead(nowMs, workMs)
    }
    if (database.local === null) return
    if (!isRead) costs.handleOther(outline())
    else if (peerId !== selfPeerId) costs.handleRemoteRead(nowMs, outline(), durationMs / running)
    else costs.handleRead(nowMs, outline(), durationMs, monitor.cores / running)
  }

  #of(database: Database): Learned {
    let learned = this.#learned.get(database)
    if (learned === undefined) {
      const slow = new SlowServers(this.#deps.options, (peerId) =>
        this.#maySuspect(database.name, peerId),
      )
      this.#learned.set(
        database,
        (learned = { slow, costs: new ReadCosts(), demand: new ReadDemand() }),
      )
    }
    return learned
  }

  #maySuspect(database: string, peerId: string): boolean {
    const local = this.#deps.localView(database)
    const peers = this.#deps.peerViews(database)
    const suspect = [local, ...peers].find((copy) => copy.peerId === peerId)
    if ((suspect?.cpuPercent ?? 0) >= IDLE_CPU_PERCENT) return false
    return peers.some((peer) => peer !== suspect && canRelieve(peer))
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
