/** Queries that have ended, as the HTTP API and the mesh tables show them. */
import type { Priority } from '../../base/core/priority.ts'
import type { Credential } from '../../query-protocol/core/client-rights.ts'

export type QueryDecision = 'local' | 'forward' | 'local-overloaded' | 'refused' | 'failed'

/** A finished query of a client of this node or of a peer. */
export interface QueryRecord {
  /** Counts from 1 since the node's start. */
  readonly id: number
  readonly startedWallMs: number
  /** Time from the query's arrival to its end. */
  readonly durationMs: number
  /** Time from arrival to the first answer, before any row; null without an answer. */
  readonly firstAnswerMs: number | null
  readonly database: string
  /** The client's first 1,000 characters, with secrets masked; empty when texts are not kept. */
  readonly sql: string
  /** The node made this query for itself, such as a look-up of columns; otherwise absent. */
  readonly isInternal?: true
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
  /**
   * The error is a refusal to start a peer's query, as during a handover. That peer may try again
   * or elsewhere, and only its record says whether the query failed.
   */
  readonly isDeclined?: true
  /**
   * The query was to leave because this node was overloaded, or its copy unfit; otherwise absent.
   */
  readonly isShortage?: true
  /** Error code, or SQLSTATE of a PostgreSQL server; null without an error. */
  readonly code: string | null
  /** 32 hexadecimal digits; null when the query was not traced. */
  readonly traceId: string | null
  /** Name of the client's token or user; absent for a client without one. */
  readonly client?: string
  /** The kind of credential that proved the client's name; absent if none was needed. */
  readonly credential?: Credential
  /** The client's `application_name`; absent if it set none. */
  readonly application?: string
  /** The client waited longer, or got more rows, than the options for slow queries allow. */
  readonly isSlow: boolean
}

/** An entry of the slow-query log. */
export interface SlowQueryView extends QueryRecord {
  /** Output of `EXPLAIN`; null without one. */
  readonly plan: string | null
  /** The reason why there is no plan; null if there is one. */
  readonly planProblem: string | null
}

/** The recent queries that differ only in their values. */
export interface StatementGroupView {
  /** The statement with `?` for its values; empty when texts are not kept. */
  readonly shape: string
  /** Text of the latest query, as the query log has it. */
  readonly lastSql: string
  readonly count: number
  /** Queries that peers forwarded to this node. The others came from its clients. */
  readonly fromPeers: number
  /** Queries of this node's clients that it forwarded to a peer. */
  readonly forwarded: number
  readonly failed: number
  readonly totalMs: number
  readonly longestMs: number
}
