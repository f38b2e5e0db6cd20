/** The time that the charts show, as `range=24h` in the URL, so that a link shows the same. */

const HOUR_MS = 3_600_000

/** The ranges by their name in the URL. */
export const CHART_RANGES = {
  '15m': { words: '15 min', ms: HOUR_MS / 4 },
  '1h': { words: '1 h', ms: HOUR_MS },
  '6h': { words: '6 h', ms: 6 * HOUR_MS },
  '24h': { words: '24 h', ms: 24 * HOUR_MS },
  '7d': { words: '7 d', ms: 7 * 24 * HOUR_MS },
  '30d': { words: '30 d', ms: 30 * 24 * HOUR_MS },
  '90d': { words: '90 d', ms: 90 * 24 * HOUR_MS },
} as const
export type ChartRange = keyof typeof CHART_RANGES

/** The range that the page draws from its own readings, one a second. */
export const LIVE_RANGE: ChartRange = '15m'

/** `query`: the settings in the hash of the URL. Unknown ranges count as the live one. */
export function rangeOf(query: string): ChartRange {
  const given = new URLSearchParams(query).get('range') ?? ''
  return Object.hasOwn(CHART_RANGES, given) ? (given as ChartRange) : LIVE_RANGE
}

export function withRange(query: string, range: ChartRange): string {
  const settings = new URLSearchParams(query)
  if (range === LIVE_RANGE) settings.delete('range')
  else settings.set('range', range)
  return settings.toString()
}
