/** Live state and recent figures of a node, as the HTTP API sends them to the dashboard. */
import type { AvoidedCopy } from '../databases/copies/core/trouble.ts'
import type { AlertView } from './alerts/views.ts'

/** The state of the mesh for live views, sent each second. */
export interface LiveStateView {
  readonly atWallMs: number
  /** PeerId of the reporting node. */
  readonly from: string
  /** This node first. */
  readonly members: readonly LiveMemberView[]
  /** Listed PostgreSQL servers that no member stands for; absent without any. */
  readonly servers?: ReadonlyArray<
    Pick<LiveMemberView, 'name' | 'state' | 'status' | 'latencyMs' | 'inFlight' | 'databases'>
  >
  /** The copies that this node's reads have left for more than a moment; absent without any. */
  readonly avoidedCopies?: readonly AvoidedCopy[]
  /**
   * Known round trips between members, each pair once: those of this node, and of each member to
   * its nearest ones.
   */
  readonly distances: readonly LiveDistanceView[]
  readonly rates: LiveRatesView
  readonly alerts: readonly AlertView[]
  /** Null without a partition. */
  readonly partition: {
    readonly reachable: number
    readonly away: number
    readonly sinceWallMs: number
  } | null
  readonly hasQuorum: boolean
  /** Present while a rolling restart is running. */
  readonly restart?: {
    /** Name of the node that is restarting; null between two. */
    readonly node: string | null
    readonly restarted: number
    readonly nodes: number
    readonly startedWallMs: number
  }
  /** `host:port` of this node for PostgreSQL clients; absent without them. */
  readonly postgres?: string
}

export interface LiveMemberView {
  readonly peerId: string
  readonly name: string
  readonly isLocal: boolean
  readonly state: 'joining' | 'alive' | 'suspect' | 'failed' | 'left'
  readonly stateSinceWallMs: number
  readonly status: 'healthy' | 'degraded' | 'unhealthy'
  /** Round trip from the reporting node; null for itself and while unmeasured. */
  readonly latencyMs: number | null
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number | null
  readonly overloaded: boolean
  /** The load is that of a fire drill (`rdb drill`). */
  readonly isDrill: boolean
  /** `datacenter/rack`. */
  readonly place: string
  /** Role in the coordination group; absent for members that do not vote. */
  readonly vote?: 'leader' | 'voter'
  /** Why a voter that is up cannot vote, such as a full disk; otherwise absent. */
  readonly voteProblem?: string
  readonly databases: ReadonlyArray<{
    readonly name: string
    /** `primary`, `replica`, or `former primary` for one that has not learnt of a takeover. */
    readonly role: string
    /** True for a folder or a DuckDB file that follows no primary; otherwise absent. */
    readonly isReadOnly?: true
    /** Nodes whose copies differ from this one; absent when there are none. */
    readonly differsFrom?: readonly string[]
  }>
}

export interface LiveDistanceView {
  readonly from: string
  readonly to: string
  readonly rttMs: number
  /** False when estimated from network coordinates. */
  readonly isMeasured: boolean
}

/** Recent figures of a node, so that charts have a past when they are opened. */
export interface LiveHistoryView {
  /** Shortest time between two points. */
  readonly stepMs: number
  /** Points of the last 15 minutes, the oldest first. */
  readonly points: readonly LivePointView[]
}

export interface LivePointView {
  readonly atWallMs: number
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly rates: LiveRatesView
}

/** Rates of queries from clients of this node, over the last 10 s. */
export interface LiveRatesView {
  readonly queriesPerSecond: number
  readonly forwardedPerSecond: number
  readonly failedPerSecond: number
  /** The share of the reads of the last 15 to 30 s at replicas; absent where there are none. */
  readonly replicaPercent?: number | null
  /** The main reason of the other reads. */
  readonly stay?: { readonly reason: string; readonly nextStep: string }
}
