/**
 * Keeps the record of reads of each database (core/record/read-record.ts). All kinds of client
 * report their statements here, and routing asks what follows from them.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { Trouble } from '../../databases/copies/core/trouble.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import { perShape, shapeOf } from '../../sql/postgres-shape.ts'
import type { RoutingOptions } from './core/options.ts'
import { canRelieve } from './core/pressure.ts'
import { isFarLonger } from './core/record/copy-health.ts'
import { HostCosts, STARVED_CPU_PERCENT } from './core/record/host-costs.ts'
import { ReadRecord } from './core/record/read-record.ts'
import { SHORT_READ_MS } from './core/record/statement-times.ts'
import type { Sign } from './core/record/suspicion.ts'
import type { LocalView, PeerView } from './core/types.ts'

const OUTLINE_CHARACTERS_MAX = 1_000
const VALUES = /'[^']*'|\b\d[\d., ]*/g
/** From this CPU use on, reads may be long because they wait for a core. */
const BUSY_CPU_PERCENT = 50
/** A node that waits this long for a CPU is starved, whatever the CPU use that it sees. */
const STARVED_WAIT_MS = 1

export interface ReadTimesDeps {
  readonly selfPeerId: string
  readonly databases: Pick<Databases, 'get'>
  readonly monitor: Pick<
    LoadMonitor,
    'cores' | 'cpuPercent' | 'drill' | 'memoryPercent' | 'strain' | 'thresholdsFor'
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

  /** Returns why reads avoid a copy now; undefined if they do not, or a trial is due. */
  troubleAt(database: Database, peerId: string, nowMs: number): Trouble | undefined {
    const record = this.#records.get(database)
    if (record === undefined || record.unwell.size === 0) return undefined
    const health = record.healthOf(nowMs, peerId)
    return (health?.isAvoided(nowMs) === true ? health.trouble : null) ?? undefined
  }

  /**
   * Returns the usual time of the longest statement: 0 if it is not worth a move, and Infinity if
   * it is unknown. `statements` is the expected length of a transaction that begins.
   */
  costMsOf(name: string, texts: () => readonly string[] | null, statements?: number): number {
    const database = this.#deps.databases.get(name)
    const times = this.#records.get(database)?.statements
    const all = times?.isEmpty === false ? texts() : null
    if (times === undefined || all === null || this.#movesAll(database)) return Infinity
    const [{ local }, nowMs] = [database, this.#deps.clock.nowMs()]
    // A transaction cannot leave the primary, so it costs as much as a report that may follow.
    let costMs = statements ? times.reportMs(nowMs) / statements : 0
    for (const sql of all) {
      const outline = outlineOf(sql)
      const usualMs = times.usualMs(outline)
      const isCheap =
        local === null
          ? usualMs < SHORT_READ_MS
          : local.engineKind === 'postgres' && times.isCheap(nowMs, outline, this.costs.forwardMs)
      if (!isCheap) costMs = Math.max(costMs, usualMs)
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

  handleEnd(statement: TimedStatement): void {
    const { databases, selfPeerId, monitor, clock } = this.#deps
    const { database: name, peerId, sql, isRead, durationMs, running } = statement
    const database = databases.get(name)
    if (!database.hasOtherCopies || database.cluster !== null) return
    const copy = database.copyAt(peerId)
    if (copy === null || (!isRead && database.local === null)) return
    const [record, outline] = [this.recordOf(database), outlineOf(sql)]
    if (!isRead) return record.statements.handleOther(outline)
    const [distanceMs, isLocal] = [copy.roundTripMs ?? 0, peerId === selfPeerId]
    const { peakPercent, waitMs } = monitor.strain
    const isStarved = (peakPercent ?? 0) >= STARVED_CPU_PERCENT || waitMs >= STARVED_WAIT_MS
    if (!isLocal) this.costs.handleForwarded()
    // Statements that run at once share the cores. A quota of less than a core lets a single short
    // statement run at full speed.
    const coresEach = running === 1 ? 1 : Math.min(1, monitor.cores / running)
    record.handleAnswer(statement.endedMs ?? clock.nowMs(), {
      peerId,
      outline,
      // Distance is not slowness.
      workMs: Math.max(0, durationMs - distanceMs),
      distanceMs,
      running,
      isHostIdle: isLocal && running > 1 && this.#isHostIdle,
      isStarved,
      costMs: isLocal
        ? this.costs.handleLocal(
            record.statements.add(outline),
            durationMs * coresEach,
            running === 1 && !isStarved,
          )
        : undefined,
    })
  }

  /** The readings show a burst too late, so the last glances count too. */
  get #isHostIdle(): boolean {
    const { cpuPercent, drill, strain } = this.#deps.monitor
    return Math.max(cpuPercent, drill ? 0 : (strain.peakPercent ?? 0)) < BUSY_CPU_PERCENT
  }

  #maySuspect(database: Database, peerId: string, sign: Sign): boolean {
    const { localView, peerViews, options, clock } = this.#deps
    const [local, peers] = [localView(database.name), peerViews(database.name)]
    const suspect = [local, ...peers].find((copy) => copy.peerId === peerId)
    const others = peers.filter((peer) => peer !== suspect && canRelieve(peer))
    // An overload has its own rules.
    if (suspect === undefined || suspect.overloaded || (suspect === local && local.strain))
      return false
    // Peers that share the reads are compared by their paces, and a trial would only add queues.
    const record = this.recordOf(database)
    if (suspect !== local && others.some((one) => record.isPaceKnown(clock.nowMs(), one.peerId)))
      return false
    if (sign === 'late') return others.length > 0 || (suspect !== local && local.ready)
    if ((suspect.cpuPercent ?? 0) >= BUSY_CPU_PERCENT) return false
    if (suspect === local && !this.#isHostIdle) return false
    if (database.copyAt(peerId)?.engineKind === 'postgres') return others.length > 0
    // Long reads are the ordinary work of DuckDB, so there most peers must report far shorter ones.
    const reportsMs = others.flatMap(({ serviceMs }) => serviceMs ?? [])
    const shorter = reportsMs.filter((ms) => isFarLonger(suspect.serviceMs ?? 0, ms, options))
    return shorter.length > 0 && 2 * shorter.length >= reportsMs.length
  }
}

/** Leaves out the values that a shape keeps. Statements with one outline share their estimates. */
const outlineOfShape = perShape((text) =>
  // The copy keeps a long text from staying in memory behind its slice.
  Buffer.from(text.slice(-OUTLINE_CHARACTERS_MAX)).toString().replace(VALUES, '?'),
)

export function outlineOf(sql: string): string {
  return outlineOfShape(shapeOf(sql))
}
