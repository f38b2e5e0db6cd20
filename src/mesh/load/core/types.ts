/** The load report that a node gossips. */
export interface LoadSnapshot extends LoadReading {
  readonly peerId: string
  /** Unix ms by the reporter's clock; shows how late the snapshot arrives (peer-loads.ts). */
  readonly atWallMs: number
  /** Rises with every change since the reporter's start; orders its reports. */
  readonly sequence: number
  readonly inFlight: number
  readonly overloaded: boolean
  /** True if `rdb drill` pins the load. */
  readonly drill: boolean
  /** Databases that are ready to answer queries. */
  readonly readyDatabases: readonly string[]
  /** Lag behind the primary by database; copies with an unknown lag are missing. */
  readonly lagsMs: Readonly<Record<string, number>>
  /** Expected time of a query by database, if known. */
  readonly serviceTimesMs?: Readonly<Record<string, number>>
  /** Absent while the reporter has no trusted forecast. */
  readonly expected?: ReportedForecast
}

/** A node's mean CPU usage in the next 30 minutes, 0–100, as its forecast gives it. */
export interface ExpectedLoad {
  readonly cpuPercent: number
  /** The lower end of the forecast's band. */
  readonly lowPercent: number
  /** The upper end of the forecast's band. */
  readonly highPercent: number
}

/** An expected load in whole percent, judged by the thresholds of its node. */
export interface ReportedForecast extends ExpectedLoad {
  /** The node expects to reach its CPU threshold. */
  readonly overloaded: boolean
}

export interface LoadThresholds {
  /** Overload begins when CPU or memory reaches its threshold. */
  readonly cpuPercent: number
  readonly memoryPercent: number
  /** Percentage points below their thresholds that both loads must fall for overload to end. */
  readonly leaveMarginPercent: number
  /** Time for which both loads must stay below that margin. */
  readonly dwellMs: number
}

/** Longest drill that a node accepts. */
export const DRILL_MS_MAX = 24 * 3_600_000

export interface ReportedTable {
  readonly name: string
  /** Null while unknown. */
  readonly digest: string | null
}

/** The tables of one copy, as its node reports them. */
export interface CopyReport {
  readonly database: string
  readonly tables: readonly ReportedTable[]
  /** False when the copy has more tables than fit into the report. */
  readonly isWhole: boolean
}

/**
 * The load of the host and of this process. Reading it may take milliseconds, so the routing path
 * uses the last one.
 */
export interface LoadReading {
  /** CPU usage in percent of the host or of the control group's quota, whichever is higher. */
  readonly cpuPercent: number
  /** The cores that this process may use; a quota may make it a fraction. Absent if unknown. */
  readonly cores?: number
  /**
   * Memory usage in percent of the host's memory or of the control group's limit, whichever is
   * higher. Reclaimable cache does not count.
   */
  readonly memoryPercent: number
  readonly memoryBytes: number
  /** CPU usage of this process; 100 is one core. */
  readonly processCpuPercent: number
  /** The longest delay of the event loop since the last reading. */
  readonly eventLoopDelayMs: number
}
