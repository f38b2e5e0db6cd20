/** Timing statistics for each statement of a database, learned from its runs at healthy copies. */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { FadingMean } from './pace-fit.ts'
import { COLD_ANSWERS } from './paces.ts'

/**
 * A read below this time counts as short. Moving a session to a different copy costs about 1 ms,
 * which a short read cannot win back.
 */
export const SHORT_READ_MS = 5
/**
 * Lower limit for a read's execution time. The time is measured by subtracting the network round
 * trip, which is not accurate enough for smaller values.
 */
export const WORK_MS_MIN = 0.1

/**
 * The usual time of a statement fades this many times more slowly than the speed of a copy
 * (paces.ts). Speeds are multiples of the usual times, so the usual times must be steadier.
 */
const USUAL_HALF_LIVES = 4
/**
 * A statement's longest time is kept for `heldRuns` runs, and then halves in 256 runs. So a run of
 * that length is not overdue if it recurs within about a thousand runs.
 */
const LONGEST = { heldRuns: 768, fade: 2 ** (-1 / 256) } as const
/** A statement's share of unusually slow runs is averaged over about this many runs. */
const LATE_RUNS = 128
/**
 * One run changes a statement's estimated CPU cost by at most this factor, so that the estimate
 * tracks the median.
 */
const COST_STEP = 1.1
const COST_RUNS = { min: 4, max: 32, halfLifeMs: 120_000 } as const
const COST_MS_MIN = 0.05
/**
 * A statement whose CPU cost is unknown stays at an overloaded local copy, so that the cost can be
 * measured, only if its usual time is below this.
 */
const WORTH_TRYING_MS = 10
/**
 * The share of the CPU cost of forwarding a read that the node saves if the read runs locally. The
 * node spends the rest in either case, because it also relays reads to the local server.
 */
const ADDED_RATIO = 2 / 3
/** Moving a session to a different copy costs the node as much as forwarding this many reads. */
const READS_PER_MOVE = 10
/**
 * A host that is short of CPU adds up to this much to each time that the node measures. Such delays
 * do not update a statement's usual time. Otherwise short reads would be taken for long reads,
 * whose routing costs the node even more CPU.
 */
const STARVED_MS_MAX = 100
/** To forward a transaction, the node also forwards its BEGIN and its COMMIT. */
const MESSAGES_OF_TRANSACTION = 3
/**
 * A read that usually takes at least `fromMs` is a "report". For `withinMs` after a report, routing
 * assumes that any new transaction may run one.
 */
const REPORT = { fromMs: 50, withinMs: 600_000 } as const
const STATEMENTS_MAX = 2_048

/** Timing statistics of one statement. All times exclude the wait behind other statements. */
export class Statement {
  readonly usual = new FadingMean()
  /** The CPU time that a run costs the local server. */
  costMs = Infinity
  /** Counts the recent runs at the local copy. */
  readonly localRuns = new FadingMean()
  runs = 0
  /** The longest recent run. Some parameter values make a statement slow at every copy. */
  longestMs = 0
  #heldUntilRun = 0
  /** The share of the statement's runs that took several times as long as usual. */
  lateRatio = 0
  /**
   * An error that the statement got at several copies. Until `untilMs`, this error does not cause a
   * retry at a different copy.
   */
  failure: { readonly text: string; readonly untilMs: number } | null = null

  /**
   * Whether the statement has run often enough to predict its time. The first runs do not count,
   * because they include planning and filling caches.
   */
  get isKnown(): boolean {
    return this.runs > COLD_ANSWERS
  }

  /** Updates `longestMs`. A run of at least half that time keeps it from fading. */
  handleDuration(ms: number): void {
    if (2 * ms >= this.longestMs) this.#heldUntilRun = this.runs + LONGEST.heldRuns
    const fade = this.runs > this.#heldUntilRun ? LONGEST.fade : 1
    this.longestMs = Math.max(ms, fade * this.longestMs)
  }

  /**
   * Records the mean CPU cost of the statement's local runs in the last second. If there were only
   * a few runs, they count as a single run, because one stall would distort their mean.
   */
  handleMeasured(nowMs: number, costMs: number, runs: number): void {
    if (runs < COST_RUNS.min) return this.handleLocalRun(nowMs, costMs)
    this.costMs = Math.max(COST_MS_MIN, costMs)
    for (let run = 0; run < Math.min(runs, COST_RUNS.max); run++)
      this.localRuns.add(nowMs / COST_RUNS.halfLifeMs, 1, COST_RUNS.max)
  }

  handleLocalRun(nowMs: number, runMs: number): void {
    const [age, costMs] = [nowMs / COST_RUNS.halfLifeMs, Math.max(COST_MS_MIN, runMs)]
    if (this.localRuns.samplesAt(age) < COST_RUNS.min) this.costMs = Math.min(this.costMs, costMs)
    else if (costMs > this.costMs) this.costMs = Math.min(costMs, this.costMs * COST_STEP)
    else this.costMs = Math.max(costMs, this.costMs / COST_STEP)
    this.localRuns.add(age, 1, COST_RUNS.max)
  }
}

export interface Run {
  readonly aloneMs: number
  /** `aloneMs`, limited so that a stall distorts no mean. */
  readonly countedMs: number
  readonly isLate: boolean
  /** Whether this node's host was short of CPU when the run ended. */
  readonly isStarved: boolean
  /** The CPU time that the run has cost the local server; absent if that is not known. */
  readonly costMs: number | undefined
}

export class StatementTimes {
  readonly #statements = new RecentMap<string, Statement>(STATEMENTS_MAX)
  readonly #anyRead = new FadingMean()
  readonly #shortRead = new FadingMean()
  #reads = 0
  /** The CPU time that an average read costs this host when it runs at the local copy. */
  #anyCostMs = 0
  #report = { ms: 0, atMs: -Infinity }

  get isEmpty(): boolean {
    return this.#reads === 0
  }

  /** The usual time of an average read. */
  get meanMs(): number {
    return Math.max(WORK_MS_MIN, this.#anyRead.mean)
  }

  /** The usual time of an average read among the short ones. */
  get shortMs(): number {
    return Math.max(WORK_MS_MIN, this.#shortRead.mean)
  }

  get(outline: string): Statement | undefined {
    return this.#statements.get(outline)
  }

  /** Returns the time of a statement without a queue; that of an average read if it is new. */
  usualMs(outline: string): number {
    const statement = this.#statements.get(outline)
    return statement !== undefined && statement.runs > 0 ? statement.usual.mean : this.meanMs
  }

  /**
   * Whether a statement costs the local server less CPU than forwarding it would cost the node.
   *
   * - A statement that has never been seen is not cheap, since it may be a heavy ad hoc query.
   * - A short statement counts as cheap until its cost is measured, which needs local runs.
   * - A statement that is not a read, such as BEGIN, is judged by the cost of an average read,
   *   because any read may follow it.
   */
  isCheap(nowMs: number, outline: string, forwardMs: number): boolean {
    const statement = this.#statements.get(outline)
    if (statement === undefined) return false
    const { runs, localRuns, costMs, usual } = statement
    const worthMs = ADDED_RATIO * forwardMs
    if (runs === 0) return this.#anyCostMs < MESSAGES_OF_TRANSACTION * worthMs
    return localRuns.samplesAt(nowMs / COST_RUNS.halfLifeMs) < COST_RUNS.min - 1
      ? usual.mean < WORTH_TRYING_MS
      : costMs < worthMs
  }

  /** Whether a statement is short, and costs less CPU than the node needs to move a session. */
  isCheaperThanMove(outline: string, forwardMs: number): boolean {
    const statement = this.#statements.get(outline)
    const usualMs = this.usualMs(outline)
    if (statement === undefined || usualMs >= SHORT_READ_MS) return false
    return Math.min(usualMs, statement.costMs) < READS_PER_MOVE * forwardMs
  }

  /** Registers a statement that is not a read, such as BEGIN, without recording a time. */
  handleOther(outline: string): void {
    if (!this.#statements.has(outline)) this.add(outline)
  }

  add(outline: string): Statement {
    let statement = this.#statements.get(outline)
    if (statement === undefined) this.#statements.set(outline, (statement = new Statement()))
    return statement
  }

  /** The usual time of the last long read (see `REPORT`); 0 if there has been none recently. */
  reportMs(nowMs: number): number {
    return nowMs - this.#report.atMs < REPORT.withinMs ? this.#report.ms : 0
  }

  /** Records a run, and returns the statement's new usual time. `age` comes from `Paces.ageAt`. */
  handleRun(nowMs: number, age: number, outline: string, run: Run): number {
    const statement = this.#statements.get(outline) ?? this.add(outline)
    const { usual } = statement
    // The first runs have cold caches, so the next run replaces their time instead of averaging it.
    const isCold = statement.runs++ <= COLD_ANSWERS
    const laterMs = run.countedMs - usual.mean
    if (isCold || !run.isStarved || laterMs < 0 || laterMs > STARVED_MS_MAX)
      usual.add(age / USUAL_HALF_LIVES, run.countedMs, isCold ? 1 : Infinity)
    if (isCold) statement.longestMs = 0
    statement.handleDuration(run.aloneMs)
    statement.lateRatio += (Number(run.isLate) - statement.lateRatio) / LATE_RUNS
    this.#anyRead.add(age, usual.mean, this.#reads++ <= COLD_ANSWERS ? 1 : Infinity)
    if (usual.mean < SHORT_READ_MS) this.#shortRead.add(age, usual.mean)
    if (usual.mean >= REPORT.fromMs && statement.runs > 1)
      this.#report = { ms: usual.mean, atMs: nowMs }
    if (run.costMs !== undefined) statement.handleLocalRun(nowMs, run.costMs)
    const costMs = Math.min(REPORT.fromMs, usual.mean, statement.costMs)
    this.#anyCostMs += (costMs - this.#anyCostMs) / COST_RUNS.max
    return usual.mean
  }
}
