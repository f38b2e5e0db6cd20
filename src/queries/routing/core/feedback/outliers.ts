/**
 * Temporarily ejects a peer from routing if it does much worse than the other peers (after Envoy's
 * outlier detection; "Extension" marks what Envoy does not do). There are three criteria:
 *
 * - **consecutive failures**, checked at once: several broken queries without an answer in between;
 * - **success rate**, checked each interval: more than 1.9 standard deviations (Envoy's
 *   success_rate_stdev_factor) below the mean of all peers with enough queries;
 * - **latency**, checked each interval. Extension: several times the median of the other peers of
 *   the same database, and by a margin that distance alone does not explain. A peer's latency is
 *   the geometric mean of its response times, which one very slow query hardly changes.
 *
 * An ejection lasts 30 s times the peer's count of recent ejections. Each interval in service
 * lowers that count by one (Envoy). Extension: only an interval without a broken query lowers it.
 * Otherwise a faulty peer with few queries would always get the shortest ejection. Refused and
 * cancelled queries do not count, because a peer that reports its overload is healthy.
 *
 * Ejecting helps only while other peers can carry the load. So only a limited share of a database's
 * peers may be ejected at once. One ejection is always allowed, but never that of a peer that is
 * the only one for any of its databases. Extension: the share is counted per database, not per
 * mesh. Otherwise both copies of a small database could be ejected at once.
 */
import { Deadlines } from '../../../../base/core/deadlines.ts'
import type { QueryOutcome } from './feedback.ts'
import { MeshError } from '../../../../base/errors.ts'
import { writeDuration } from '../../../../base/options/core/quantity.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../../base/options/core/ranges.ts'

export const OUTLIER_OPTIONS = {
  consecutiveFailures: count(
    5,
    [1, 1_000],
    'Consecutive broken queries after which a peer is ejected. Raise it if healthy peers are ejected.',
  ),
  intervalMs: duration(
    10_000,
    [100, HOUR_MS],
    'Time between two comparisons of the peers. Lower it to find slow or failing peers sooner.',
  ),
  baseEjectionMs: duration(
    30_000,
    [100, HOUR_MS],
    'Duration of the first ejection; the n-th lasts n times as long. Raise it if ejected peers return too early.',
  ),
  ejectionMsMax: duration(
    300_000,
    [100, 24 * HOUR_MS],
    'Longest ejection. Lower it to notice recovered peers sooner.',
  ),
  ejectedShareMax: decimal(
    0.3,
    [0, 1],
    "Largest share of a database's peers that may be ejected at once; one always may, unless it is the only one. Lower it if the remaining peers get too much load.",
  ),
  successQueriesMin: count(
    100,
    [1, 1_000_000],
    "Queries in an interval before a peer's success rate counts. Lower it for small loads.",
  ),
  successPeersMin: count(
    5,
    [3, 1_000],
    'Peers with that many queries before success rates are compared. Lower it for small meshes.',
  ),
  successDeviations: decimal(
    1.9,
    [0.1, 10],
    'Eject a peer whose success rate is this many standard deviations below the mean. Raise it if healthy peers are ejected.',
  ),
  latencyFactor: decimal(
    5,
    [1.1, 1_000],
    "Eject a peer that takes this many times the others' median. Raise it if healthy peers are ejected.",
  ),
  latencyMarginMs: duration(
    500,
    [0, 600_000],
    "Time above the others' median that a peer must reach as well before it is ejected. Raise it to keep distant peers.",
  ),
  latencyQueriesMin: count(
    20,
    [1, 1_000_000],
    "Responses in an interval before a peer's response time for a database counts. Lower it for small loads.",
  ),
  latencyPeersMin: count(
    3,
    [3, 1_000],
    'Peers with that many responses before response times are compared.',
  ),
  peersMax: count(
    10_000,
    [1, 100_000],
    'Maximum number of peers watched; further peers are never ejected.',
  ),
}

export type OutlierOptions = { readonly [Name in keyof typeof OUTLIER_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseOutlierOptions(input: Readonly<Partial<OutlierOptions>> = {}): OutlierOptions {
  const options = completeOptions('outliers', OUTLIER_OPTIONS, input, [
    ['baseEjectionMs', 'ejectionMsMax'],
  ])
  const { ejectionMsMax, baseEjectionMs } = options
  if (ejectionMsMax < baseEjectionMs) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `routing.outliers.ejectionMax (${writeDuration(ejectionMsMax)}) must not be below routing.outliers.baseEjection (${writeDuration(baseEjectionMs)})`,
    )
  }
  return options
}

export type EjectionReason = 'consecutive-failures' | 'success-rate' | 'latency'
/**
 * Why an ejected peer is readmitted. `time`: its ejection has expired. `share`: the database's
 * peers have changed, and too large a share of them is now ejected.
 */
export type ReturnReason = 'time' | 'share'

export type OutlierEffect =
  /** `detail` is readable text: "5 queries in a row failed". `ejections` includes this one. */
  | {
      readonly kind: 'ejected'
      readonly peerId: string
      readonly reason: EjectionReason
      readonly detail: string
      readonly forMs: number
      readonly ejections: number
    }
  | { readonly kind: 'returned'; readonly peerId: string; readonly reason: ReturnReason }

export interface OutlierInput {
  readonly database: string
  readonly durationMs: number
  readonly outcome: QueryOutcome
}

export interface OutlierCounters {
  ejected: number
  returned: number
  /** Ejections skipped because too many peers of a database would be ejected at once. */
  spared: number
  /** Outcomes of unknown peers or with an invalid duration. */
  ignored: number
  /** Answers not compared because `pairsMax` is reached. */
  uncompared: number
}

/** Answers of one peer for one database in the current interval. */
interface Answers {
  count: number
  /** Sum of ln(1 + ms). */
  logSum: number
}

interface Peer {
  databases: readonly string[]
  consecutiveFailures: number
  answered: number
  broken: number
  ejections: number
  /**
   * When the peer was added or last readmitted. Its `ejections` count falls only after a whole
   * interval in service.
   */
  inSinceMs: number
  /** Null unless ejected. */
  ejectedUntilMs: number | null
}

type Deadline = 'sweep' | `return:${string}`
const returnPrefix = 'return:'
/** Maximum number of peer and database pairs that are compared in one interval. */
const pairsMax = 20_000

export class Outliers {
  readonly options: OutlierOptions
  readonly counters: OutlierCounters = {
    ejected: 0,
    returned: 0,
    spared: 0,
    ignored: 0,
    uncompared: 0,
  }
  readonly #peers = new Map<string, Peer>()
  /** PeerIds by database. */
  readonly #servers = new Map<string, Set<string>>()
  /** Answers by database and PeerId; cleared by each sweep. */
  #answers = new Map<string, Map<string, Answers>>()
  #pairs = 0
  readonly #deadlines = new Deadlines<Deadline>()

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<OutlierOptions>> = {}) {
    this.options = parseOutlierOptions(options)
  }

  // --- getters

  get size(): number {
    return this.#peers.size
  }

  isEjected(peerId: string): boolean {
    return (this.#peers.get(peerId)?.ejectedUntilMs ?? null) !== null
  }

  /** Number of ejected peers that serve the database. */
  ejectedOf(database: string): number {
    let ejected = 0
    for (const peerId of this.#servers.get(database) ?? []) if (this.isEjected(peerId)) ejected++
    return ejected
  }

  // --- inputs

  handleOutcome(
    nowMs: number,
    peerId: string,
    { database, durationMs, outcome }: OutlierInput,
  ): OutlierEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined || !(durationMs >= 0 && durationMs < Infinity)) {
      this.counters.ignored++
      return []
    }
    switch (outcome) {
      case 'refused':
      case 'cancelled':
        return []
      case 'answered':
        peer.consecutiveFailures = 0
        peer.answered++
        this.#recordAnswer(database, peerId, durationMs)
        this.#scheduleSweep(nowMs)
        return []
      case 'broken':
        peer.broken++
        peer.consecutiveFailures++
        this.#scheduleSweep(nowMs)
        if (peer.consecutiveFailures < this.options.consecutiveFailures) return []
        return this.#eject(
          nowMs,
          peerId,
          'consecutive-failures',
          `${peer.consecutiveFailures} queries in a row failed`,
        )
    }
  }

  // --- commands

  /** Sets the databases of a peer, each name once; an empty list removes the peer. */
  setServed(nowMs: number, peerId: string, databases: readonly string[]): OutlierEffect[] {
    const known = this.#peers.get(peerId)
    if (databases.length === 0) return this.remove(nowMs, peerId)
    if (known === undefined && this.#peers.size >= this.options.peersMax) {
      this.counters.ignored++
      return []
    }
    const before = known?.databases ?? []
    for (const database of before) this.#unserve(database, peerId)
    for (const database of databases) {
      const servers = this.#servers.get(database)
      if (servers === undefined) this.#servers.set(database, new Set([peerId]))
      else servers.add(peerId)
    }
    if (known === undefined)
      this.#peers.set(peerId, {
        databases: [...databases],
        consecutiveFailures: 0,
        answered: 0,
        broken: 0,
        ejections: 0,
        inSinceMs: nowMs,
        ejectedUntilMs: null,
      })
    else known.databases = [...databases]
    return this.#returnBeyondShare(nowMs, [...before, ...databases])
  }

  /** The peer left, failed or serves nothing. Its ejections are forgotten, a current one too. */
  remove(nowMs: number, peerId: string): OutlierEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return []
    this.#peers.delete(peerId)
    this.#deadlines.delete(`return:${peerId}`)
    for (const database of peer.databases) this.#unserve(database, peerId)
    for (const byPeer of this.#answers.values()) if (byPeer.delete(peerId)) this.#pairs--
    return this.#returnBeyondShare(nowMs, peer.databases)
  }

  // --- time

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): OutlierEffect[] {
    const effects: OutlierEffect[] = []
    for (const due of this.#deadlines.takeAllDue(nowMs)) {
      if (due === 'sweep') effects.push(...this.#sweep(nowMs))
      else effects.push(...this.#return(nowMs, due.slice(returnPrefix.length), 'time'))
    }
    return effects
  }

  // --- inside

  #recordAnswer(database: string, peerId: string, durationMs: number): void {
    // Ignore databases that the peer does not serve, so that they take no memory.
    if (this.#servers.get(database)?.has(peerId) !== true) return
    let byPeer = this.#answers.get(database)
    if (byPeer === undefined) this.#answers.set(database, (byPeer = new Map()))
    let answers = byPeer.get(peerId)
    if (answers === undefined) {
      if (this.#pairs >= pairsMax) {
        this.counters.uncompared++
        return
      }
      this.#pairs++
      byPeer.set(peerId, (answers = { count: 0, logSum: 0 }))
    }
    answers.count++
    answers.logSum += Math.log1p(durationMs)
  }

  /** Schedules a sweep only if there is something to check, so that an idle node sleeps. */
  #scheduleSweep(nowMs: number): void {
    if (this.#deadlines.atMs('sweep') === undefined)
      this.#deadlines.set('sweep', nowMs + this.options.intervalMs)
  }

  #sweep(nowMs: number): OutlierEffect[] {
    // Lower the ejection counts first, so that an ejection in this sweep is not discounted at once.
    for (const peer of this.#peers.values()) {
      const wasIn =
        peer.ejectedUntilMs === null && nowMs - peer.inSinceMs >= this.options.intervalMs
      if (wasIn && peer.broken === 0 && peer.ejections > 0) peer.ejections--
    }
    const effects = [...this.#ejectBySuccessRate(nowMs), ...this.#ejectByLatency(nowMs)]
    this.#answers = new Map()
    this.#pairs = 0
    let hasEjections = false
    for (const peer of this.#peers.values()) {
      peer.answered = 0
      peer.broken = 0
      hasEjections ||= peer.ejections > 0
    }
    if (hasEjections) this.#scheduleSweep(nowMs)
    return effects
  }

  /** Ejects peers with a low success rate, worst first, as far as `ejectedShareMax` allows. */
  #ejectBySuccessRate(nowMs: number): OutlierEffect[] {
    const rates = [...this.#peers]
      .filter(
        ([, { answered, broken, ejectedUntilMs }]) =>
          ejectedUntilMs === null && answered + broken >= this.options.successQueriesMin,
      )
      .map(([peerId, { answered, broken }]) => ({ peerId, rate: answered / (answered + broken) }))
    return lowSuccessRates(rates, this.options).flatMap(({ peerId, detail }) =>
      this.#eject(nowMs, peerId, 'success-rate', detail),
    )
  }

  /** Ejects peers with a high latency, slowest first, as far as `ejectedShareMax` allows. */
  #ejectByLatency(nowMs: number): OutlierEffect[] {
    return [...this.#answers].flatMap(([database, byPeer]) => {
      const times = [...byPeer]
        .filter(
          ([peerId, { count }]) =>
            count >= this.options.latencyQueriesMin &&
            !this.isEjected(peerId) &&
            this.#servers.get(database)?.has(peerId) === true,
        )
        .map(([peerId, { count, logSum }]) => ({ peerId, ms: Math.expm1(logSum / count) }))
      return highLatencies(database, times, this.options).flatMap(({ peerId, detail }) =>
        this.#eject(nowMs, peerId, 'latency', detail),
      )
    })
  }

  #eject(nowMs: number, peerId: string, reason: EjectionReason, detail: string): OutlierEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined || peer.ejectedUntilMs !== null) return []
    if (
      !peer.databases.every((database) => this.ejectedOf(database) < this.#ejectedMax(database))
    ) {
      this.counters.spared++
      return []
    }
    const { baseEjectionMs, ejectionMsMax } = this.options
    // Cap the count where the ejection reaches its maximum duration. A higher count would only take
    // longer to fall back to 0.
    peer.ejections = Math.min(peer.ejections + 1, Math.ceil(ejectionMsMax / baseEjectionMs))
    peer.consecutiveFailures = 0
    const forMs = Math.min(ejectionMsMax, baseEjectionMs * peer.ejections)
    peer.ejectedUntilMs = nowMs + forMs
    this.#deadlines.set(`return:${peerId}`, nowMs + forMs)
    this.counters.ejected++
    return [{ kind: 'ejected', peerId, reason, detail, forMs, ejections: peer.ejections }]
  }

  #return(nowMs: number, peerId: string, reason: ReturnReason): OutlierEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined || peer.ejectedUntilMs === null) return []
    peer.ejectedUntilMs = null
    peer.inSinceMs = nowMs
    peer.consecutiveFailures = 0
    this.#deadlines.delete(`return:${peerId}`)
    // Schedule a sweep, so that the peer's ejection count falls even if no queries arrive.
    this.#scheduleSweep(nowMs)
    this.counters.returned++
    return [{ kind: 'returned', peerId, reason }]
  }

  /** Maximum number of ejected peers of the database. */
  #ejectedMax(database: string): number {
    const servers = this.#servers.get(database)?.size ?? 0
    return servers < 2 ? 0 : Math.max(1, Math.floor(servers * this.options.ejectedShareMax))
  }

  /**
   * Readmits ejected peers until no database has more of them than allowed. The peer whose ejection
   * would end soonest comes first.
   */
  #returnBeyondShare(nowMs: number, databases: readonly string[]): OutlierEffect[] {
    const effects: OutlierEffect[] = []
    for (const database of databases) {
      const allowed = this.#ejectedMax(database)
      while (this.ejectedOf(database) > allowed) {
        let next: string | null = null
        let nextAtMs = Infinity
        for (const peerId of this.#servers.get(database) ?? []) {
          const untilMs = this.#peers.get(peerId)?.ejectedUntilMs ?? null
          if (untilMs === null || untilMs >= nextAtMs) continue
          next = peerId
          nextAtMs = untilMs
        }
        if (next === null) break
        effects.push(...this.#return(nowMs, next, 'share'))
      }
    }
    return effects
  }

  #unserve(database: string, peerId: string): void {
    const servers = this.#servers.get(database)
    servers?.delete(peerId)
    if (servers?.size === 0) this.#servers.delete(database)
  }
}

interface Outlier {
  readonly peerId: string
  /** Readable text that compares the peer with the other peers. */
  readonly detail: string
}

/**
 * Finds, worst first, the peers whose success rate is more than `successDeviations` standard
 * deviations below the mean.
 */
function lowSuccessRates(
  rates: ReadonlyArray<{ readonly peerId: string; readonly rate: number }>,
  { successPeersMin, successDeviations }: OutlierOptions,
): Outlier[] {
  if (rates.length < successPeersMin) return []
  const mean = rates.reduce((sum, { rate }) => sum + rate, 0) / rates.length
  const variance = rates.reduce((sum, { rate }) => sum + (rate - mean) ** 2, 0) / rates.length
  const meanBeside = (rate: number): number => (mean * rates.length - rate) / (rates.length - 1)
  return rates
    .filter(({ rate }) => rate < mean - successDeviations * Math.sqrt(variance))
    .sort((a, b) => a.rate - b.rate)
    .map(({ peerId, rate }) => ({
      peerId,
      detail: `${percent(rate)} of its queries succeeded, and ${percent(meanBeside(rate))} on average elsewhere`,
    }))
}

/**
 * Finds, slowest first, the peers whose latency is above the median of the others by
 * `latencyFactor` and by `latencyMarginMs`.
 */
function highLatencies(
  database: string,
  times: ReadonlyArray<{ readonly peerId: string; readonly ms: number }>,
  { latencyPeersMin, latencyFactor, latencyMarginMs }: OutlierOptions,
): Outlier[] {
  if (times.length < latencyPeersMin) return []
  const outliers: Outlier[] = []
  const descending = times.toSorted((a, b) => b.ms - a.ms)
  for (const [position, { peerId, ms }] of descending.entries()) {
    const usualMs = medianOfOthers(descending, position)
    // The remaining peers are faster.
    if (ms <= latencyFactor * usualMs || ms <= usualMs + latencyMarginMs) break
    outliers.push({
      peerId,
      detail: `its answers for ${database} took ${Math.round(ms)} ms, and ${Math.round(usualMs)} ms elsewhere`,
    })
  }
  return outliers
}

/** Median of at least two descending times, without the one at `except`. */
function medianOfOthers(times: ReadonlyArray<{ readonly ms: number }>, except: number): number {
  const at = (position: number): number =>
    times[position < except ? position : position + 1]?.ms ?? 0
  const others = times.length - 1
  const middle = others >> 1
  return others % 2 === 1 ? at(middle) : (at(middle - 1) + at(middle)) / 2
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`
}
