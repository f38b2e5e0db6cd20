/** The shapes of a query that travel between nodes, and between a client and its node. */
import type { MeshError } from '../../base/errors.ts'
import type { LoadDigest } from '../../mesh/membership/core/types.ts'
import type { CandidateExplanation, RoutePrice } from '../core/route-explanation.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { Priority } from '../../base/core/priority.ts'
import type { QueryValue } from '../core/query-value.ts'

/** The query log keeps this much of a statement. */
export const LOGGED_SQL_CHARS_MAX = 1_000

/** Marks a request as part of a transaction. */
export interface TransactionStep {
  /** 32 hexadecimal digits, chosen by the client. */
  readonly id: string
  /**
   * A `begin` is answered at once, but its result ends only with the transaction. Giving up the
   * result rolls the transaction back. The access of the begin is that of the transaction.
   */
  readonly step: 'begin' | 'statement' | 'commit' | 'rollback' | 'prepare'
  /**
   * `across`: a client's transaction in several databases. `part`: its part in one of them, which
   * only nodes may begin and prepare. Only a begin carries the scope to the other side.
   */
  readonly scope?: 'across' | 'part'
}

export interface QueryRequest {
  readonly database: string
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  readonly access: 'read' | 'write' | 'unknown'
  readonly priority: Priority
  /** Time left until the deadline. */
  readonly timeoutMs: number
  /** PeerIds of the nodes that have had this query, entry node first. Empty from a client. */
  readonly visited: readonly string[]
  /** Fill `RouteReport.candidates`. */
  readonly explain: boolean
  /** The sender has no better target: run the query even above the thresholds. */
  readonly lastResort: boolean
  /** On a two-hop route the PeerId of the node that runs the query; otherwise empty. */
  readonly finalPeerId: string
  /** Route hints from the client's options. They override those in comments of the SQL. */
  readonly hints: Partial<RouteHints>
  /** Bit mask of the batch codecs that the requester supports. Absent or 0: none. */
  readonly compressions?: number | undefined
  /** Bit mask of the result formats that the requester can decode. Absent: all but `postgres`. */
  readonly formats?: number | undefined
  readonly transaction?: TransactionStep | undefined
  /** W3C Trace Context of the caller's span. Absent if nothing is traced. */
  readonly traceparent?: string | undefined
  /**
   * Position of a write that the result must include, from the trailer of an earlier query. Empty
   * before the first write. Absent: the caller does not want positions.
   */
  readonly after?: string | undefined
  /**
   * Time zone in which the statement computes with points in time, such as `Europe/Berlin`. Absent:
   * UTC. PostgreSQL servers ignore it.
   */
  readonly timeZone?: string | undefined
  /** Makes `7 / 2` equal 3, as in PostgreSQL. Absent: the engine's default. */
  readonly dividesIntegers?: boolean | undefined
  /** The client, or a node on the way, may only read. */
  readonly isReadOnly?: boolean | undefined
  /** The timeout is a default, which a pause of the database does not use up (../paused.ts). */
  readonly outwaitsPause?: boolean | undefined
  /** Only the primary may answer this forwarded read. */
  readonly expectsPrimary?: boolean | undefined
  /** The session's `lock_timeout`. */
  readonly lockTimeoutMs?: number | undefined
  /** The node has translated it for a PostgreSQL client. This does not leave the node. */
  readonly isTranslated?: true
  /** The node asks this for itself, so it is no read of a client. Peers get it as `isStep`. */
  readonly isOfNode?: true
  /** The client has run this as its own PostgreSQL role. Only the log of slow queries sets it. */
  readonly isOfRole?: boolean
  /** The statement of the PostgreSQL client that caused this query. It is logged, and never run. */
  readonly clientSql?: string | undefined
  /** The query only prepares or completes `clientSql`, so the log marks it as internal. */
  readonly isStep?: boolean | undefined
  /** Called when the server finds that the statement writes, although it looks like a read. */
  readonly onWrite?: () => void
  /** Called with each refusal after which a write waits for a primary. Not sent to other nodes. */
  readonly onBlocked?: (refusal: MeshError) => void
  /**
   * Number of rows after which the client stops reading on purpose, so that the query log does not
   * call the query cancelled. Not sent to other nodes.
   */
  readonly rowsWanted?: number | undefined
}

export interface FailedAttempt {
  readonly peerId: string
  readonly name: string
  readonly code: string
  readonly message: string
}

/** The entry node's report of where the query ran and why. */
export interface RouteReport {
  readonly decision: 'local' | 'forward' | 'local-overloaded'
  readonly executedBy: { readonly peerId: string; readonly name: string }
  /** Round-trip time to that node at the decision. Null if local or unmeasured. */
  readonly latencyMs: number | null
  /** One sentence for people. */
  readonly reason: string
  readonly strategy: string
  readonly failedAttempts: readonly FailedAttempt[]
  readonly candidates: readonly CandidateExplanation[]
  readonly decisionUs: number
  /** Present if prices took part in choosing the node that ran the query. */
  readonly price?: RoutePrice
  /**
   * The stream on which a forwarded query left the entry node: a direct TLS connection, or the
   * shared libp2p connection. Present only with `explain`.
   */
  readonly transport?: 'tls' | 'libp2p'
}

export interface QueryTrailer {
  readonly rows: number
  /** Time from the start of the engine to its last batch. */
  readonly engineMs: number
  /** Load of the node that ran the query, at its end. */
  readonly load: LoadDigest | null
  /**
   * Position of the last write, for `after` of later queries. Absent if the caller did not want it,
   * if the engine has none, and if `after` is still valid.
   */
  readonly position?: string
}
