/**
 * This node's own load: what it reports, and whether it counts as overloaded.
 *
 * CPU readings are averages over about a second, so one garbage collection or compilation can show
 * 100 %. The reported CPU is therefore the **median of the last three readings**: a peak of one
 * second never shows, and a lasting load shows with its second reading, at its full height. An
 * exponential average would approach a constant load without reaching it, so that 80 % would never
 * cross a threshold of 80 %, and it would drag a peak along. Memory is a level, not a rate, and is
 * reported as read. Hysteresis prevents flapping at the threshold (load-judge.ts).
 *
 * CPU overload needs three readings, because the start of the process is itself a peak.
 *
 * A fire drill pins the *reported* load. The measured load is still followed, so that it is right
 * at once when the drill ends.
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
/** Delay of the first snapshot, so that it rests on three readings. */
const firstPublishMs = 2_500
/** Minimum time between two snapshots that report changed service times. */
const servicePublishMs = 5_000
/** Factor by which a service time must change to be published at once. */
const serviceChangeMin = 2

export interface DrillInput extends PinnedLoad {
  readonly forMs: number
}

export type LoadEffect =
  /** Gossip `snapshot()`. */
  | { readonly kind: 'publish' }
  /** `database` is null for the node's own thresholds. */
  | {
      readonly kind: 'overload-entered' | 'overload-left'
      readonly reason: string
      readonly database: string | null
    }

export interface LoadMonitorSettings {
  readonly peerId: string
  readonly intervalMs?: number
  readonly thresholds?: Readonly<Partial<LoadThresholds>>
  /** Thresholds by database. They do not affect what the node reports to others. */
  readonly thresholdsOf?: ReadonlyMap<string, Readonly<Partial<LoadThresholds>>>
}

/** The node's load, judged by the thresholds of one database. */
export interface DatabaseLoad {
  readonly overloaded: boolean
  readonly reason: string | null
  readonly thresholds: LoadThresholds
}

type Deadline = 'publish' | 'drill-end'

/** Thresholds of a database itself, and the judge that applies them. */
interface DatabaseJudge {
  readonly own: Readonly<Partial<LoadThresholds>>
  readonly judge: LoadJudge
}

export class LoadMonitor {
  readonly strain = new Strain()
  /** The driver glances only for a while after routing has asked about the strain. */
  onStrainAsked: (() => void) | null = null
  #options: LoadOptions
  readonly #peerId: string
  readonly #deadlines = new Deadlines<Deadline>()
  readonly #cpuReadings: number[] = []
  #judge: LoadJudge
  /** Databases with their own thresholds. */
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
  /** The service times of the last snapshot, and its time. */
  #servicePublished: Readonly<Record<string, number>> = {}
  #publishedAtMs = -Infinity
  #sequence = 0
  #slowdown = 1

  // Routing reads these for each query, so they are plain fields that every input updates.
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

  // --- getters

  /** The thresholds of the node, and the time between its reports. */
  get options(): LoadOptions {
    return this.#options
  }

  /** The reported value: smoothed or pinned. */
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

  /** The cores that this node may use; a fraction under a quota. */
  get cores(): number {
    return this.#cores
  }

  get drill(): boolean {
    return this.#drill !== null
  }

  /** Null while there is no trusted forecast. */
  get expected(): ExpectedLoad | null {
    return this.#expected
  }

  /** The expected load as peers see it. */
  get reportedForecast(): ReportedForecast | null {
    const expected = this.#expected
    return expected && { ...expected, overloaded: this.expectedOverload(this.options) !== null }
  }

  /**
   * Returns the forecast if it expects an overload: its band reaches the threshold, and its mean
   * is at least the level at which an overload ends.
   */
  expectedOverload({ cpuPercent, leaveMarginPercent }: LoadThresholds): ExpectedLoad | null {
    const expected = this.#expected
    if (expected === null || expected.highPercent < cpuPercent) return null
    return expected.cpuPercent >= leavePercentOf(cpuPercent, leaveMarginPercent) ? expected : null
  }

  /** True while the node is still overloaded, but back below its thresholds. */
  get isRecovering(): boolean {
    return this.#overloaded && !reachesThreshold(this, this.options)
  }

  /** A text such as "CPU 85% exceeds threshold 80%"; null if not overloaded. */
  get overloadReason(): string | null {
    return this.#judge.reason(this, this.#drill)
  }

  /** Judges the load by the thresholds of the database. O(1). */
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
   * The number of statements that run here at once without waiting for a core. Infinity if that
   * must not move reads: a drill pins the load, or the database may use all of the CPU.
   */
  coresFor(database: string): number {
    const isIgnored = this.#drill !== null || this.thresholdsFor(database).cpuPercent >= 100
    return isIgnored ? Infinity : Math.ceil(this.#cores)
  }

  /**
   * Returns the CPU of the last moments if that should move the database's reads; otherwise null.
   */
  strainFor(database: string): number | null {
    const { cpuPercent } = this.thresholdsFor(database)
    if (cpuPercent >= 100 || this.#drill !== null) return null
    this.onStrainAsked?.()
    const isStarting = this.#cpuReadings.length < smoothingReadings
    return !isStarting && this.strain.leastPercent > cpuPercent ? this.strain.meanPercent : null
  }

  /** Whether the host is overloaded, and not just by a drill. */
  get isPressed(): boolean {
    return this.overloaded && this.#drill === null
  }

  /** The CPU of the readings, or less if the glances show that it has fallen since. */
  get presentCpuPercent(): number {
    const peakPercent = this.#drill === null ? this.strain.peakPercent : null
    return Math.min(this.cpuPercent, peakPercent ?? 100)
  }

  /** Returns the thresholds of the database, or else those of the node. O(1). */
  thresholdsFor(database: string): LoadThresholds {
    return this.#judgeOf.get(database)?.judge.thresholds ?? this.options
  }

  /** The short report in datagrams and query answers. */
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

  // --- inputs

  /** Ignores invalid readings. Percentages above 100 are noise and become 100. */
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

  /** Sets the statements under way that PostgreSQL clients have sent to a local server. */
  setRelayed(inFlight: number): void {
    this.#relayed = inFlight
    this.#sequence++
  }

  /** Sets the number of intervals between two regular reports (slow-pace.ts). */
  setSlowdown(factor: number): void {
    this.#slowdown = factor
  }

  /** Sets the databases that are ready and their known lags, for the next snapshot. */
  setReadyDatabases(names: readonly string[], lagsMs: Readonly<Record<string, number>> = {}): void {
    this.#readyDatabases = [...names]
    this.#lagsMs = lagsMs
    this.#sequence++
  }

  /**
   * Sets the forecast for routing and for the next snapshot, rounded to whole percent within 0–100.
   * It holds until the next call. Pass null if no forecast is trusted.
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

  /** Sets the expected query times by database; publishes large changes at once. */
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

  // --- commands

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
   * Sets the thresholds of a database; missing ones, or all if null, are the node's. They apply to
   * the latest load at once, without waiting for a reading or a dwell.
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
   * Sets the thresholds of the node, and judges the latest load by them at once. They also apply to
   * databases without thresholds of their own.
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

  // --- time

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

  // --- inside

  /** Creates a judge. With `nowMs`, it judges the latest load at once. */
  #judgeWith(own: Readonly<Partial<LoadThresholds>>, nowMs: number | null = null): DatabaseJudge {
    const judge = new LoadJudge(parseLoadOptions({ ...this.#options, ...own }))
    if (nowMs !== null && this.#cpuReadings.length > 0) judge.handleMeasured(nowMs, this.#judged())
    return { own, judge }
  }

  /** The CPU is unknown until there are enough readings. */
  #judged(): { readonly cpuPercent: number | null; readonly memoryPercent: number } {
    const { cpuPercent, memoryPercent } = this.#measured
    return {
      cpuPercent: this.#cpuReadings.length === smoothingReadings ? cpuPercent : null,
      memoryPercent,
    }
  }

  /**
   * Returns the service time of the only ready database. Null with several, for which a single
   * figure would mislead.
   */
  #onlyServiceMs(): number | null {
    const [name, ...others] = this.#readyDatabases
    return name === undefined || others.length > 0 ? null : (this.#serviceTimesMs[name] ?? null)
  }

  /** Updates the reported load from measurement and drill, and returns what changed. */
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
    // Nodes that share a host cross a threshold together, and would load it with their reports.
    if ((effects.length > 0 && this.#slowdown === 1) || isDrillChange) {
      effects.push({ kind: 'publish' })
      this.#deadlines.set('publish', nowMs + this.options.intervalMs)
    }
    // Thresholds of databases do not affect the published load.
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

/** Returns whether a service time has become known, or changed enough to be published at once. */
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
