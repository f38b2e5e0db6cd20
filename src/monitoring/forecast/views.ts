/** The forecasts of a node, as `rdb forecast`, the HTTP API and the dashboard show them. */
import type { SeriesForecast } from './core/types.ts'

export interface ForecastView {
  readonly node: string
  /** The CPU first, then each database with queries here; none while the history is read. */
  readonly series: readonly SeriesForecastView[]
  /** Why the history on disk is not part of the forecasts; null if it is. */
  readonly problem: string | null
}

export interface SeriesForecastView extends SeriesForecast {
  /** Null for the CPU of the host. */
  readonly database: string | null
  readonly unit: 'percent' | 'per second'
  /** The forecast and its recent error, in sentences. */
  readonly summary: string
}

const naiveTexts = {
  now: 'as now',
  'last-30-minutes': 'as in the last 30 minutes',
  yesterday: 'as yesterday',
}

export function seriesView(database: string | null, forecast: SeriesForecast): SeriesForecastView {
  const unit = database === null ? 'percent' : 'per second'
  return { database, unit, summary: summaryOf(forecast, database === null), ...forecast }
}

function summaryOf(forecast: SeriesForecast, isCpu: boolean): string {
  const { state, next, errors, scoredHours, neededHours } = forecast
  if (errors === null)
    return `Too little history for a forecast: ${scoredHours} of ${neededHours} hours.`
  const text = (value: number): string => String(Number(value.toPrecision(value < 10 ? 2 : 3)))
  const naive = `"${naiveTexts[errors.bestNaive]}"`
  return [
    next === null
      ? 'No forecast until the next five minutes are measured.'
      : `Next 30 minutes: ${text(next.mean)}${isCpu ? '%' : ' queries/s'}, likely ${text(next.low)} to ${text(next.high)}.`,
    `Recent error: ${text(errors.learnt)}${isCpu ? ' points' : ''} for the learnt forecast, ${text(errors.naive)} for the best naive one, ${naive}.`,
    ...(state === 'naive' ? ['The learnt forecast is no better, so it is not used.'] : []),
    `The band held ${Math.round(errors.withinBandRatio * 100)}% of the time.`,
  ].join(' ')
}
