/** The load report that a node gossips. */
export interface LoadSnapshot extends LoadReading {
  readonly peerId: string
  /**
   * Creation time of the report in Unix ms, by the sender's clock. Receivers use it to estimate the
   * report's delay (peer-loads.ts).
   */
  readonly atWallMs: number
  /**
   * A counter that rises with every change of the sender's load, so that receivers can order
   * reports. It restarts with the sender.
   */
  readonly sequence: number
  readonly inFlight: number
  readonly overloaded: boolean
  /** True if the load is simulated by `rdb drill`. */
  readonly drill: boolean
  /** Databases that are ready to answer queries. */
  readonly readyDatabases: readonly string[]
  /** Replication lag of each database's copy behind its primary. Unknown lags are omitted. */
  readonly lagsMs: Readonly<Record<string, number>>
  /** Expected time of a query for each database, if known. */
  readonly serviceTimesMs?: Readonly<Record<string, number>>
  /** The sender's CPU forecast; absent while it has no reliable one. */
  readonly expected?: ReportedForecast
}

/** A node's mean CPU usage in the next 30 minutes, 0–100, as its forecast gives it. */
export interface ExpectedLoad {
  readonly cpuPercent: number
  /** Lower bound of the forecast CPU usage. */
  readonly lowPercent: number
  /** Upper bound of the forecast CPU usage. */
  readonly highPercent: number
}

/** A CPU forecast as a node sends it to peers: in whole percent, with an overload flag. */
export interface ReportedForecast extends ExpectedLoad {
  /** True if the node's forecast says that it will reach its CPU threshold. */
  readonly overloaded: boolean
}

export interface LoadThresholds {
  /** Overload begins when CPU or memory reaches its threshold. */
  readonly cpuPercent: number
  readonly memoryPercent: number
  /** An overload ends only when CPU and memory are this many points below their thresholds. */
  readonly leaveMarginPercent: number
  /**
   * How long CPU and memory must stay `leaveMarginPercent` below their thresholds to end an
   * overload.
   */
  readonly dwellMs: number
}

/** Maximum duration of a simulated load (`rdb drill`). */
export const DRILL_MS_MAX = 24 * 3_600_000

export interface ReportedTable {
  readonly name: string
  /** A hash by which the table's copies on different nodes are compared; null while unknown. */
  readonly digest: string | null
}

/** The list of tables in a node's copy of a database, as the node gossips it. */
export interface CopyReport {
  readonly database: string
  readonly tables: readonly ReportedTable[]
  /** False when the copy has more tables than fit into the report. */
  readonly isWhole: boolean
}

/**
 * One measurement of the load of the host and of this process. Measuring may take milliseconds, so
 * routing uses the latest stored measurement.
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
