/**
 * Notices that a copy may have become slow. There are two signs:
 *
 * - `late`: the copy's reads take several times as long as usual. Each late read adds to the
 *   evidence, and a timely run of the same statement subtracts from it (Page's CUSUM test, 1954). A
 *   statement that is often late anyway, for certain parameter values, adds little.
 * - `long`: many of the copy's reads take long in absolute terms. This finds a copy that has been
 *   slow from the start.
 *
 * Neither sign is proof, since the statements may be just as slow everywhere. copy-health.ts
 * compares their times with those at a different copy.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'

export type Sign = 'late' | 'long'

/**
 * The assumed share of late (unusually slow) reads at a slow copy, and its minimum at a healthy
 * copy.
 */
const LATE_RATIO = { slow: 0.6, healthyMin: 1 / 64 } as const
/**
 * The log-likelihood score at which a copy's late (unusually slow) reads raise a suspicion. Three
 * late runs of a statement that is normally on time reach it.
 */
const LATE_EVIDENCE = 10
/**
 * Scores a copy's long reads: 1 for a read of at least `fromMs`, 2 for one of at least `veryMs`,
 * and minus `credit` for a shorter one. A total of `evidence` raises a suspicion.
 */
const LONG = { fromMs: 25, veryMs: 750, credit: 0.5, evidence: 4 } as const
/** The evidence against a copy is reset if more than this time passes between two slow reads. */
const PAUSE_MS_MAX = 10_000
const STATEMENTS_MAX = 32

export interface JudgedRead {
  readonly outline: string
  /** The duration of the read, without the network round trip and the queue at a busy host. */
  readonly ms: number
  readonly isLate: boolean
  /** The share of the statement's earlier runs that were late. */
  readonly lateRatio: number
}

/** Collects evidence that one copy is slow. */
export class Suspicion {
  /** The recent time of each statement that was slow here, keyed by its text without literals. */
  readonly timesMs = new RecentMap<string, number>(STATEMENTS_MAX)
  readonly #longFromMs: number
  #late = 0
  #long = 0
  #lastMs = -Infinity

  /** A read that is shorter than `marginMs` never counts as long. */
  constructor(marginMs: number) {
    this.#longFromMs = Math.max(LONG.fromMs, marginMs)
  }

  /**
   * Adds a read to the evidence. If a sign of slowness reaches its threshold, returns that sign and
   * resets its score. Otherwise returns null.
   */
  handleRead(nowMs: number, { outline, ms, isLate, lateRatio }: JudgedRead): Sign | null {
    const isLong = ms >= this.#longFromMs
    if (!isLate && !isLong && this.#late + this.#long === 0) return null
    if (this.#late + this.#long === 0 || nowMs - ms - this.#lastMs > PAUSE_MS_MAX) this.clear()
    const usualRatio = Math.min(LATE_RATIO.slow, Math.max(LATE_RATIO.healthyMin, lateRatio))
    if (isLate) this.#late += Math.log(LATE_RATIO.slow / usualRatio)
    else if (this.timesMs.has(outline))
      this.#late = Math.max(0, this.#late + Math.log((1 - LATE_RATIO.slow) / (1 - usualRatio)))
    const weight = isLong ? 1 + Number(ms >= LONG.veryMs) : -LONG.credit
    this.#long = Math.max(0, this.#long + weight)
    if (isLate || isLong) {
      this.timesMs.set(outline, (ms + (this.timesMs.get(outline) ?? ms)) / 2)
      this.#lastMs = nowMs
    }
    if (this.#late >= LATE_EVIDENCE) {
      this.#late = 0
      return 'late'
    }
    if (this.#long < LONG.evidence) return null
    this.#long = 0
    return 'long'
  }

  clear(): void {
    this.#late = this.#long = 0
    this.timesMs.clear()
  }
}
