/**
 * Notices that a copy may have become slow. There are two signs:
 *
 * - `late`: its reads take several times as long as usual. Each late read adds to the evidence, and
 *   a timely one of the same statement takes some away (Page's CUSUM test, 1954). A statement that
 *   is often late, for certain parameters, adds little.
 * - `long`: most of its reads take long. The copy may have been slow from the start.
 *
 * Neither sign proves anything, since the statements may be as slow everywhere. copy-health.ts
 * compares them at another copy.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'

export type Sign = 'late' | 'long'

/** The share of late reads at a slow copy, and the least that is assumed at a healthy one. */
const LATE_RATIO = { slow: 0.6, healthyMin: 1 / 64 } as const
/** Three late reads of a steady statement reach this evidence. */
const LATE_EVIDENCE = 10
/** Each long read counts 1, a very long one 2, and any other read −0.5. */
const LONG = { fromMs: 25, veryMs: 750, credit: 0.5, evidence: 4 } as const
/** Reads with longer pauses between them do not add up. */
const PAUSE_MS_MAX = 10_000
const STATEMENTS_MAX = 32

export interface JudgedRead {
  readonly outline: string
  /** The time of the read, without what its distance and the queue at a busy host explain. */
  readonly ms: number
  readonly isLate: boolean
  /** The share of the statement's earlier runs that were late. */
  readonly lateRatio: number
}

/** The evidence against one copy. */
export class Suspicion {
  /** The times of the late and long statements, by their outlines. */
  readonly timesMs = new RecentMap<string, number>(STATEMENTS_MAX)
  readonly #longFromMs: number
  #late = 0
  #long = 0
  #lastMs = -Infinity

  /** No read under `marginMs` is long. */
  constructor(marginMs: number) {
    this.#longFromMs = Math.max(LONG.fromMs, marginMs)
  }

  /** Returns the sign whose evidence is complete, and then begins to count that sign anew. */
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
