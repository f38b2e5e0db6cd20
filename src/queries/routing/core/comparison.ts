/**
 * Decides which share of a database's reads leaves this node because they take much longer here.
 * Routing locally first compares a node with no other: a node with a slow disk, or with noisy
 * neighbours on its host, shows no load and would keep its clients for ever.
 *
 * The time here is what a query takes now, queue included. The time elsewhere is the median that
 * the other copies report, plus the round trip. Times depend on the queries, and clients of other
 * nodes may send different ones. Therefore:
 *
 * - the ratio must be large (`slowRatio`) and the difference worth a hop (`slowMarginMs`);
 * - once some queries from here have run elsewhere, their times count too. If they take as long
 *   there, the reads come back, and from then on a single one leaves now and then to check again;
 * - the share grows with the ratio and by at most `slowSharePerSecond`, so that its effect on the
 *   load is seen before more reads leave. A share that follows a continuous figure at a bounded
 *   rate settles, whereas a switch oscillates, with any hysteresis. Only a slowdown that this node
 *   notices in its own queries (see `ServiceTimes`) makes all reads leave at once.
 *
 * While all reads leave, one at a time stays to check this node: at once after a fast one, and ever
 * more rarely after slow ones. A read that still runs counts as slow.
 *
 * All times are those of reads, up to their first row:
 *
 *     elsewhere = max(lower median of the reports, geometric mean of the last 16 measured reads)
 *     target    = 0 if here < elsewhere + slowMarginMs, else
 *                 (here / elsewhere / slowRatio − 1) / 0.5, within 0–1
 *
 * Measured reads count once there are 8, for 2 min. If only they keep reads here against the
 * reports, one read leaves to check after `slowTrialMs` × 2^n, at most 1 min; n rises by 2 with
 * each one that took as long elsewhere and falls by 1 with each other one. While all reads leave,
 * the next trial here starts after `slowTrialMs` × 2^(n − 1), at most `slowTrialMsMax`, where n is
 * the number of slow ones in a row.
 *
 * Extension without a paper: Envoy's comparison of outliers, applied to the node itself.
 */
import type { RoutingOptions } from './options.ts'
import type { Comparison } from './types.ts'

/** This node's own queries of the database. */
export interface HereInput {
  /** Null if unknown. */
  readonly expectedMs: number | null
  /** The queries have just become slower than usual. */
  readonly isSlowed: boolean
  /** Queries without an answer yet. */
  readonly running: number
  /** Start of the latest query; −Infinity before the first. */
  readonly startedAtMs: number
}

/** The report of another copy; the time includes the round trip. */
export interface ElsewhereInput {
  readonly name: string
  readonly expectedMs: number
}

/** Reads begin or cease to leave in numbers worth an event. */
export interface AwayChange {
  readonly kind: 'begins' | 'ends'
  /** Null if unknown. */
  readonly hereMs: number | null
  readonly elsewhereMs: number | null
  readonly elsewhereName: string | null
}

const measuredSamplesMin = 8
const measuredSamplesMemory = 16
const measuredAgeMsMax = 120_000
/** Maximum time between two samples; well below `measuredAgeMsMax`. */
const sampleMsMax = 60_000
const reportAgeMsMax = 10_000
/** All reads leave if the ratio exceeds `slowRatio` by this share of it. */
const fullExcess = 0.5
/** Share from which reads count as leaving, and time without any until that ends. */
const awayShare = 0.5
const backMs = 10_000

export class ServiceComparison {
  readonly #options: RoutingOptions
  #reported: ElsewhereInput | null = null
  #reportedAtMs = -Infinity
  #measuredLog = 0
  #measuredSamples = 0
  #measuredAtMs = -Infinity
  #leftAtMs = -Infinity
  /** Doublings of the time between two samples. */
  #confirmed = 0
  #hereMs: number | null = null
  #isSlowed = false
  #share = 0
  #isAway = false
  /** Time since which no read leaves; null while some do. */
  #backAtMs: number | null = null
  #shareAtMs: number | null = null
  #slowInARow = 0

  constructor(options: RoutingOptions) {
    this.#options = options
  }

  /** Time of the last `handleElsewhere`. */
  get reportedAtMs(): number {
    return this.#reportedAtMs
  }

  /** True between the `begins` and `ends` of `handleHere`. */
  get isAway(): boolean {
    return this.#isAway
  }

  /** O(1). `here` must be the input of the last `handleHere`. */
  comparison(nowMs: number, here: HereInput): Comparison {
    const elsewhereName = this.#reported?.name ?? null
    if (this.#isSampleDue(nowMs))
      return {
        hereMs: this.#hereMs,
        elsewhereMs: this.#reportedMs(nowMs),
        elsewhereName,
        forwardedRatio: 1,
      }
    return {
      hereMs: this.#hereMs,
      elsewhereMs: this.#elsewhereMs(nowMs),
      elsewhereName,
      forwardedRatio: this.#isTrialDue(nowMs, here) ? 0 : this.#share,
    }
  }

  /** Takes the healthy other copies, in any order, about once a second. O(n log n). */
  handleElsewhere(nowMs: number, reports: readonly ElsewhereInput[]): void {
    this.#reportedAtMs = nowMs
    const sorted = reports.toSorted((a, b) => a.expectedMs - b.expectedMs)
    // The lower median, so that a single copy with lighter queries decides nothing.
    this.#reported = sorted[(sorted.length - 1) >> 1] ?? null
  }

  /** A read was sent to a peer, for any reason. */
  handleDispatch(nowMs: number): void {
    this.#leftAtMs = nowMs
  }

  /** A peer answered a read; `durationMs` runs from its dispatch to its first row. */
  handleAnswer(nowMs: number, durationMs: number): void {
    if (!(durationMs > 0 && durationMs < Infinity)) return
    if (nowMs - this.#measuredAtMs > measuredAgeMsMax) {
      this.#measuredSamples = 0
      this.#confirmed = 0
    }
    const reportedMs = this.#reportedMs(nowMs)
    if (reportedMs !== null) this.#confirm(this.#aim(Math.max(reportedMs, durationMs)).target === 0)
    this.#measuredSamples++
    this.#measuredLog +=
      (Math.log(durationMs) - this.#measuredLog) /
      Math.min(this.#measuredSamples, measuredSamplesMemory)
    this.#measuredAtMs = nowMs
  }

  /** A read that ran here returned its first row. */
  handleEnd(nowMs: number, serviceMs: number): void {
    const elsewhereMs = this.#elsewhereMs(nowMs)
    const isSlow =
      elsewhereMs !== null &&
      serviceMs >
        Math.max(this.#options.slowedRatio * elsewhereMs, elsewhereMs + this.#options.slowMarginMs)
    this.#slowInARow = isSlow ? this.#slowInARow + 1 : 0
  }

  /** Updates the share; call it before each decision. */
  handleHere(nowMs: number, { expectedMs, isSlowed }: HereInput): AwayChange | null {
    const elapsedMs = Math.max(0, nowMs - (this.#shareAtMs ?? nowMs))
    this.#shareAtMs = nowMs
    this.#hereMs = expectedMs
    this.#isSlowed = isSlowed
    const { target, isSudden } = this.#aim(this.#elsewhereMs(nowMs))
    const stepOf = (ms: number): number => (this.#options.slowSharePerSecond * ms) / 1000
    if (isSudden) this.#share = 1
    // Time without queries must not raise the share, so at most one second counts.
    else if (target > this.#share)
      this.#share = Math.min(target, this.#share + stepOf(Math.min(1_000, elapsedMs)))
    else this.#share = Math.max(target, this.#share - stepOf(elapsedMs))
    return this.#awayChange(nowMs)
  }

  #awayChange(nowMs: number): AwayChange | null {
    this.#backAtMs = this.#share > 0 ? null : (this.#backAtMs ?? nowMs)
    const isAway = this.#isAway
      ? this.#backAtMs === null || nowMs - this.#backAtMs < backMs
      : this.#share >= awayShare
    if (isAway === this.#isAway) return null
    this.#isAway = isAway
    return {
      kind: isAway ? 'begins' : 'ends',
      hereMs: this.#hereMs,
      elsewhereMs: this.#elsewhereMs(nowMs),
      elsewhereName: this.#reported?.name ?? null,
    }
  }

  #aim(elsewhereMs: number | null): { readonly target: number; readonly isSudden: boolean } {
    const { slowRatio, slowedRatio, slowMarginMs } = this.#options
    const hereMs = this.#hereMs
    if (hereMs === null || elsewhereMs === null || hereMs < elsewhereMs + slowMarginMs)
      return { target: 0, isSudden: false }
    const ratio = hereMs / elsewhereMs
    if (this.#isSlowed && ratio >= slowedRatio) return { target: 1, isSudden: true }
    return {
      target: Math.min(1, Math.max(0, (ratio / slowRatio - 1) / fullExcess)),
      isSudden: false,
    }
  }

  #reportedMs(nowMs: number): number | null {
    return this.#reported === null || nowMs - this.#reportedAtMs > reportAgeMsMax
      ? null
      : this.#reported.expectedMs
  }

  #isMeasured(nowMs: number): boolean {
    return (
      this.#measuredSamples >= measuredSamplesMin && nowMs - this.#measuredAtMs <= measuredAgeMsMax
    )
  }

  /** The longer of the reported and the measured time: in doubt a query stays. */
  #elsewhereMs(nowMs: number): number | null {
    const reportedMs = this.#reportedMs(nowMs)
    return reportedMs !== null && this.#isMeasured(nowMs)
      ? Math.max(reportedMs, Math.exp(this.#measuredLog))
      : reportedMs
  }

  /**
   * True if reads stay only because earlier ones took as long elsewhere, against the peers'
   * reports, and it is time to send one to check.
   */
  #isSampleDue(nowMs: number): boolean {
    if (this.#share > 0 || !this.#isMeasured(nowMs)) return false
    if (nowMs - this.#leftAtMs < this.#sampleMs()) return false
    return (
      this.#aim(this.#reportedMs(nowMs)).target > 0 &&
      this.#aim(this.#elsewhereMs(nowMs)).target === 0
    )
  }

  /** Slow samples count double, since where queries differ every other one may be fast. */
  #confirm(isAsLong: boolean): void {
    if (!isAsLong) this.#confirmed = Math.max(0, this.#confirmed - 1)
    else if (this.#sampleMs() < sampleMsMax) this.#confirmed += 2
  }

  #sampleMs(): number {
    return Math.min(sampleMsMax, this.#options.slowTrialMs * 2 ** this.#confirmed)
  }

  #isTrialDue(nowMs: number, { running, startedAtMs }: HereInput): boolean {
    if (this.#share < 1) return false
    const inARow = this.#slowInARow + running
    if (inARow === 0) return true
    const { slowTrialMs, slowTrialMsMax } = this.#options
    return (
      nowMs - startedAtMs >= Math.min(slowTrialMsMax, slowTrialMs * 2 ** Math.min(30, inARow - 1))
    )
  }
}
