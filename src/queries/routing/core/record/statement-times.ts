/**
 * What healthy copies have shown about each statement of a database: its usual time and its range.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { FadingMean } from './pace-fit.ts'
import { COLD_ANSWERS } from './paces.ts'

/** A move costs a session about a millisecond, which a shorter read cannot make up for. */
export const SHORT_READ_MS = 5
/** Subtracting the round trip leaves no finer resolution than this. */
export const WORK_MS_MIN = 0.1

/** Usual times are the unit of the paces, so they change this many times more slowly. */
const USUAL_HALF_LIVES = 4
/** The longest run of a statement counts half after 256 further runs. */
const LONGEST_FADE = 2 ** (-1 / 256)
/** The share of late runs is the mean of about this many. */
const LATE_RUNS = 128
/** A single run moves the cost of its statement by at most this factor, towards the median. */
const COST_STEP = 1.1
const COST_RUNS = { min: 4, max: 32, halfLifeMs: 120_000 } as const
const COST_MS_MIN = 0.05
/** A statement that usually takes longer is not kept at an overloaded copy to learn its cost. */
const WORTH_TRYING_MS = 10
/** The node also relays a read that stays, so a move adds only this part of its cost. */
const ADDED_RATIO = 2 / 3
/**
 * A starved host adds up to this much to each time that the node measures. If that counted, short
 * reads would pass for long ones, whose more careful routing would starve the node further.
 */
const STARVED_MS_MAX = 100
/** To forward a transaction, the node also forwards its BEGIN and its COMMIT. */
const MESSAGES_OF_TRANSACTION = 3
/** A read that takes this long is a report, which may follow in any transaction for 10 minutes. */
const REPORT = { fromMs: 50, withinMs: 600_000 } as const
const STATEMENTS_MAX = 2_048

/** All times are those without a queue. */
export class Statement {
  readonly usual = new FadingMean()
  /** The CPU time that a run costs the local server. */
  costMs = Infinity
  /** Counts the recent runs at the local copy. */
  readonly localRuns = new FadingMean()
  runs = 0
  /** Its longest recent run. Some statements are slow for certain parameters, at every copy. */
  longestMs = 0
  /** The share of its runs that took several times as long as usual. */
  lateRatio = 0
  /** The fault that it has met at every copy. Until that time, it does not leave for that one. */
  failure: { readonly text: string; readonly untilMs: number } | null = null

  /** The first runs pay for plans and empty caches, so they say nothing about later ones. */
  get isKnown(): boolean {
    return this.runs > COLD_ANSWERS
  }

  /** Implements `Costed`. A few runs count only as one, since a single stall would distort them. */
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
  /** Whether this host has had no CPU to spare. */
  readonly isStarved: boolean
  /** The CPU time that the run has cost the local server; absent if that is not known. */
  readonly costMs: number | undefined
}

export class StatementTimes {
  readonly #statements = new RecentMap<string, Statement>(STATEMENTS_MAX)
  readonly #anyRead = new FadingMean()
  readonly #shortRead = new FadingMean()
  #reads = 0
  /** What an average read costs this host at the local copy. */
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
   * Whether a statement costs the local server less than a move would add to the node's work. One
   * that has never run moves, as an analyst's query should. If it is short, it stays until its cost
   * is known. A statement such as BEGIN counts as an average read, since any may follow it.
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

  /** Takes a statement that is no read. */
  handleOther(outline: string): void {
    if (!this.#statements.has(outline)) this.add(outline)
  }

  add(outline: string): Statement {
    let statement = this.#statements.get(outline)
    if (statement === undefined) this.#statements.set(outline, (statement = new Statement()))
    return statement
  }

  /** The usual time of the last report; 0 if there has been none lately. */
  reportMs(nowMs: number): number {
    return nowMs - this.#report.atMs < REPORT.withinMs ? this.#report.ms : 0
  }

  /** Returns the statement's usual time. `age` is that of the paces. */
  handleRun(nowMs: number, age: number, outline: string, run: Run): number {
    const statement = this.#statements.get(outline) ?? this.add(outline)
    const { usual } = statement
    // A cold run counts only until there is a later one.
    const isCold = statement.runs++ <= COLD_ANSWERS
    const laterMs = run.countedMs - usual.mean
    if (isCold || !run.isStarved || laterMs < 0 || laterMs > STARVED_MS_MAX)
      usual.add(age / USUAL_HALF_LIVES, run.countedMs, isCold ? 1 : Infinity)
    statement.longestMs = Math.max(run.aloneMs, isCold ? 0 : LONGEST_FADE * statement.longestMs)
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
