/** The results of forecasts, for views and for the planes that open later. */

/** The mean load of this node in one hour of the day, on each of the last days. */
export interface HourOfDay {
  /** Start of the hour's next occurrence, a whole hour of UTC; in the past for the running hour. */
  readonly fromWallMs: number
  /**
   * Mean CPU of the host in that hour on each of the 14 days before, yesterday first. Days follow
   * the host's time zone across daylight saving. Null where less than half the hour is known.
   */
  readonly cpuPercents: ReadonlyArray<number | null>
}

/** The daily pattern of this node's load, by which work is planned for a quiet hour. */
export interface DailyLoad {
  /** Returns 24 hours in order, the running one first. Never rejects. */
  hoursOfDay(): Promise<readonly HourOfDay[]>
}

/** The expected mean of the next 30 minutes. Nine in ten means fall between `low` and `high`. */
export interface NextMean {
  readonly mean: number
  readonly low: number
  readonly high: number
}

export type NaiveForecast = 'now' | 'last-30-minutes' | 'yesterday'

/** The forecast of one series, with its record. */
export interface SeriesForecast {
  /**
   * - `learning`: too few forecasts have been compared with what came.
   * - `used`: the learnt forecast has been better than every naive one.
   * - `naive`: it has not, so `next` is the best naive forecast.
   */
  readonly state: 'learning' | 'used' | 'naive'
  /** Hours of history in which forecasts were compared with what came, and the hours needed. */
  readonly scoredHours: number
  readonly neededHours: number
  /** Null while learning, and while the last minutes are unknown. */
  readonly next: NextMean | null
  /** Mean absolute errors of about the last three days; null while learning. */
  readonly errors: {
    readonly learnt: number
    readonly naive: number
    readonly bestNaive: NaiveForecast
    /** Share of the means that fell within their band. */
    readonly withinBandRatio: number
  } | null
  /** The last 48 half hours, oldest first, each with the forecast that was made at its start. */
  readonly past: ReadonlyArray<{
    readonly fromWallMs: number
    readonly actual: number | null
    readonly forecast: number | null
  }>
}
