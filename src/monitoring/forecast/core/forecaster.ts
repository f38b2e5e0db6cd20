/**
 * Learns one series step by step, and forecasts its mean over the next 30 minutes.
 *
 * Every step, all candidates (candidates.ts) forecast, and 30 minutes later each is compared with
 * what came. The learnt forecast is a mean of the candidates, weighted by their recent errors. It
 * is scored in the same way, and gives way to the best naive forecast unless it has been better.
 *
 * A record from calm times says nothing about the first burst or shift of level. So a forecast that
 * is much further from the present value than any scored one gives way to the present value.
 */
import {
  type Calendar,
  candidatesAfter,
  DAY_MS,
  daysBefore,
  HORIZON_MS,
  HOUR_MS,
  MEMORY_DAYS,
  NAIVE_FORECASTS,
  stepsIn,
} from './candidates.ts'
import { StepSeries } from './step-series.ts'
import type { HourOfDay, NaiveForecast, NextMean, SeriesForecast } from './types.ts'

/** Two days, so that the forecast "yesterday" has had a whole day to compete. */
const SCORED_MS_MIN = 2 * DAY_MS
/**
 * Scores after which an error has faded to 1/e: for the weights, the record, and the width of the
 * band. With a node's steps of five minutes, these are a day, three days and three hours.
 */
const WEIGHT_MEMORY = 288
const RECORD_MEMORY = 864
const BAND_MEMORY = 36
/** A candidate whose error is 10 % above the lowest gets about a third of the weight. */
const WEIGHT_POWER = 12
/** The learnt forecast is used if its error is below this share of the best naive one's. */
const ERROR_RATIO_MAX = 0.98
/** Share of the means that may fall beyond each edge of the band. */
const MISS_RATIO = 0.05
/** A forecast may expect a change of this many times the largest one that has been scored. */
const CHANGE_RATIO_MAX = 2
const COMPARED_DAYS = 14

interface Made {
  readonly step: number
  readonly candidates: readonly number[]
  readonly learnt: number
  /** The distance between the chosen forecast and the value of its step. */
  readonly change: number
  readonly outlook: NextMean
}

export class Forecaster {
  readonly #calendar: Calendar
  readonly #valueMax: number
  readonly #horizon: number
  readonly #series: StepSeries
  readonly #forecasts: StepSeries
  /** Forecasts whose 30 minutes have not ended, oldest first. */
  #open: Made[] = []
  #scored = 0
  /** The largest change that a scored forecast has expected; it fades over the memory's weeks. */
  #changeMax = 0
  #candidateErrors: number[] = []
  #naiveErrors: number[] = NAIVE_FORECASTS.map(() => 0)
  #learntError = 0
  #withinBandRatio = 0
  /** The edges of the band lie `below` and `above` times the latest errors from the forecast. */
  readonly #band = { error: 0, below: 2, above: 2 }

  constructor(calendar: Calendar, valueMax = Infinity) {
    this.#calendar = calendar
    this.#valueMax = valueMax
    this.#horizon = stepsIn(HORIZON_MS, calendar)
    this.#series = new StepSeries(stepsIn(MEMORY_DAYS * DAY_MS, calendar))
    this.#forecasts = new StepSeries(stepsIn(2 * DAY_MS, calendar))
  }

  /** Stores an old step for the candidates, without forecasting from it. */
  remember(fromWallMs: number, value: number): void {
    this.#series.set(this.#stepOf(fromWallMs), value)
  }

  /** Learns the mean of the step that began at `fromWallMs`. Steps may be missing, or go back. */
  handleStep(fromWallMs: number, value: number): void {
    const step = this.#stepOf(fromWallMs)
    if (!Number.isFinite(value) || step < 0) return
    this.#series.set(step, value)
    for (const made of this.#open) if (made.step + this.#horizon <= step) this.#score(made)
    this.#open = this.#open.filter((made) => made.step < step && step < made.step + this.#horizon)

    const candidates = candidatesAfter(this.#series, step, this.#calendar)
    const learnt = this.#combine(candidates)
    const chosen = this.#isBetter() ? learnt : (candidates[this.#bestNaive()] as number)
    const { error, below, above } = this.#band
    const change = Math.abs(chosen - value)
    const isUntried = change > CHANGE_RATIO_MAX * this.#changeMax
    const mean = Math.min(this.#valueMax, isUntried ? value : chosen)
    const outlook = {
      mean,
      low: Math.max(0, mean - below * error),
      high: Math.min(this.#valueMax, mean + above * error),
    }
    this.#open.push({ step, candidates, learnt, change, outlook })
    if (this.state !== 'learning') this.#forecasts.set(step, mean)
  }

  get state(): SeriesForecast['state'] {
    if (this.#scored * this.#calendar.stepMs < SCORED_MS_MIN) return 'learning'
    return this.#isBetter() ? 'used' : 'naive'
  }

  /** Returns null while learning, and if neither of the last two steps is known. */
  next(wallMs: number): NextMean | null {
    const made = this.#open.at(-1)
    if (made === undefined || this.state === 'learning') return null
    const age = this.#stepOf(wallMs) - made.step
    return age === 1 || age === 2 ? made.outlook : null
  }

  describe(wallMs: number): SeriesForecast {
    const { state } = this
    const { stepMs } = this.#calendar
    const best = this.#bestNaive()
    const errors = {
      learnt: this.#learntError,
      naive: this.#naiveErrors[best] as number,
      bestNaive: NAIVE_FORECASTS[best] as NaiveForecast,
      withinBandRatio: this.#withinBandRatio,
    }
    return {
      state,
      scoredHours: Math.floor((this.#scored * stepMs) / HOUR_MS),
      neededHours: SCORED_MS_MIN / HOUR_MS,
      next: this.next(wallMs),
      errors: state === 'learning' ? null : errors,
      past: Array.from({ length: DAY_MS / HORIZON_MS }, (_, index) => {
        const first = this.#stepOf(wallMs - DAY_MS) + index * this.#horizon
        return {
          fromWallMs: first * stepMs,
          actual: known(this.#series.mean(first + this.#horizon - 1, this.#horizon)),
          forecast: known(this.#forecasts.mean(first - 1, 1)),
        }
      }),
    }
  }

  hoursOfDay(wallMs: number): HourOfDay[] {
    const count = stepsIn(HOUR_MS, this.#calendar)
    return Array.from({ length: 24 }, (_, hour) => {
      const fromWallMs = (Math.floor(wallMs / HOUR_MS) + hour) * HOUR_MS
      const cpuPercents = Array.from({ length: COMPARED_DAYS }, (_, day) => {
        const first = daysBefore(this.#stepOf(fromWallMs), day + 1, this.#calendar)
        return known(this.#series.mean(first + count - 1, count))
      })
      return { fromWallMs, cpuPercents }
    })
  }

  #stepOf(wallMs: number): number {
    return Math.floor(wallMs / this.#calendar.stepMs)
  }

  #bestNaive(): number {
    return this.#naiveErrors.indexOf(Math.min(...this.#naiveErrors))
  }

  #isBetter(): boolean {
    return this.#learntError < ERROR_RATIO_MAX * Math.min(...this.#naiveErrors)
  }

  #combine(candidates: readonly number[]): number {
    const lowest = Math.min(...this.#candidateErrors)
    let sum = 0
    let weights = 0
    for (const [index, candidate] of candidates.entries()) {
      const error = this.#candidateErrors[index] ?? lowest
      const weight = error === lowest ? 1 : (lowest / error) ** WEIGHT_POWER
      sum += weight * Math.min(this.#valueMax, candidate)
      weights += weight
    }
    return sum / weights
  }

  #score({ step, candidates, learnt, change, outlook: { mean, low, high } }: Made): void {
    const actual = this.#series.mean(step + this.#horizon, this.#horizon)
    if (Number.isNaN(actual)) return
    this.#scored++
    const keptRatio = 1 - this.#calendar.stepMs / (MEMORY_DAYS * DAY_MS)
    this.#changeMax = Math.max(change, keptRatio * this.#changeMax)
    // Until the memory is full, all scores count alike.
    const faded = (before: number, value: number, memory: number): number =>
      before + (value - before) / Math.min(this.#scored, memory)
    const errors = candidates.map((candidate) => Math.abs(candidate - actual))
    this.#candidateErrors = errors.map((error, index) =>
      faded(this.#candidateErrors[index] ?? 0, error, WEIGHT_MEMORY),
    )
    this.#naiveErrors = this.#naiveErrors.map((before, index) =>
      faded(before, errors[index] as number, RECORD_MEMORY),
    )
    this.#learntError = faded(this.#learntError, Math.abs(learnt - actual), RECORD_MEMORY)
    const isWithin = low <= actual && actual <= high
    this.#withinBandRatio = faded(this.#withinBandRatio, Number(isWithin), RECORD_MEMORY)
    const band = this.#band
    band.error = faded(band.error, Math.abs(mean - actual), BAND_MEMORY)
    band.below = movedEdge(band.below, actual < low)
    band.above = movedEdge(band.above, actual > high)
  }
}

/** A miss widens the band and a hit narrows it, which balances at `MISS_RATIO`. */
function movedEdge(factor: number, isMissed: boolean): number {
  return Math.min(20, Math.max(0.5, factor * Math.exp(0.05 * (Number(isMissed) - MISS_RATIO))))
}

function known(value: number): number | null {
  return Number.isNaN(value) ? null : value
}
