/**
 * Measures how long reads of one database take on this node, from their start in the engine to
 * their first rows, without waiting for a slot or for the reader. Peers learn no more than that
 * about an answer, so it is what can be compared. Writes and transactions do not count: they may
 * wait for locks, on any copy. Two results:
 *
 * - the **typical** time, reported to peers, so that slower nodes can notice: the geometric mean of
 *   recent reads. SQL times span five orders of magnitude, and one report among a hundred look-ups
 *   must not make a node look slow;
 * - a **slowdown**, noticed before its first victim ends. A read is overdue when it runs longer
 *   than the 99th percentile of a lognormal distribution with the usual mean and deviation, and at
 *   least `overdueRatio` times and `overdueMarginMs` longer than usual. When `overdueMin` more
 *   reads became overdue than ended in time, all reads have become slow, and the mean age of the
 *   overdue ones is the least that the next one takes. A node thus notices its slowness after about
 *   three times the usual time.
 *
 * Extension without a paper: passive accrual (Hayashibara et al., "The φ Accrual Failure Detector",
 * 2004), applied to queries in place of heartbeats.
 */
/** Averaging window of the typical time. It covers at least `countMin` reads. */
const memoryMs = 10_000
const countMin = 32
/** Reads that must have ended before a typical time is known. */
const samplesMin = 10
/** Averaging window of the usual time and its deviation: at least `usualCountMin` reads. */
const usualMemoryMs = 60_000
const usualCountMin = 512
const usualSamplesMin = 20
/** Time without a read after which the typical time is unknown. */
const expireMs = 300_000

const overdueRatio = 2
const overdueMarginMs = 50
/** Overdue reads, less those that ended in time, that make a slowdown. */
const overdueMin = 6
/** The 99th percentile of a normal distribution, in standard deviations. */
const overdueDeviations = 2.326
/** Lower bound of the deviation of logarithms. */
const deviationMin = 0.1
const serviceMsMin = 0.01

/** Handle of a running query. */
export interface RunningQuery {
  startedMs: number
  /** `settled`: the engine has answered and waits for the reader. */
  state: 'young' | 'overdue' | 'settled' | 'ended'
}

export class ServiceTimes {
  /** Running reads that are not overdue, in the order of their start. */
  readonly #young = new Set<RunningQuery>()
  #running = 0
  #startedAtMs = -Infinity
  #samples = 0
  #sampledAtMs = -Infinity
  #typicalLog = 0
  #usualLog = 0
  #usualVariance = 0
  #overdueRunning = 0
  /** Sum of the start times of running overdue reads, for their mean age. */
  #overdueStartsMs = 0
  /** Overdue reads less those in time, from 0 to twice `overdueMin`. */
  #excess = 0

  // --- getters

  /** Reads without an answer from the engine. */
  get running(): number {
    return this.#running
  }

  /** Start of the latest read; −Infinity before the first. */
  get startedAtMs(): number {
    return this.#startedAtMs
  }

  /** True if reads have become slower than usual, as of the last input. */
  get isSlowed(): boolean {
    return this.#excess >= overdueMin
  }

  /** Expected time of a read that starts now; null if unknown. */
  expectedMs(nowMs: number): number | null {
    if (this.#samples < samplesMin) return null
    if (this.#running === 0 && nowMs - this.#sampledAtMs > expireMs) return null
    const typicalMs = Math.exp(this.#typicalLog)
    return this.isSlowed && this.#overdueRunning > 0
      ? Math.max(typicalMs, nowMs - this.#overdueStartsMs / this.#overdueRunning)
      : typicalMs
  }

  /** Age from which a running read is overdue; Infinity while the usual time is unknown. */
  get overdueMs(): number {
    if (this.#samples < usualSamplesMin) return Infinity
    const usualMs = Math.exp(this.#usualLog)
    const deviation = Math.max(deviationMin, Math.sqrt(this.#usualVariance))
    return Math.max(
      overdueRatio * usualMs,
      usualMs + overdueMarginMs,
      usualMs * Math.exp(overdueDeviations * deviation),
    )
  }

  // --- inputs

  handleStart(nowMs: number): RunningQuery {
    const query: RunningQuery = { startedMs: nowMs, state: 'young' }
    this.#young.add(query)
    this.#running++
    this.#startedAtMs = nowMs
    this.handleTime(nowMs)
    return query
  }

  /** The engine has answered. The read cannot become overdue until its reader asks for rows. */
  handleAnswered(nowMs: number, query: RunningQuery): void {
    this.handleTime(nowMs)
    this.#settle(query)
  }

  /** The reader asks for rows; some engines start working only now. */
  handleAsked(nowMs: number, query: RunningQuery): void {
    if (query.state !== 'settled') return
    query.state = 'young'
    query.startedMs = nowMs
    this.#young.add(query)
    this.#running++
  }

  /**
   * The first rows arrived, or the read ended without any. `serviceMs` excludes waiting for the
   * reader. Failed and cancelled reads only show that they ran that long.
   */
  handleEnd(
    nowMs: number,
    query: RunningQuery,
    outcome: 'completed' | 'failed' | 'cancelled',
    serviceMs: number,
  ): void {
    if (query.state === 'ended') return
    this.handleTime(nowMs)
    const wasOverdue = query.state === 'overdue'
    this.#settle(query)
    query.state = 'ended'
    if (outcome !== 'completed' || !(serviceMs >= 0 && serviceMs < Infinity)) return
    if (!wasOverdue && serviceMs < this.overdueMs) this.#excess = Math.max(0, this.#excess - 1)
    this.#learn(nowMs, Math.log(Math.max(serviceMsMin, serviceMs)))
  }

  /** Marks overdue reads. Call it before reading the getters. */
  handleTime(nowMs: number): void {
    const { overdueMs } = this
    for (const query of this.#young) {
      if (nowMs - query.startedMs < overdueMs) return
      this.#young.delete(query)
      query.state = 'overdue'
      this.#overdueRunning++
      this.#overdueStartsMs += query.startedMs
      this.#excess = Math.min(2 * overdueMin, this.#excess + 1)
    }
  }

  // --- inside

  #settle(query: RunningQuery): void {
    if (query.state === 'young' || query.state === 'overdue') this.#running--
    if (query.state === 'young') this.#young.delete(query)
    if (query.state === 'overdue') {
      this.#overdueRunning--
      this.#overdueStartsMs -= query.startedMs
      // Clears rounding errors.
      if (this.#overdueRunning === 0) this.#overdueStartsMs = 0
    }
    if (query.state !== 'ended') query.state = 'settled'
  }

  #learn(nowMs: number, log: number): void {
    this.#samples++
    const elapsedMs = Math.max(0, nowMs - this.#sampledAtMs)
    // A plain mean at first; then weighted by time, so that a busy second does not fill the whole
    // memory, or by count if reads are rare.
    const weight = Math.max(
      1 / Math.min(this.#samples, countMin),
      1 - Math.exp(-elapsedMs / memoryMs),
    )
    this.#typicalLog += weight * (log - this.#typicalLog)
    const usualWeight = Math.max(
      1 / Math.min(this.#samples, usualCountMin),
      Math.min(1 / countMin, 1 - Math.exp(-elapsedMs / usualMemoryMs)),
    )
    const difference = log - this.#usualLog
    this.#usualLog += usualWeight * difference
    this.#usualVariance =
      (1 - usualWeight) * (this.#usualVariance + usualWeight * difference * difference)
    this.#sampledAtMs = nowMs
  }
}
