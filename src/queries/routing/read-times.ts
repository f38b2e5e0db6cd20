/**
 * Holds each database's `ReadRecord`, the history of how long its reads took at each copy. Every
 * client interface reports finished statements here. Routing asks here how long a statement usually
 * takes, and which copies are slow or sick.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { Trouble } from '../../databases/copies/core/trouble.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { outlineOf } from '../../sql/postgres-shape.ts'
import type { RoutingOptions } from './core/options.ts'
import { canRelieve } from './core/pressure.ts'
import { isFarLonger } from './core/record/copy-health.ts'
import { HostCosts, STARVED_CPU_PERCENT } from './core/record/host-costs.ts'
import { ReadRecord } from './core/record/read-record.ts'
import { SHORT_READ_MS } from './core/record/statement-times.ts'
import type { Sign } from './core/record/suspicion.ts'
import type { LocalView, PeerView } from './core/types.ts'

/**
 * At or above this CPU usage, a slow read may just be waiting for a core, so its copy is not
 * blamed.
 */
const BUSY_CPU_PERCENT = 50
/** If the node's thread waits this long for a CPU, it counts as starved even at low CPU usage. */
const STARVED_WAIT_MS = 1

export interface ReadTimesDeps {
  readonly selfPeerId: string
  readonly databases: Pick<Databases, 'get'>
  readonly monitor: Pick<
    LoadMonitor,
    | 'cores'
    | 'cpuPercent'
    | 'drill'
    | 'needsRelief'
    | 'mayStallItself'
    | 'memoryPercent'
    | 'strain'
    | 'thresholdsFor'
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
  /** The time that a peer measured at its server. If given, routing prefers it to `durationMs`. */
  readonly serverMs?: number | undefined
  /**
   * The number of this node's statements that were running at the same server, including this one.
   */
  readonly running: number
  /** When the statement ended. Default: now. */
  readonly endedMs?: number | undefined
}

export class ReadTimes {
  readonly #deps: ReadTimesDeps
  readonly #records = new WeakMap<Database, ReadRecord>()
  readonly costs = new HostCosts()

  constructor(deps: ReadTimesDeps) {
    this.#deps = deps
  }

  recordOf(database: Database): ReadRecord {
    const known = this.#records.get(database)
    if (known !== undefined) return known
    const { options, selfPeerId, clock } = this.#deps
    const record = new ReadRecord(options, (...sign) => this.#maySuspect(database, ...sign))
    database.reads.isLocalInDoubt = () => record.isInDoubt(clock.nowMs(), selfPeerId)
    this.#records.set(database, record)
    return record
  }

  /**
   * Returns why reads currently avoid a copy. Returns undefined if they do not, or if it is time to
   * test the copy with a trial read.
   */
  troubleAt(database: Database, peerId: string, nowMs: number): Trouble | undefined {
    const record = this.#records.get(database)
    if (record === undefined || record.unwell.size === 0) return undefined
    const health = record.healthOf(nowMs, peerId)
    return (health?.isAvoided(nowMs) === true ? health.trouble : null) ?? undefined
  }

  /**
   * Returns the usual duration of the longest of the statements, which tells routing whether moving
   * them pays off. Returns 0 if they are too cheap to move, and Infinity if their time is unknown.
   * @param statements for a transaction that begins, its expected number of statements
   * @param needsMove whether a session would have to leave the local copy. Short reads are worth
   * a move only while the host needs relief. In a brief stall, the moves would cause an overload.
   */
  costMsOf(
    name: string,
    texts: () => readonly string[] | null,
    statements?: number,
    needsMove = false,
  ): number {
    const database = this.#deps.databases.get(name)
    const times = this.#records.get(database)?.statements
    const all = times?.isEmpty === false ? texts() : null
    if (times === undefined || all === null || this.#movesAll(database)) return Infinity
    const [{ local }, nowMs] = [database, this.#deps.clock.nowMs()]
    // A transaction cannot move once it runs at the primary, and may still run a long query. So
    // assume at least the time of the last long query, divided among its statements.
    let costMs = statements ? times.reportMs(nowMs) / statements : 0
    const { forwardMs } = this.costs
    const sparesMove = needsMove && !this.#deps.monitor.needsRelief(name)
    for (const sql of all) {
      const outline = outlineOf(sql)
      const usualMs = times.usualMs(outline)
      const isCheap =
        local === null
          ? usualMs < SHORT_READ_MS
          : local.engineKind === 'postgres' &&
            ((sparesMove && times.isCheaperThanMove(outline, forwardMs)) ||
              times.isCheap(nowMs, outline, forwardMs))
      if (!isCheap) costMs = Math.max(costMs, usualMs)
    }
    return costMs
  }

  /**
   * Whether even cheap reads must leave the local copy: during a drill, or when memory is short.
   */
  #movesAll({ name, local }: Database): boolean {
    if (local === null) return false
    const { monitor } = this.#deps
    return monitor.drill || monitor.memoryPercent > monitor.thresholdsFor(name).memoryPercent
  }

  /** Whether this node has no copy, and its round trip to the primary is longer than `tieMs`. */
  isPrimaryFar(database: Database): boolean {
    return database.local === null && database.roundTripMs > this.#deps.options.tieMs
  }

  handleEnd(statement: TimedStatement): void {
    const { databases, selfPeerId, monitor, clock } = this.#deps
    const { database: name, peerId, sql, isRead, durationMs, serverMs, running } = statement
    const database = databases.get(name)
    if (!database.hasOtherCopies || database.cluster !== null) return
    const copy = database.copyAt(peerId)
    if (copy === null || (!isRead && database.local === null)) return
    const [record, outline] = [this.recordOf(database), outlineOf(sql)]
    if (!isRead) return record.statements.handleOther(outline)
    const [distanceMs, isLocal] = [copy.roundTripMs ?? 0, peerId === selfPeerId]
    const { isStarved } = this
    // Subtract the network round trip, so that a distant copy does not look slow.
    const ownMs = Math.max(0, durationMs - distanceMs)
    if (!isLocal) this.costs.handleForwarded()
    // Estimate the share of a core that the statement had: concurrent statements divide the cores.
    // A single short statement runs at full speed, even under a quota of less than one core.
    const coresEach = running === 1 ? 1 : Math.min(1, monitor.cores / running)
    record.handleAnswer(statement.endedMs ?? clock.nowMs(), {
      peerId,
      outline,
      workMs: serverMs ?? ownMs,
      ownMs,
      distanceMs,
      running,
      isHostIdle: isLocal && running > 1 && this.#isHostIdle,
      isStarved,
      isLocal,
      costMs: isLocal
        ? this.costs.handleLocal(
            record.statements.add(outline),
            durationMs * coresEach,
            running === 1 && !isStarved,
          )
        : undefined,
    })
  }

  /** Whether this node's thread has to wait for a CPU, which adds to each time that it measures. */
  get isStarved(): boolean {
    const { peakPercent, waitMs } = this.#deps.monitor.strain
    return (peakPercent ?? 0) >= STARVED_CPU_PERCENT || waitMs >= STARVED_WAIT_MS
  }

  /**
   * Whether the host's CPU usage is low. It also checks the latest quick CPU samples, because the
   * regular readings lag behind a burst.
   */
  get #isHostIdle(): boolean {
    const { cpuPercent, drill, strain } = this.#deps.monitor
    return Math.max(cpuPercent, drill ? 0 : (strain.peakPercent ?? 0)) < BUSY_CPU_PERCENT
  }

  #maySuspect(database: Database, peerId: string, sign: Sign): boolean {
    const { localView, peerViews, options, clock } = this.#deps
    const [local, peers] = [localView(database.name), peerViews(database.name)]
    const suspect = [local, ...peers].find((copy) => copy.peerId === peerId)
    const others = peers.filter((peer) => peer !== suspect && canRelieve(peer))
    // Do not suspect an overloaded copy of being sick: its load explains why it is slow.
    if (suspect === undefined || suspect.overloaded || (suspect === local && local.strain))
      return false
    if (suspect === local && this.#deps.monitor.mayStallItself) return false
    // Do not suspect a peer if the speed of a different peer is known. The response-time estimates
    // then already give the slower peer fewer reads.
    const record = this.recordOf(database)
    if (suspect !== local && others.some((one) => record.isPaceKnown(clock.nowMs(), one.peerId)))
      return false
    if (sign === 'late') return others.length > 0 || (suspect !== local && local.ready)
    if ((suspect.cpuPercent ?? 0) >= BUSY_CPU_PERCENT) return false
    if (suspect === local && !this.#isHostIdle) return false
    if (database.copyAt(peerId)?.engineKind === 'postgres') return others.length > 0
    // Long reads are normal on DuckDB, so suspect the copy only if at least half of the other peers
    // report much shorter read times.
    const reportsMs = others.flatMap(({ serviceMs }) => serviceMs ?? [])
    const shorter = reportsMs.filter((ms) => isFarLonger(suspect.serviceMs ?? 0, ms, options))
    return shorter.length > 0 && 2 * shorter.length >= reportsMs.length
  }
}
