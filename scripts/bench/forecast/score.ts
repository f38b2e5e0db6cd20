/**
 * Scores the node's forecaster on a series, strictly online: it has seen a step only after that
 * step has ended. The naive forecasts are computed here, apart from the forecaster's own.
 */
import { Forecaster } from '../../../src/monitoring/forecast/core/forecaster.ts'

const DAY_MS = 86_400_000
const HORIZON_MS = 1_800_000
const UNSCORED_DAYS = 7

export interface Series {
  readonly fromWallMs: number
  readonly stepMs: number
  /** NaN for a gap. */
  readonly values: readonly number[]
}

export interface Score {
  /** Forecasts from day 8 on, at steps where all naive forecasts and the outcome are known. */
  readonly scored: number
  /** Mean absolute errors. */
  readonly error: number
  readonly naiveError: number
  readonly bestNaive: string
  /** Share by which `error` is below `naiveError`. */
  readonly gain: number
  readonly withinBandRatio: number
  /** Share of the time in which the learnt forecast was in use. */
  readonly usedRatio: number
}

/** Returns null if the series is too short to score. */
export function scoreSeries({ fromWallMs, stepMs, values }: Series): Score | null {
  const forecaster = new Forecaster({ stepMs, offsetMsAt: () => 0 })
  const horizon = Math.max(1, Math.round(HORIZON_MS / stepMs))
  const day = Math.round(DAY_MS / stepMs)
  const meanUpTo = (last: number): number => {
    const known = values.slice(last - horizon + 1, last + 1).filter(Number.isFinite)
    return known.length * 2 < horizon ? NaN : known.reduce((a, b) => a + b) / known.length
  }
  const sums = { scored: 0, error: 0, within: 0, used: 0 }
  const naiveSums = new Map<string, number>()
  for (const [index, value] of values.slice(0, -horizon).entries()) {
    forecaster.handleStep(fromWallMs + index * stepMs, value)
    if (index + 1 < UNSCORED_DAYS * day) continue
    const actual = meanUpTo(index + horizon)
    const naive = {
      now: value,
      'last 30 minutes': meanUpTo(index),
      yesterday: meanUpTo(index + horizon - day),
    }
    if (![actual, ...Object.values(naive)].every(Number.isFinite)) continue
    // A forecaster that is still learning is scored as if it had said "now".
    const next = forecaster.next(fromWallMs + (index + 1) * stepMs)
    sums.scored++
    sums.error += Math.abs((next?.mean ?? value) - actual)
    // The forecaster keeps its values with single precision.
    const margin = actual * 1e-6
    sums.within += Number(
      next !== null && next.low - margin <= actual && actual <= next.high + margin,
    )
    sums.used += Number(forecaster.state === 'used')
    for (const [name, forecast] of Object.entries(naive))
      naiveSums.set(name, (naiveSums.get(name) ?? 0) + Math.abs(forecast - actual))
  }
  const [best] = [...naiveSums].sort(([, a], [, b]) => a - b)
  if (best === undefined) return null
  const { scored, error, within, used } = sums
  const rounding = 1e-6 * values.filter(Number.isFinite).reduce((a, b) => a + b)
  return {
    scored,
    error: error / scored,
    naiveError: best[1] / scored,
    bestNaive: best[0],
    gain: Math.abs(error - best[1]) <= rounding ? 0 : 1 - error / best[1],
    withinBandRatio: within / scored,
    usedRatio: used / scored,
  }
}

/** Reads a CSV file with the columns `seconds` and `value`, on a regular grid. */
export function readSeries(text: string): Series | null {
  const rows = text
    .trim()
    .split(/\r?\n/)
    .slice(1)
    .map((line) => line.split(',').map((cell) => (cell.trim() === '' ? NaN : Number(cell))))
  const [first = NaN, second = NaN] = rows.map(([seconds = NaN]) => seconds)
  const step = second - first
  const isRegular = rows.every(([seconds], index) => seconds === first + index * step)
  if (!(step >= 1) || first < 0 || !isRegular) return null
  return {
    fromWallMs: first * 1000,
    stepMs: step * 1000,
    values: rows.map(([, value = NaN]) => value),
  }
}
