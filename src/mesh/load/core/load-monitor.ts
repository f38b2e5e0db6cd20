/**
 * Turns readings of this host's CPU and memory into the load that the node reports, and decides
 * whether the node is overloaded.
 *
 * A CPU reading is an average over about a second, so one garbage collection or compilation can
 * show 100 %. The reported CPU is therefore the **median of the last three readings**. A one-second
 * spike never shows, and a sustained load shows in full from its second reading. An exponential
 * average would be worse: it remembers spikes, and it never quite reaches a constant load, so a
 * load of 80 % would never cross a threshold of 80 %. Memory usage is reported as read. Hysteresis
 * prevents flapping at the threshold (load-judge.ts).
 *
 * The node cannot be overloaded by CPU before its third reading, because start-up is itself a
 * spike.
 *
 * A drill (`rdb drill`) overrides the *reported* load. The real load is still measured, so that the
 * report is correct as soon as the drill ends.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import type { LoadDigest } from '../../membership/core/types.ts'
import { LoadJudge, type PinnedLoad } from './load-judge.ts'
import { leavePercentOf, parseLoadOptions, type LoadOptions } from './options.ts'
import type {
  ExpectedLoad,
  LoadReading,
  LoadSnapshot,
  LoadThresholds,
  ReportedForecast,
} from './types.ts'
import { reachesThreshold, roundBeside } from './overload-text.ts'
import { Strain } from './strain.ts'

const smoothingReadings = 3
/**
 * Delay before the first load report is gossiped, so that the report is based on three readings.
 */
const firstPublishMs = 2_500
/** With more running statements than this for each core, the host counts as having a queue. */
const queuedPerCore = 2
/** Minimum time since the last load report before a change in query times triggers another. */
const servicePublishMs = 5_000
/** Factor by which a database's typical query time must change to trigger an early load report. */
const serviceChangeMin = 2

export interface DrillInput extends PinnedLoad {
  readonly forMs: number
}

export type LoadEffect =
  /** Tells the driver to gossip the load report that `snapshot()` returns. */
  | { readonly kind: 'publish' }
  /**
   * An overload began or ended, by the thresholds of `database`, or by the node's if it is null.
   */
  | {
      readonly kind: 'overload-entered' | 'overload-left'
      readonly reason: string
      readonly database: string | null
    }

export interface LoadMonitorSettings {
  readonly peerId: string
  readonly intervalMs?: number
  readonly thresholds?: Readonly<Partial<LoadThresholds>>
  /**
   * Per-database overload thresholds. They do not affect the load that the node reports to peers.
   */
  readonly thresholdsOf?: ReadonlyMap<string, Readonly<Partial<LoadThresholds>>>
}

/** Whether the node counts as overloaded under the thresholds of one database, and why. */
export interface DatabaseLoad {
  readonly overloaded: boolean
  readonly reason: string | null
  readonly thresholds: LoadThresholds
}

/** This many running statements are a long queue, even on a host with few cores. */
const LONG_QUEUE = 8

type Deadline = 'publish' | 'drill-end'

/** The thresholds that one database overrides, and the `LoadJudge` that applies them. */
interface DatabaseJudge {
  readonly own: Readonly<Partial<LoadThresholds>>
  readonly judge: LoadJudge
}

export class LoadMonitor {
  readonly strain = new Strain()
  /**
   * Called whenever routing calls `strainFor`. The driver then takes quick CPU samples for a few
   * seconds, so that an idle node takes none.
   */
  onStrainAsked: (() => void) | null = null
  #options: LoadOptions
  readonly #peerId: string
  readonly #deadlines = new Deadlines<Deadline>()
  readonly #cpuReadings: number[] = []
  #judge: LoadJudge
  /** The overload state of each database that has its own thresholds, by database name. */
  readonly #judgeOf: Map<string, DatabaseJudge>
  readonly #overloadedDatabases = new Set<string>()
  #measured: LoadReading = {
    cpuPercent: 0,
    memoryPercent: 0,
    memoryBytes: 0,
    processCpuPercent: 0,
    eventLoopDelayMs: 0,
  }
  #drill: DrillInput | null = null
  #expected: ExpectedLoad | null = null
  #cores = Infinity
  #inFlight = 0
  #relayed = 0
  #readyDatabases: readonly string[] = []
  #lagsMs: Readonly<Record<string, number>> = {}
  #serviceTimesMs: Readonly<Record<string, number>> = {}
  /** The typical query times, by database, that the last gossiped load report contained. */
  #servicePublished: Readonly<Record<string, number>> = {}
  #publishedAtMs = -Infinity
  #sequence = 0
  #slowdown = 1

  // Routing reads the next three values for every query, so they are cached in plain fields.
  #cpuPercent = 0
  #memoryPercent = 0
  #overloaded = false

  /** @throws MeshError ERR_OPTION_INVALID */
  constructor({ peerId, intervalMs, thresholds, thresholdsOf = new Map() }: LoadMonitorSettings) {
    this.#peerId = peerId
    this.#options = parseLoadOptions({
      ...thresholds,
      ...(intervalMs === undefined ? {} : { intervalMs }),
    })
    this.#judge = new LoadJudge(this.#options)
    this.#judgeOf = new Map(
      Array.from(thresholdsOf, ([database, own]) => [database, this.#judgeWith(own)]),
    )
  }

  // --- Getters

  /** The node's overload thresholds, and the interval between its load reports. */
  get options(): LoadOptions {
    return this.#options
  }

  /** The CPU usage that the node reports: the median of three readings, or the value of a drill. */
  get cpuPercent(): number {
    return this.#cpuPercent
  }

  get memoryPercent(): number {
    return this.#memoryPercent
  }

  get inFlight(): number {
    return this.#inFlight + this.#relayed
  }

  get overloaded(): boolean {
    return this.#overloaded
  }

  /** The number of cores that this node may use. A cgroup quota can make it a fraction. */
  get cores(): number {
    return this.#cores
  }

  get drill(): boolean {
    return this.#drill !== null
  }

  /** The forecast of this node's CPU usage; null while there is no reliable forecast. */
  get expected(): ExpectedLoad | null {
    return this.#expected
  }

  /**
   * The CPU forecast as it is sent to peers, with a flag that says whether it predicts overload.
   */
  get reportedForecast(): ReportedForecast | null {
    const expected = this.#expected
    return expected && { ...expected, overloaded: this.expectedOverload(this.options) !== null }
  }

  /**
   * Returns the CPU forecast if it predicts an overload, otherwise null. It predicts one if its
   * upper bound reaches the threshold, and its mean is at least the level at which an overload
   * ends.
   */
  expectedOverload({ cpuPercent, leaveMarginPercent }: LoadThresholds): ExpectedLoad | null {
    const expected = this.#expected
    if (expected === null || expected.highPercent < cpuPercent) return null
    return expected.cpuPercent >= leavePercentOf(cpuPercent, leaveMarginPercent) ? expected : null
  }

  /**
   * True while the load is back below the thresholds, but hysteresis still keeps the node marked as
   * overloaded.
   */
  get isRecovering(): boolean {
    return this.#overloaded && !reachesThreshold(this, this.options)
  }

  /** Why the node is overloaded, such as "CPU 85% exceeds threshold 80%"; null if it is not. */
  get overloadReason(): string | null {
    return this.#judge.reason(this, this.#drill)
  }

  /** Returns whether the node is overloaded under the thresholds of `database`. O(1). */
  loadFor(database: string): DatabaseLoad {
    const judge = this.#judgeOf.get(database)?.judge
    if (judge === undefined)
      return { overloaded: this.#overloaded, reason: this.overloadReason, thresholds: this.options }
    return {
      overloaded: judge.isOverloaded(this.#drill),
      reason: judge.reason(this, this.#drill),
      thresholds: judge.thresholds,
    }
  }

  /**
   * Returns how many statements can run here at once without waiting for a core. Returns Infinity
   * if busy cores must not send reads to peers: during a drill, or if the database's CPU threshold
   * is 100 %.
   */
  coresFor(database: string): number {
    const isIgnored = this.#drill !== null || this.thresholdsFor(database).cpuPercent >= 100
    return isIgnored ? Infinity : Math.ceil(this.#cores)
  }

  /**
   * Detects a CPU burst before it counts as an overload. If every quick CPU sample of the last 0.7
   * s was above the database's threshold, returns their mean in percent. Otherwise returns null.
   */
  strainFor(database: string): number | null {
    const { cpuPercent } = this.thresholdsFor(database)
    if (cpuPercent >= 100 || this.#drill !== null) return null
    this.onStrainAsked?.()
    const isStarting = this.#cpuReadings.length < smoothingReadings
    return !isStarting && this.strain.leastPercent > cpuPercent ? this.strain.meanPercent : null
  }

  /**
   * Whether work on this host has to wait for the CPU now. The three signs differ in speed: a queue
   * shows at once, a burst after 0.7 s, and the regular readings outlast a brief dip.
   */
  isStarved(database: string): boolean {
    const hasQueue = this.inFlight > queuedPerCore * Math.ceil(this.#cores)
    if (hasQueue || this.strainFor(database) !== null) return true
    return this.#drill === null && this.cpuPercent > this.thresholdsFor(database).cpuPercent
  }

  /**
   * Whether the CPU is above the database's threshold or forecast to be, or the local server has a
   * long queue. False if the node itself may be the cause, because forwarding adds to its work.
   */
  needsRelief(database: string): boolean {
    const { peakPercent, meanPercent } = this.strain
    const percent = peakPercent === null ? this.cpuPercent : meanPercent
    const hasLongQueue = this.inFlight >= Math.max(LONG_QUEUE, queuedPerCore * this.#cores)
    const limits = this.thresholdsFor(database)
    const isFull = percent >= limits.cpuPercent || this.expectedOverload(limits) !== null
    return (isFull || hasLongQueue) && !this.mayStallItself
  }

  /**
   * Whether the node's own work may be what delays its reads now: it fills the host, or a burst of
   * statements has come before the first quick CPU sample.
   */
  get mayStallItself(): boolean {
    if (this.#drill !== null) return false
    if (this.strain.isAwaited) return this.inFlight > 1
    return this.strain.isFilledByNode(this.options.cpuPercent, this.#cores)
  }

  /** Whether the node is overloaded by real load. Always false during a drill. */
  get isPressed(): boolean {
    return this.overloaded && this.#drill === null
  }

  /**
   * The reported CPU usage, or a lower value if the latest quick samples show that it has fallen.
   */
  get presentCpuPercent(): number {
    const peakPercent = this.#drill === null ? this.strain.peakPercent : null
    return Math.min(this.cpuPercent, peakPercent ?? 100)
  }

  /** Returns the thresholds of the database, or else those of the node. O(1). */
  thresholdsFor(database: string): LoadThresholds {
    return this.#judgeOf.get(database)?.judge.thresholds ?? this.options
  }

  /** Returns the short load report that is piggybacked on datagrams and query responses. */
  digest(): LoadDigest {
    return {
      cpuPercent: this.#cpuPercent,
      memoryPercent: this.#memoryPercent,
      inFlight: this.inFlight,
      overloaded: this.#overloaded,
      drill: this.#drill !== null,
      sequence: this.#sequence,
      serviceMs: this.#onlyServiceMs(),
    }
  }

  /** Returns the report to gossip, and records it as published. `wallMs` is Unix time. */
  snapshot(nowMs: number, wallMs: number): LoadSnapshot {
    this.#servicePublished = this.#serviceTimesMs
    this.#publishedAtMs = nowMs
    const { memoryBytes, processCpuPercent, eventLoopDelayMs } = this.#measured
    const expected = this.reportedForecast
    return {
      peerId: this.#peerId,
      atWallMs: wallMs,
      memoryBytes,
      processCpuPercent,
      eventLoopDelayMs,
      readyDatabases: this.#readyDatabases,
      lagsMs: this.#lagsMs,
      serviceTimesMs: this.#serviceTimesMs,
      ...(expected === null ? {} : { expected }),
      ...this.digest(),
    }
  }

  // --- Inputs

  /** Takes a new load reading. Ignores an invalid one, and caps percentages at 100. */
  handleReading(nowMs: number, reading: LoadReading): LoadEffect[] {
    if (!isLoad(reading)) return []
    const { cpuPercent, memoryPercent, memoryBytes, processCpuPercent, eventLoopDelayMs } = reading
    this.#cores = reading.cores ?? Infinity
    this.#cpuReadings.push(Math.min(100, cpuPercent))
    if (this.#cpuReadings.length > smoothingReadings) this.#cpuReadings.shift()
    this.#measured = {
      cpuPercent: median(this.#cpuReadings),
      memoryPercent: Math.min(100, memoryPercent),
      memoryBytes,
      processCpuPercent,
      eventLoopDelayMs,
    }
    const judged = this.#judged()
    this.#judge.handleMeasured(nowMs, judged)
    for (const { judge } of this.#judgeOf.values()) judge.handleMeasured(nowMs, judged)
    if (this.#deadlines.atMs('publish') === undefined)
      this.#deadlines.set('publish', nowMs + Math.min(firstPublishMs, this.options.intervalMs))
    return this.#settle(nowMs, false)
  }

  setInFlight(inFlight: number): void {
    if (inFlight === this.#inFlight) return
    this.#inFlight = Math.max(0, inFlight)
    this.#sequence++
  }

  /**
   * Sets the number of in-flight statements that PostgreSQL clients have sent to a local server.
   */
  setRelayed(inFlight: number): void {
    this.#relayed = inFlight
    this.#sequence++
  }

  /** Makes the node gossip its load only once every `factor` intervals (see slow-pace.ts). */
  setSlowdown(factor: number): void {
    this.#slowdown = factor
  }

  /**
   * Sets the databases that are ready here, and their replication lags, for the next load report.
   */
  setReadyDatabases(names: readonly string[], lagsMs: Readonly<Record<string, number>> = {}): void {
    this.#readyDatabases = [...names]
    this.#lagsMs = lagsMs
    this.#sequence++
  }

  /**
   * Sets the CPU forecast that routing and the next load report use, rounded to whole percent
   * within 0–100. It applies until the next call. Pass null if there is no reliable forecast.
   */
  setExpected(expected: ExpectedLoad | null): void {
    const whole = (percent: number): number => Math.round(Math.min(100, Math.max(0, percent)))
    const { cpuPercent = NaN, lowPercent = NaN, highPercent = NaN } = expected ?? {}
    this.#expected = Number.isNaN(cpuPercent + lowPercent + highPercent)
      ? null
      : {
          cpuPercent: whole(cpuPercent),
          lowPercent: whole(lowPercent),
          highPercent: whole(highPercent),
        }
    this.#sequence++
  }

  /** Sets the expected query time of each database. A large change triggers a load report. */
  handleServiceTimes(
    nowMs: number,
    serviceTimesMs: Readonly<Record<string, number>>,
  ): LoadEffect[] {
    this.#serviceTimesMs = serviceTimesMs
    if (nowMs - this.#publishedAtMs < servicePublishMs) return []
    const isNew = this.#readyDatabases.some((name) =>
      isMuchChanged(serviceTimesMs[name], this.#servicePublished[name]),
    )
    return isNew ? [{ kind: 'publish' }] : []
  }

  // --- Commands

  /** Starts or replaces a drill. The caller has checked that the percentages are 0–100. */
  startDrill(nowMs: number, { cpuPercent, memoryPercent, forMs }: DrillInput): LoadEffect[] {
    this.#drill = { cpuPercent, memoryPercent, forMs }
    this.#deadlines.set('drill-end', nowMs + forMs)
    return this.#settle(nowMs, true)
  }

  endDrill(nowMs: number): LoadEffect[] {
    if (this.#drill === null) return []
    this.#drill = null
    this.#deadlines.delete('drill-end')
    return this.#settle(nowMs, true)
  }

  /**
   * Sets the overload thresholds of a database. Omitted thresholds, or all if `thresholds` is null,
   * fall back to the node's. The latest load is checked against the new thresholds at once.
   * @throws MeshError ERR_OPTION_INVALID; then nothing changes
   */
  setThresholds(
    nowMs: number,
    {
      database,
      thresholds,
    }: { readonly database: string; readonly thresholds: Readonly<Partial<LoadThresholds>> | null },
  ): LoadEffect[] {
    if (thresholds === null || Object.keys(thresholds).length === 0) {
      if (!this.#judgeOf.delete(database) || !this.#overloadedDatabases.delete(database)) return []
      return [{ kind: 'overload-left', reason: 'its own thresholds were removed', database }]
    }
    this.#judgeOf.set(database, this.#judgeWith(thresholds, nowMs))
    return this.#settle(nowMs, false)
  }

  /**
   * Sets the node's overload thresholds, and checks the latest load against them at once. They also
   * apply to databases without thresholds of their own.
   * @throws MeshError ERR_OPTION_INVALID; then nothing changes
   */
  setNodeThresholds(nowMs: number, thresholds: LoadThresholds): LoadEffect[] {
    const before = this.#options
    this.#options = parseLoadOptions({ ...before, ...thresholds })
    try {
      const judges = Array.from(
        this.#judgeOf,
        ([database, { own }]) => [database, this.#judgeWith(own, nowMs)] as const,
      )
      for (const [database, judge] of judges) this.#judgeOf.set(database, judge)
    } catch (error) {
      this.#options = before
      throw error
    }
    this.#judge = this.#judgeWith({}, nowMs).judge
    return this.#settle(nowMs, false)
  }

  // --- Timers

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): LoadEffect[] {
    const effects: LoadEffect[] = []
    let isPublishDue = false
    for (const due of this.#deadlines.takeAllDue(nowMs)) {
      switch (due) {
        case 'publish':
          isPublishDue = true
          break
        case 'drill-end':
          effects.push(...this.endDrill(nowMs))
          break
      }
    }
    if (isPublishDue) {
      this.#deadlines.set('publish', nowMs + this.options.intervalMs)
      const restsUntilMs = this.#publishedAtMs + (this.#slowdown - 0.5) * this.options.intervalMs
      const rests = this.#slowdown > 1 && nowMs < restsUntilMs
      if (!rests && !effects.some(({ kind }) => kind === 'publish'))
        effects.push({ kind: 'publish' })
    }
    return effects
  }

  // --- Private methods

  /**
   * Creates a `LoadJudge` with the thresholds `own`. If `nowMs` is given, the judge is fed the
   * latest measured load at once.
   */
  #judgeWith(own: Readonly<Partial<LoadThresholds>>, nowMs: number | null = null): DatabaseJudge {
    const judge = new LoadJudge(parseLoadOptions({ ...this.#options, ...own }))
    if (nowMs !== null && this.#cpuReadings.length > 0) judge.handleMeasured(nowMs, this.#judged())
    return { own, judge }
  }

  /**
   * Returns the load to compare with the thresholds. CPU is null until there are three readings.
   */
  #judged(): { readonly cpuPercent: number | null; readonly memoryPercent: number } {
    const { cpuPercent, memoryPercent } = this.#measured
    return {
      cpuPercent: this.#cpuReadings.length === smoothingReadings ? cpuPercent : null,
      memoryPercent,
    }
  }

  /**
   * Returns the expected query time if exactly one database is ready. With several databases, a
   * single figure would mislead, so it returns null.
   */
  #onlyServiceMs(): number | null {
    const [name, ...others] = this.#readyDatabases
    return name === undefined || others.length > 0 ? null : (this.#serviceTimesMs[name] ?? null)
  }

  /**
   * Recomputes the reported load from the measurement and any drill. Returns the effects: overloads
   * that began or ended, and whether to gossip a report.
   */
  #settle(nowMs: number, isDrillChange: boolean): LoadEffect[] {
    const before = this.#overloaded
    this.#cpuPercent = this.#drill?.cpuPercent ?? this.#measured.cpuPercent
    this.#memoryPercent = this.#drill?.memoryPercent ?? this.#measured.memoryPercent
    this.#overloaded = this.#judge.isOverloaded(this.#drill)
    this.#sequence++
    const effects: LoadEffect[] = []
    if (this.#overloaded && !before)
      effects.push({ kind: 'overload-entered', reason: this.overloadReason ?? '', database: null })
    if (!this.#overloaded && before)
      effects.push({
        kind: 'overload-left',
        reason: this.#describeRelief(this.options),
        database: null,
      })
    // Gossip the change at once, unless this node reports at a reduced rate. Many such nodes may
    // share a host and cross a threshold together, and their reports would add to the host's load.
    if ((effects.length > 0 && this.#slowdown === 1) || isDrillChange) {
      effects.push({ kind: 'publish' })
      this.#deadlines.set('publish', nowMs + this.options.intervalMs)
    }
    // An overload under a database's own thresholds is logged, but triggers no load report.
    for (const [database, { judge }] of this.#judgeOf) {
      const reason = judge.reason(this, this.#drill)
      if (reason !== null && !this.#overloadedDatabases.has(database)) {
        this.#overloadedDatabases.add(database)
        effects.push({ kind: 'overload-entered', reason, database })
      } else if (reason === null && this.#overloadedDatabases.delete(database))
        effects.push({
          kind: 'overload-left',
          reason: this.#describeRelief(judge.thresholds),
          database,
        })
    }
    return effects
  }

  #describeRelief({ cpuPercent, memoryPercent }: LoadThresholds): string {
    return `CPU ${roundBeside(this.#cpuPercent, cpuPercent)}% is below threshold ${cpuPercent}%, memory ${roundBeside(this.#memoryPercent, memoryPercent)}% below ${memoryPercent}%`
  }
}

/** Whether a query time is new, or differs enough from the gossiped one to be gossiped early. */
function isMuchChanged(ms: number | undefined, publishedMs: number | undefined): boolean {
  if (ms === undefined) return false
  return (
    publishedMs === undefined ||
    ms > serviceChangeMin * publishedMs ||
    publishedMs > serviceChangeMin * ms
  )
}

function isLoad(reading: LoadReading): boolean {
  const { cpuPercent, memoryPercent, memoryBytes, processCpuPercent, eventLoopDelayMs } = reading
  return [cpuPercent, memoryPercent, memoryBytes, processCpuPercent, eventLoopDelayMs].every(
    (value) => Number.isFinite(value) && value >= 0,
  )
}

/** Median of one to three values. */
function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  const upper = sorted[middle] ?? 0
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? upper) + upper) / 2
}
