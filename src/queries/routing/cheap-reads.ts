/**
 * Detects when the host is overloaded by reads so cheap that forwarding them would cost more CPU
 * than answering them. Routing cannot relieve such an overload, so the node tells the operator. The
 * log, the status, the health check and `rdb doctor` all show this finding.
 *
 * Cheap reads count as the cause only if they use a large share of the host's cores both in the
 * database server and in this node. Either measure alone would mislead: other programs can lengthen
 * the time in the server, and writes also keep the node busy.
 */
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import type { LoadReading } from '../../mesh/load/core/types.ts'
import { cheapOverloadText, serversAllRemedy } from './cheap-reads-text.ts'
import { SETTLED_MS, sumOf } from './overload-consequence.ts'
import type { ReadTotals } from './read-shares.ts'
import type { CheapOverloadView, CheapReadsView } from './views.ts'

const CAUSE_RATIO = 1 / 4
/**
 * If cheap reads cost the node's process this many cores, the node counts as busy even on a large
 * host, because it relays all reads in one thread.
 */
const BUSY_NODE_CORES = 0.5
/**
 * Number of consecutive checks that must find cheap reads overloading the host before the node
 * warns, so that a short burst is ignored.
 */
const REVIEWS_MIN = 3
/** How long a past overload by cheap reads is still reported, as `rdb doctor` often runs later. */
const REMEMBERED_MS = 300_000

export interface CheapReadsDeps {
  readonly totals: () => readonly ReadTotals[]
  readonly monitor: Pick<LoadMonitor, 'cores' | 'cpuPercent' | 'drill' | 'loadFor'>
  /** Returns the usual time of a short read of the database, without a queue. */
  readonly readMsOf: (database: string) => number
  /**
   * Whether a different copy is healthy and not overloaded, so that sending reads there would help.
   */
  readonly hasRoomElsewhere: (database: string) => boolean
  readonly clock: Pick<Clock, 'nowMs'>
  readonly log: Log
}

interface Counts {
  readonly all: number
  readonly cheap: number
  /** Time of the last check at which the count of cheap reads had increased. */
  readonly cheapAtMs: number
}

/** The reads per second of one database: all reads, and those too cheap to forward. */
interface Rate extends Pick<Counts, 'all' | 'cheap'> {
  readonly database: string
}

type Cause = Omit<CheapOverloadView, 'endedAgoMs'>

export class CheapReads {
  readonly #deps: CheapReadsDeps
  #counts = new Map<string, Counts>()
  #reviewedMs: number
  #reviewsInRow = 0
  #spell: { readonly cause: Cause; readonly seenAtMs: number } | null = null

  constructor(deps: CheapReadsDeps) {
    this.#deps = deps
    this.#reviewedMs = deps.clock.nowMs()
  }

  /**
   * Returns the status of reads that are too cheap to forward. Returns null if there were none
   * recently, and they caused no overload in the last five minutes.
   */
  view(): CheapReadsView | null {
    const { monitor, clock } = this.#deps
    const nowMs = clock.nowMs()
    // List no database during a drill (a simulated overload), because then even cheap reads move.
    const databases = [...this.#counts]
      .filter(([, { cheapAtMs }]) => !monitor.drill && nowMs - cheapAtMs < SETTLED_MS)
      .map(([database]) => database)
    const agoMs = Math.round(nowMs - (this.#spell?.seenAtMs ?? -Infinity))
    if (this.#spell === null || agoMs >= REMEMBERED_MS)
      return databases.length === 0 ? null : { databases, overload: null }
    const endedAgoMs = agoMs < SETTLED_MS && !monitor.drill ? null : agoMs
    return { databases, overload: { ...this.#spell.cause, endedAgoMs } }
  }

  /** Checks whether cheap reads are overloading the host. Call it with each load reading. */
  review({ processCpuPercent }: Pick<LoadReading, 'processCpuPercent'>): void {
    const { clock, log } = this.#deps
    const nowMs = clock.nowMs()
    const cause = this.#causeAmong(this.#takeRates(nowMs), processCpuPercent / 100)
    this.#reviewsInRow = cause === null ? 0 : this.#reviewsInRow + 1
    if (cause === null) return
    const spell = this.#spell
    if (spell !== null && nowMs - spell.seenAtMs < SETTLED_MS) {
      const isPeak = cause.readsPerSecond > spell.cause.readsPerSecond
      this.#spell = { cause: isPeak ? cause : spell.cause, seenAtMs: nowMs }
    } else if (this.#reviewsInRow >= REVIEWS_MIN) {
      this.#spell = { cause, seenAtMs: nowMs }
      const text = cheapOverloadText({ ...cause, endedAgoMs: null })
      log.warn({ ...cause }, `This node cannot help: ${text}. ${serversAllRemedy(cause.databases)}`)
    }
  }

  /** Returns each database's reads per second since the last call. */
  #takeRates(nowMs: number): Rate[] {
    const seconds = Math.max(1, nowMs - this.#reviewedMs) / 1_000
    const before = this.#counts
    this.#counts = new Map()
    this.#reviewedMs = nowMs
    return this.#deps.totals().map(({ database, servers, stays }) => {
      const last = before.get(database) ?? { all: 0, cheap: 0, cheapAtMs: -Infinity }
      const [all, cheap] = [sumOf(servers.values()), stays.get('cheap') ?? 0]
      const cheapAtMs = cheap > last.cheap ? nowMs : last.cheapAtMs
      this.#counts.set(database, { all, cheap, cheapAtMs })
      return { database, all: (all - last.all) / seconds, cheap: (cheap - last.cheap) / seconds }
    })
  }

  /**
   * Returns the databases and the rate of the cheap reads that overload the CPU. Returns null if
   * the CPU is not overloaded, or if other work is the cause.
   */
  #causeAmong(rates: readonly Rate[], nodeCores: number): Cause | null {
    const { monitor, readMsOf, hasRoomElsewhere } = this.#deps
    const counted = rates.filter(({ database, cheap }) => {
      if (cheap <= 0 || monitor.drill) return false
      const { overloaded, thresholds } = monitor.loadFor(database)
      return overloaded && monitor.cpuPercent >= thresholds.cpuPercent && hasRoomElsewhere(database)
    })
    if (counted.length === 0) return null
    const perSecond = sumOf(counted.map(({ cheap }) => cheap))
    const atServer = sumOf(counted.map(({ database, cheap }) => cheap * readMsOf(database))) / 1_000
    const atNode = (nodeCores * perSecond) / sumOf(rates.map(({ all }) => all))
    const least = CAUSE_RATIO * monitor.cores
    if (atServer < least || atNode < Math.min(least, BUSY_NODE_CORES)) return null
    return {
      databases: counted.sort((one, other) => other.cheap - one.cheap).map((one) => one.database),
      readsPerSecond: Math.round(perSecond),
    }
  }
}
