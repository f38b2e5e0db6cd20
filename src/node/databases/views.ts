/** The databases of a running node, as the control protocol shows and changes them. */
import type { FetchProgress } from '../../databases/replication/progress-text.ts'
import type { NodesView } from '../../databases/views.ts'
import type { KeptState } from '../../databases/replication/core/coverage.ts'

/** A change of routing. Missing keys stay; null restores the node's own value. */
export interface RoutingChange {
  readonly cpuThresholdPercent?: number | null
  readonly memoryThresholdPercent?: number | null
  readonly strategy?: string | null
  /** Applies to all databases of the node. */
  readonly pingIntervalMs?: number
}

export interface RoutingConfigView {
  readonly database: string
  /** Name of the answering node. */
  readonly node: string
  readonly isServedHere: boolean
  /** Names of all nodes that serve the database. */
  readonly servers: readonly string[]
  readonly cpuThresholdPercent: number
  readonly memoryThresholdPercent: number
  readonly overloadLeaveMarginPercent: number
  readonly overloadDwellMs: number
  readonly latencyThresholdMs: number
  readonly strategy: string
  readonly pingIntervalMs: number
  /** Settings that the database overrides; the others are the node's. */
  readonly own: ReadonlyArray<
    'cpuThreshold' | 'memoryThreshold' | 'overloadLeaveMargin' | 'overloadDwell' | 'strategy'
  >
  /** Settings that come from the whole mesh's `databases.NAME`. */
  readonly shared: RoutingConfigView['own']
  /** The configuration file; null when a program gave the options. */
  readonly file: string | null
  /** Whether this call changed the file; null when it changed nothing. */
  readonly isSaved: boolean | null
  /** Sentences for people, such as what changes at the next start. */
  readonly notes: readonly string[]
}

export interface MeasurementView {
  readonly node: string
  readonly pid: number
  readonly uptimeMs: number
  /** The database asked about; null for the node as a whole. */
  readonly database: string | null
  readonly databases: readonly string[]
  readonly pingIntervalMs: number
  readonly thresholds: NodesView['thresholds']
  /** Number of other members whose latency is measured. */
  readonly peers: number
  /** Time of the last measurement of this host's load or of a peer. */
  readonly lastCheckWallMs: number | null
  /** The log file; null when it is not in the data folder. */
  readonly log: string | null
}

/** A database in the configuration file, without its name. */
export type DatabaseEntry = Readonly<Record<string, string | number | boolean>> & {
  /** Absent for a followed database. */
  readonly path?: string
}

export type FollowProgress =
  ({ readonly kind: 'fetching' } & FetchProgress) | { readonly kind: 'served' }

export type RegistryProgress =
  /** Queries and transactions still running, and the time left for them. */
  | { readonly kind: 'draining'; readonly running: number; readonly leftMs: number }
  | { readonly kind: 'done'; readonly view: RegistryView }

export interface RegistryView {
  readonly name: string
  readonly node: string
  /** The registered database; null after unregistering, or if only the file was changed. */
  readonly database: {
    readonly path: string
    readonly role: string
    /** True for a folder or a DuckDB file that follows no primary; otherwise absent. */
    readonly isReadOnly?: true
    readonly engine: string
    readonly ready: boolean
    /** The servers of a URL with `servers=all`; otherwise absent. */
    readonly servers?: ReadonlyArray<{
      readonly address: string
      readonly role: string
      readonly ready: boolean
    }>
  } | null
  /** Names of the other nodes that serve it. */
  readonly otherNodes: readonly string[]
  /** Queries and transactions that were ended with an error after their time was up. */
  readonly ended: number
  /** The folder of fetched files, if it was deleted. */
  readonly deleted?: string
  /** The configuration file; null when a program gave the options. */
  readonly file: string | null
  readonly isSaved: boolean
  readonly notes: readonly string[]
}

export type CopyProgress<View> =
  | { readonly kind: 'copying'; readonly doneBytes: number; readonly totalBytes: number }
  | { readonly kind: 'done'; readonly view: View }

export interface ExportView {
  readonly database: string
  readonly path: string
  /** The node whose copy was read. */
  readonly from: string
  readonly epoch: number
  readonly sequence: number
  readonly bytes: number
  /** False if writes from before the export may be missing, as when the source is down. */
  readonly isCurrent: boolean
  /** Files that the source could not read or send. Their tables fail in the export, too. */
  readonly standIns?: readonly string[]
}

export type KeptStateView = KeptState

export interface RecoveryView extends RegistryView {
  readonly state: KeptStateView
}
