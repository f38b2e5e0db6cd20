/**
 * Aggregates samples by minute and key: a peer, a figure of the host or a metric series. A minute
 * ends with the first sample of a later one, or when the owner asks after its end. A late sample,
 * or one from a clock that was set back, counts for the current minute: aggregates are final.
 */

const MINUTE_MS = 60_000
/** Samples per minute for percentiles; count, mean and extremes use all samples. */
const PERCENTILE_SAMPLES_MAX = 1_024

export interface MinuteAggregate {
  readonly key: string
  /** Start of the minute. */
  readonly minuteWallMs: number
  /** Samples with a value. */
  readonly count: number
  /** Samples without a value: pings that were lost. */
  readonly lost: number
  /** Null if no sample had a value. */
  readonly figures: AggregateFigures | null
}

export interface AggregateFigures {
  readonly min: number
  readonly mean: number
  readonly max: number
  /** Percentiles by nearest rank. */
  readonly p50: number
  readonly p99: number
}

interface Samples {
  readonly values: number[]
  count: number
  lost: number
  sum: number
  min: number
  max: number
}

export class MinuteAggregates {
  readonly #keysMax: number
  readonly #samples = new Map<string, Samples>()
  #minute = Number.NEGATIVE_INFINITY
  #refused = 0

  /** Further keys in one minute are skipped and counted. */
  constructor({ keysMax }: { readonly keysMax: number }) {
    this.#keysMax = keysMax
  }

  /** Number of skipped samples. */
  get refused(): number {
    return this.#refused
  }

  /** Returns the minute that the sample ends, if any. `value` is null for a loss. */
  handleSample(wallMs: number, key: string, value: number | null): MinuteAggregate[] {
    const ended = this.takeEnded(wallMs)
    this.#minute = Math.max(this.#minute, Math.floor(wallMs / MINUTE_MS))
    const samples = this.#samples.get(key) ?? this.#begin(key)
    if (samples === null) return ended
    if (value === null) {
      samples.lost++
      return ended
    }
    samples.count++
    samples.sum += value
    samples.min = Math.min(samples.min, value)
    samples.max = Math.max(samples.max, value)
    if (samples.values.length < PERCENTILE_SAMPLES_MAX) samples.values.push(value)
    return ended
  }

  /** Returns the aggregates of a finished minute; none before its end. */
  takeEnded(wallMs: number): MinuteAggregate[] {
    return Math.floor(wallMs / MINUTE_MS) > this.#minute ? this.takeAll() : []
  }

  /** Returns the aggregates even if the minute has not ended. */
  takeAll(): MinuteAggregate[] {
    const minuteWallMs = this.#minute * MINUTE_MS
    const aggregates = [...this.#samples].map(([key, samples]) => ({
      key,
      minuteWallMs,
      count: samples.count,
      lost: samples.lost,
      figures: figuresOf(samples),
    }))
    this.#samples.clear()
    return aggregates
  }

  #begin(key: string): Samples | null {
    if (this.#samples.size >= this.#keysMax) {
      this.#refused++
      return null
    }
    const samples = { values: [], count: 0, lost: 0, sum: 0, min: Infinity, max: -Infinity }
    this.#samples.set(key, samples)
    return samples
  }
}

function figuresOf({ values, count, sum, min, max }: Samples): AggregateFigures | null {
  if (count === 0) return null
  values.sort((a, b) => a - b)
  const rank = (ratio: number): number => values[Math.ceil(ratio * values.length) - 1] as number
  return { min, mean: sum / count, max, p50: rank(0.5), p99: rank(0.99) }
}
