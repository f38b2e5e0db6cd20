/**
 * Watches the reads that stay at a busy local copy because forwarding them would cost its host more
 * (the stay reason `cheap`). If these reads are what overloads the host, the node cannot help, and
 * says so. The log, the status, the health check and `rdb doctor` all show this one finding.
 *
 * The reads count as the cause if they take a large share of the host's cores, both at the server
 * and in this node. Each measure alone would mislead: a busy neighbour stretches the time at the
 * server, and writes keep the node busy too.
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
/** A node passes reads on in one thread, so on a large host this much shows that it is busy. */
const BUSY_NODE_CORES = 0.5
/** The cause must show in this many reviews in a row, since a burst needs no remedy. */
const REVIEWS_MIN = 3
/** `rdb doctor` often runs after the event. */
const REMEMBERED_MS = 300_000

export interface CheapReadsDeps {
  readonly totals: () => readonly ReadTotals[]
  readonly monitor: Pick<LoadMonitor, 'cores' | 'cpuPercent' | 'drill' | 'loadFor'>
  /** Returns the usual time of a short read of the database, without a queue. */
  readonly readMsOf: (database: string) => number
  /** Whether another copy is healthy and has room, so that the remedy would help. */
  readonly hasRoomElsewhere: (database: string) => boolean
  readonly clock: Pick<Clock, 'nowMs'>
  readonly log: Log
}

interface Counts {
  readonly all: number
  readonly cheap: number
  /** The time of the last review at which `cheap` had risen. */
  readonly cheapAtMs: number
}

/** Reads a second. */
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

  /** Returns null if no read has stayed lately, and no such overload is remembered. */
  view(): CheapReadsView | null {
    const { monitor, clock } = this.#deps
    const nowMs = clock.nowMs()
    // A drill moves all reads.
    const databases = [...this.#counts]
      .filter(([, { cheapAtMs }]) => !monitor.drill && nowMs - cheapAtMs < SETTLED_MS)
      .map(([database]) => database)
    const agoMs = Math.round(nowMs - (this.#spell?.seenAtMs ?? -Infinity))
    if (this.#spell === null || agoMs >= REMEMBERED_MS)
      return databases.length === 0 ? null : { databases, overload: null }
    const endedAgoMs = agoMs < SETTLED_MS && !monitor.drill ? null : agoMs
    return { databases, overload: { ...this.#spell.cause, endedAgoMs } }
  }

  /** Call it with each reading of the load, about once a second. */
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

  /** Returns the reads a second since the last review, for each database. */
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

  /** Returns null unless the CPU is overloaded, and by cheap reads rather than by other work. */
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
