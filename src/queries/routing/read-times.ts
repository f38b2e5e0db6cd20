/**
 * Learns from the statements of this node's clients which PostgreSQL servers are slow, and which
 * reads are too cheap to forward. All kinds of client report here, so one rule holds for all.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { canRelieve } from './core/load-sharing.ts'
import type { RoutingOptions } from './core/options.ts'
import { ReadCosts } from './core/read-costs.ts'
import { SlowServers, type Slowness } from './core/slow-servers.ts'
import type { LocalView, PeerView } from './core/types.ts'

/** From this CPU use on, long reads are a matter of load, which has its own rules. */
const IDLE_CPU_PERCENT = 50
const OUTLINE_CHARACTERS_MAX = 1_000
const VALUES = /'[^']*'|\b\d[\d., ]*/g

const OUTLINES_MAX = 512
/** The outlines of recent texts. */
const outlines = new Map<string, string>()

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

  /** Whether CPU load is no reason to forward the statements. A drill and full memory are one. */
  areCheap(name: string, texts: () => readonly string[] | null): boolean {
    const { databases, monitor } = this.#deps
    const database = databases.get(name)
    const costs = this.#learned.get(database)?.costs
    if (costs === undefined || database.local === null || monitor.drill) return false
    if (monitor.memoryPercent > monitor.thresholdsFor(name).memoryPercent) return false
    return texts()?.every((sql) => costs.isCheap(outlineOf(sql))) === true
  }

  handlePlaced(database: Database, peerId: string): void {
    this.#learned.get(database)?.slow.handlePlaced(this.#deps.clock.nowMs(), peerId)
  }

  handleEnd({ database: name, peerId, sql, isRead, durationMs, running }: TimedStatement): void {
    const { databases, selfPeerId, monitor, clock } = this.#deps
    const database = databases.get(name)
    if (!database.hasOtherCopies || database.cluster !== null) return
    if (database.engineKindAt(peerId) !== 'postgres') return
    const { slow, costs } = this.#of(database)
    const nowMs = clock.nowMs()
    const outline = (): string => outlineOf(sql)
    if (isRead) slow.handleRead(nowMs, { peerId, outline, durationMs })
    if (database.local === null) return
    if (!isRead) costs.handleOther(outline())
    else if (peerId !== selfPeerId) costs.handleRemoteRead(nowMs, outline(), durationMs / running)
    else costs.handleLocalRead(nowMs, outline(), durationMs, monitor.cores / running)
  }

  #of(database: Database): Learned {
    let learned = this.#learned.get(database)
    if (learned === undefined) {
      const slow = new SlowServers(this.#deps.options, (peerId) =>
        this.#maySuspect(database.name, peerId),
      )
      this.#learned.set(database, (learned = { slow, costs: new ReadCosts() }))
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

/** Leaves out the values. Two statements that get the same outline only share their estimates. */
function outlineOf(sql: string): string {
  // The copy keeps a long text from staying in memory behind its slice.
  if (sql.length > OUTLINE_CHARACTERS_MAX)
    return Buffer.from(sql.slice(-OUTLINE_CHARACTERS_MAX)).toString().replace(VALUES, '?')
  let outline = outlines.get(sql)
  if (outline !== undefined) return outline
  if (outlines.size >= OUTLINES_MAX) outlines.clear()
  outlines.set(sql, (outline = sql.replace(VALUES, '?')))
  return outline
}
