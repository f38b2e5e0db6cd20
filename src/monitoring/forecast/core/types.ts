/** What the forecast offers to the planes that open after it. */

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

/** The plane of forecasts (`forecast` in src/node/node.ts) implements it. */
export interface DailyLoad {
  /** Returns 24 hours in order, the running one first. Never rejects. */
  hoursOfDay(): Promise<readonly HourOfDay[]>
}
