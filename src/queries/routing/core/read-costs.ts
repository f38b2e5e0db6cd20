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
const REPORTS_WITHIN_MS = 600_000
const STATEMENTS_MAX = 2_048

interface Cost {
  runs: number
  /** The share of cheap ones among the recent runs. */
  cheapRatio: number
  /** The lowest cost of the runs that were not cheap. */
  costlyMs: number
  measuredAtMs: number
}

export class ReadCosts {
  /** Null stands for a statement that is no read. */
  readonly #costs = new RecentMap<string, Cost | null>(STATEMENTS_MAX)
  /** The time that forwarding saves on an average read. */
  #meanSavedMs = 0
  #reads = 0
  #reportAtMs = -Infinity

  /** A statement such as BEGIN counts as an average read, since any may follow it. */
  isCheap(outline: string): boolean {
    const cost = this.#costs.get(outline)
    if (cost === undefined) return false
    return cost === null ? this.#meanSavedMs < WORTH_FORWARDING_MS : isCheap(cost)
  }

  /** Returns 0 for a cheap read. A new statement counts as an average one, once there is that. */
  costMs(outline: string): number {
    if (this.#reads < RUNS_MIN) return Infinity
    const cost = this.#costs.get(outline) ?? null
    if (cost !== null) return isCheap(cost) ? 0 : cost.costlyMs
    return this.#meanSavedMs < WORTH_FORWARDING_MS ? 0 : this.#meanSavedMs
  }

  /** A transaction cannot leave the primary, so it costs as much as a report that may follow. */
  transactionMs(nowMs: number): number {
    return nowMs - this.#reportAtMs < REPORTS_WITHIN_MS ? Infinity : 0
  }

  handleRead(nowMs: number, outline: string, durationMs: number, coresEach: number): void {
    const costMs = durationMs * Math.min(1, coresEach)
    const cost = this.#costs.get(outline) ?? this.#measureAnew(nowMs, outline)
    cost.runs = Math.min(RUNS_MAX, cost.runs + 1)
    cost.cheapRatio += (Number(costMs < WORTH_FORWARDING_MS) - cost.cheapRatio) / cost.runs
    if (costMs >= WORTH_FORWARDING_MS) cost.costlyMs = Math.min(cost.costlyMs, costMs)
    cost.measuredAtMs = nowMs
    this.#reads++
    // A first run may only have found cold caches.
    if (cost.runs > 1 && cost.cheapRatio === 0 && cost.costlyMs >= SURELY_COSTLY_MS)
      this.#reportAtMs = nowMs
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
    const isDue =
      nowMs - cost.measuredAtMs > MEASURE_AGAIN_RATIO * Math.min(cost.costlyMs, durationMs)
    if (isQuick && isDue && !isCheap(cost)) this.#measureAnew(nowMs, outline)
  }

  /** Takes a statement that is no read. */
  handleOther(outline: string): void {
    if (!this.#costs.has(outline)) this.#costs.set(outline, null)
  }

  #measureAnew(nowMs: number, outline: string): Cost {
    const cost = { runs: 0, cheapRatio: 1, costlyMs: Infinity, measuredAtMs: nowMs }
    this.#costs.set(outline, cost)
    return cost
  }

  #addToMean(cost: Cost | null): void {
    const savedMs =
      cost !== null && isCheap(cost) ? 0 : Math.min(SURELY_COSTLY_MS, cost?.costlyMs ?? Infinity)
    this.#meanSavedMs += (savedMs - this.#meanSavedMs) / RUNS_MAX
  }
}

function isCheap({ runs, cheapRatio, costlyMs }: Cost): boolean {
  return cheapRatio >= CHEAP_RUNS_RATIO || (runs < RUNS_MIN && runs * costlyMs < SURELY_COSTLY_MS)
}
