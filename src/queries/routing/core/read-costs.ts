/**
 * Estimates the CPU time of statements, so that only those reads move that cost a server more than
 * the move does.
 *
 * On a busy host every statement takes long. Statements that run at once share the cores, so:
 *
 *     cost = duration × min(1, cores / running statements)
 *
 * Other programs and stalls only ever add time, so a statement is cheap if a good part of its runs
 * is. A statement that has never run moves, as an analyst's query should. If it is quick elsewhere,
 * it gets a few runs here.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'

/** Forwarding takes a tunnel, a question for the position, and often a change of connection. */
export const WORTH_FORWARDING_MS = 2
/** A read that takes this long is not tried here. */
const SURELY_COSTLY_MS = 50
const CHEAP_RUNS_RATIO = 1 / 3
const RUNS_MIN = 8
const RUNS_MAX = 32
/**
 * A costly statement is measured again after this multiple of its cost, which takes 1 % of a core.
 */
const MEASURE_AGAIN_RATIO = 100 * RUNS_MIN
/** The pause between two measurements of a costly statement doubles up to this many times. */
const DOUBLINGS_MAX = 4
const REPORTS_WITHIN_MS = 600_000
const STATEMENTS_MAX = 2_048

interface Cost {
  runs: number
  /** The share of cheap ones among the recent runs. */
  cheapRatio: number
  /** The lowest cost of the runs that were not cheap. */
  costlyMs: number
  measuredAtMs: number
  readonly doublings: number
  /** The reads that were admitted for the measurement, including those that still run. */
  trials: number
}

export class ReadCosts {
  /** Null stands for a statement that is no read. */
  readonly #costs = new RecentMap<string, Cost | null>(STATEMENTS_MAX)
  /** The time that forwarding saves on an average read. */
  #meanSavedMs = 0
  #report = { costMs: 0, atMs: -Infinity }

  /**
   * A statement such as BEGIN counts as an average read, since any may follow it. Until its first
   * run here has ended, a statement passes only a few times, or a burst of it would fill the host.
   */
  isCheap(outline: string): boolean {
    const cost = this.#costs.get(outline)
    if (cost === undefined) return false
    if (cost !== null && cost.runs < RUNS_MIN) cost.trials++
    return cost === null ? this.#meanSavedMs < WORTH_FORWARDING_MS : isCheap(cost)
  }

  /** A transaction cannot leave the primary, so it costs as much as a report that may follow. */
  transactionMs(nowMs: number): number {
    return nowMs - this.#report.atMs < REPORTS_WITHIN_MS ? this.#report.costMs : 0
  }

  handleRead(nowMs: number, outline: string, durationMs: number, coresEach: number): void {
    const costMs = durationMs * Math.min(1, coresEach)
    const cost = this.#costs.get(outline) ?? this.#measureAnew(nowMs, outline)
    cost.runs = Math.min(RUNS_MAX, cost.runs + 1)
    cost.cheapRatio += (Number(costMs < WORTH_FORWARDING_MS) - cost.cheapRatio) / cost.runs
    if (costMs >= WORTH_FORWARDING_MS) cost.costlyMs = Math.min(cost.costlyMs, costMs)
    cost.measuredAtMs = nowMs
    // A first run may only have found cold caches.
    if (cost.runs > 1 && cost.cheapRatio === 0 && cost.costlyMs >= SURELY_COSTLY_MS)
      this.#report = { costMs: cost.costlyMs, atMs: nowMs }
    this.#addToMean(cost)
  }

  /**
   * `durationMs` is the read's part of the time that the statements at its server took together.
   */
  handleRemoteRead(nowMs: number, outline: string, durationMs: number): void {
    const cost = this.#costs.get(outline) ?? null
    const isQuick = durationMs < SURELY_COSTLY_MS
    if (cost === null) return this.#addToMean(isQuick ? this.#measureAnew(nowMs, outline) : null)
    this.#addToMean(cost)
    const pauseMs = MEASURE_AGAIN_RATIO * Math.min(cost.costlyMs, durationMs) * 2 ** cost.doublings
    if (isQuick && nowMs - cost.measuredAtMs > pauseMs && !isCheap(cost))
      this.#measureAnew(nowMs, outline, Math.min(DOUBLINGS_MAX, cost.doublings + 1))
  }

  /** Takes a statement that is no read. */
  handleOther(outline: string): void {
    if (!this.#costs.has(outline)) this.#costs.set(outline, null)
  }

  #measureAnew(nowMs: number, outline: string, doublings = 0): Cost {
    const cost = {
      runs: 0,
      cheapRatio: 1,
      costlyMs: Infinity,
      measuredAtMs: nowMs,
      doublings,
      trials: 0,
    }
    this.#costs.set(outline, cost)
    return cost
  }

  #addToMean(cost: Cost | null): void {
    const savedMs =
      cost !== null && isCheap(cost) ? 0 : Math.min(SURELY_COSTLY_MS, cost?.costlyMs ?? Infinity)
    this.#meanSavedMs += (savedMs - this.#meanSavedMs) / RUNS_MAX
  }
}

function isCheap({ runs, cheapRatio, costlyMs, trials, doublings }: Cost): boolean {
  // A statement that has proved costly before is tried one run at a time.
  const mayTry = trials <= (doublings > 0 ? runs + 1 : RUNS_MIN)
  if (runs === 0) return mayTry
  if (cheapRatio >= CHEAP_RUNS_RATIO) return true
  return mayTry && runs < RUNS_MIN && runs * costlyMs < SURELY_COSTLY_MS
}
