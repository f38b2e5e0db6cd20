/**
 * Queries, alerts, databases and live figures of a node, as the HTTP API, the SQL tables and the
 * control protocol show them.
 */
import type { Priority } from '../queries/routing/core/types.ts'

/**
 * The database with the tables of the mesh itself. Every node has its own and does not announce it.
 */
export const MESH_DATABASE = 'reedbase'

export type QueryDecision = 'local' | 'forward' | 'local-overloaded' | 'refused' | 'failed'

/** A finished query of a client of this node or of a peer. */
export interface QueryRecord {
  /** Counts from 1 since the node's start. */
  readonly id: number
  readonly startedWallMs: number
  /** From arrival to end. */
  readonly durationMs: number
  /** From arrival to the first answer, before any row; null without an answer. */
  readonly firstAnswerMs: number | null
  readonly database: string
  /** The first 1,000 characters; empty when texts are not kept. */
  readonly sql: string
  /** `unknown`: the statement was not classified here. */
  readonly access: 'read' | 'write' | 'unknown'
  readonly priority: Priority
  /** Name of the peer that forwarded the query; null for a client of this node. */
  readonly sentBy: string | null
  /** `refused`: by the router; `failed`: before a decision. */
  readonly decision: QueryDecision
  /** The node that ran the query, or was running it when the caller left; null without one. */
  readonly executedBy: { readonly peerId: string; readonly name: string } | null
  /** Round trip to that node at the time; null when local or unmeasured. */
  readonly latencyMs: number | null
  /** One sentence for people; empty when the query failed before a decision. */
  readonly reason: string
  readonly strategy: string
  readonly failedAttempts: ReadonlyArray<{
    readonly peerId: string
    readonly name: string
    readonly code: string
    readonly message: string
  }>
  /** Duration of the decision; null without one. */
  readonly decisionUs: number | null
  readonly rows: number
  /** Time in the engine; null when the query did not finish there. */
  readonly engineMs: number | null
  /** `cancelled`: the caller left before the end. */
  readonly outcome: 'ok' | 'error' | 'cancelled'
  /** Error code, or SQLSTATE of a PostgreSQL server; null without an error. */
  readonly code: string | null
  /** 32 hexadecimal digits; null when the query was not traced. */
  readonly traceId: string | null
  /** Name of the client's token or user; absent for a client without one. */
  readonly client?: string
  /** What the program calls itself (`application_name`); absent if it does not. */
  readonly application?: string
  /** The client waited longer, or got more rows, than the options for slow queries allow. */
  readonly isSlow: boolean
}

/** An entry of the slow-query log. */
export interface SlowQueryView extends QueryRecord {
  /** Output of `EXPLAIN`; null without one. */
  readonly plan: string | null
  /** Why there is no plan; null with one. */
  readonly planProblem: string | null
}

export type AlertSeverity = 'warning' | 'critical'

export interface AlertView {
  /** Name of the rule in the configuration. */
  readonly rule: string
  readonly severity: AlertSeverity
  /** The peer or database that the alert is about; empty when the rule watches only one thing. */
  readonly subject: string
  /** Name of the member to look at first; null when the alert is about the mesh as a whole. */
  readonly node: string | null
  /** True when only a fire drill (`rdb drill`) causes the alert, which then pages nobody. */
  readonly isDrill: boolean
  readonly state: 'pending' | 'firing' | 'resolved'
  /** The measured value in the rule's unit; null when the rule checks a state. */
  readonly value: number | null
  readonly threshold: number | null
  readonly unit: string
  /** One sentence for people, with what to do. */
  readonly summary: string
  /** Time since when the condition holds. */
  readonly sinceWallMs: number
  readonly firedAtWallMs: number | null
  readonly resolvedAtWallMs: number | null
}

/** A database of the mesh, as this node knows it. */
export interface DatabaseView {
  readonly name: string
  /** Path on this node; null when it does not serve the database. */
  readonly path: string | null
  readonly copies: readonly DatabaseCopyView[]
  /** Tables that are not the same on all nodes, at most 20; absent from nodes of version 0.2. */
  readonly differences?: readonly TableDifferenceView[]
}

/** A table that is not the same in all copies of its database. */
export interface TableDifferenceView {
  readonly database: string
  readonly table: string
  /** Nodes by what they have of the table. */
  readonly contents: ReadonlyArray<{
    /** First characters of the digest; null while it is unknown, and without the table. */
    readonly digest: string | null
    readonly isMissing: boolean
    readonly nodes: readonly string[]
  }>
  /** Two of the copies have differed since then, or longer. */
  readonly sinceWallMs: number
  /** One sentence for people. */
  readonly summary: string
}

export interface DatabaseCopyView {
  readonly peerId: string
  readonly node: string
  readonly isLocal: boolean
  readonly role: string
  readonly engine: string
  readonly ready: boolean
}

/** The state of the mesh for live views, sent each second. */
export interface LiveStateView {
  readonly atWallMs: number
  /** PeerId of the reporting node. */
  readonly from: string
  /** This node first. */
  readonly members: readonly LiveMemberView[]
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
    readonly role: string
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
}
