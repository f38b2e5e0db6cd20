/** The load report that a node gossips. */
export interface LoadSnapshot {
  readonly peerId: string
  /** Unix ms by the reporter's clock; shows how late the snapshot arrives (peer-loads.ts). */
  readonly atWallMs: number
  /** Rises with every change since the reporter's start; orders its reports. */
  readonly sequence: number
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly memoryBytes: number
  readonly processCpuPercent: number
  readonly eventLoopDelayMs: number
  readonly inFlight: number
  readonly overloaded: boolean
  /** Pinned by `rdb drill`, not measured. */
  readonly drill: boolean
  /** Databases that are ready to answer queries. */
  readonly readyDatabases: readonly string[]
  /** Lag behind the primary by database; copies with an unknown lag are missing. */
  readonly lagsMs: Readonly<Record<string, number>>
  /** Expected time of a query by database, if known. */
  readonly serviceTimesMs?: Readonly<Record<string, number>>
}

export interface LoadThresholds {
  /** Overload begins at or above one of both thresholds. */
  readonly cpuPercent: number
  readonly memoryPercent: number
  /** Overload ends once both loads are this many points below their thresholds… */
  readonly leaveMarginPercent: number
  /** …and have been for this long. */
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
