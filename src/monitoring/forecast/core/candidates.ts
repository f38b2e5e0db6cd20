/**
 * Simple forecasts of the mean of the next 30 minutes, each of which suits one kind of load.
 *
 * A seasonal candidate looks at the same moment of earlier hours, days or weeks, and applies the
 * change that followed then to the present level. It takes the median of those changes, so one
 * unusual day does not repeat in it, and it is right again soon after the level has shifted.
 */
import type { StepSeries } from './step-series.ts'
import type { NaiveForecast } from './types.ts'

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
export const HORIZON_MS = HOUR_MS / 2
/** The oldest step that a candidate reads is four weeks and some hours old. */
export const MEMORY_DAYS = 29
/** The first candidates, in their order. */
export const NAIVE_FORECASTS: readonly NaiveForecast[] = ['now', 'last-30-minutes', 'yesterday']
/** A jump is this many times the median difference between two steps. */
const JUMP_NOISES = 5
/** Fewer steps do not tell a jump from noise. */
const NOISE_STEPS_MIN = 12

export interface Calendar {
  readonly stepMs: number
  /** Returns how far the local time is ahead of UTC at that moment. */
  readonly offsetMsAt: (wallMs: number) => number
}

export function stepsIn(ms: number, { stepMs }: Calendar): number {
  return Math.max(1, Math.round(ms / stepMs))
}

/** Returns the step with the same local time, some days before, also across daylight saving. */
export function daysBefore(step: number, days: number, { stepMs, offsetMsAt }: Calendar): number {
  const thenMs = step * stepMs - days * DAY_MS
  return Math.round((thenMs + offsetMsAt(step * stepMs) - offsetMsAt(thenMs)) / stepMs)
}

/** Returns the forecasts after `step`. One that lacks its history repeats the last 30 minutes. */
export function candidatesAfter(series: StepSeries, step: number, calendar: Calendar): number[] {
  const horizon = stepsIn(HORIZON_MS, calendar)
  const steadyMax = Math.max(NOISE_STEPS_MIN, stepsIn(3 * HOUR_MS, calendar))
  const steady = stepsSinceJump(series, step, steadyMax)
  const windows = [1, horizon, steady]
  const [now = NaN, recent = NaN, longer = NaN] = windows.map((count) => series.mean(step, count))
  const hours = [1, 2, 3, 4, 5, 6].map((count) => step - stepsIn(count * HOUR_MS, calendar))
  const days = [1, 2, 3, 4, 5, 6, 7].map((count) => daysBefore(step, count, calendar))
  const weeks = [7, 14, 21, 28].map((count) => daysBefore(step, count, calendar))
  const halfHours = [0, 1, 2, 3, 4, 5, 6].map((back) => series.mean(step - back * horizon, horizon))
  const candidates = [
    now,
    recent,
    series.mean((days[0] as number) + horizon, horizon),
    series.mean(step, 2 * horizon),
    longer,
    median(halfHours),
  ]
  for (const moments of [hours, days, weeks]) {
    const followed = moments.map((then) => series.mean(then + horizon, horizon))
    candidates.push(median(followed))
    for (const count of windows) {
      const level = series.mean(step, count)
      const levels = moments.map((then) => series.mean(then, count))
      candidates.push(
        level + median(followed.map((next, index) => next - (levels[index] as number))),
        level * median(followed.map((next, index) => next / (levels[index] as number))),
      )
    }
  }
  const fallback = Number.isNaN(recent) ? now : recent
  return candidates.map((value) => (Number.isNaN(value) ? fallback : Math.max(0, value)))
}

/** Counts up to `count` steps, back to where the series jumped out of its noise. */
function stepsSinceJump(series: StepSeries, step: number, count: number): number {
  const values = Array.from({ length: count }, (_, back) => series.mean(step - back, 1))
  const noise = median(values.map((value, back) => Math.abs(value - (values[back + 1] ?? NaN))))
  let mean = values[0] as number
  for (const [back, value] of values.entries()) {
    if (Math.abs(value - mean) > JUMP_NOISES * noise) return back
    if (!Number.isNaN(value)) mean += (value - mean) / (back + 1)
  }
  return count
}

/** Leaves out what is not finite; NaN if nothing remains. */
function median(values: readonly number[]): number {
  const sorted = values.filter(Number.isFinite).sort((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? NaN) + (sorted[Math.ceil(middle)] ?? NaN)) / 2
}
