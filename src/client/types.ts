/** The public client. */

import type { ClientMessages } from '../mesh/messages/types.ts'
import type { Priority } from '../base/core/priority.ts'
import type { QueryValue } from '../query-protocol/core/query-value.ts'
import type { QueryTrailer, RouteReport } from '../query-protocol/wire/types.ts'
import type { ResultBatch, ResultColumn, ResultValue } from '../query-protocol/results/types.ts'
import type { QueryWarning } from '../query-protocol/core/warnings.ts'

export interface ConnectOptions {
  /**
   * The data folder of a node on this machine; its local socket is used. Default: `.reedbase` in
   * the current folder if it exists, otherwise that of the node which runs for this user.
   */
  readonly dataDir?: string
  /**
   * The name of a node that runs for this user, or `host:port` or multiaddr of any node for a
   * connection over libp2p. Of several addresses, the client uses the first that answers, moves on
   * when it dies or hangs, and returns later. Reads without a row and writes that have not started
   * are then sent again.
   */
  readonly node?: string | readonly string[]
  /** With `node`: the folder with the keyring of the mesh. Default `dataDir` or `.reedbase`. */
  readonly keyringDir?: string
  /** With `node`: the label of its cluster, as given to --cluster. Default `reedbase`. */
  readonly cluster?: string
  /**
   * Time for the node to answer, before ERR_QUERY_TIMEOUT. By default a silent local node is
   * ERR_NO_NODE after 4 s.
   */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

export interface QueryOptions {
  /** Name of the database. May be left out if the mesh has only one. */
  readonly database?: string
  readonly parameters?: readonly QueryValue[]
  readonly priority?: Priority
  /** Route hints, as an object or as text: `zone=eu-west/r1, max-staleness=5s`. */
  readonly route?: RouteWishes | string
  /** Name of a session. Its reads stay on one node, and see its writes. */
  readonly session?: string
  /**
   * Makes the query see a write that another client made: `position` of the trailer there. Empty to
   * get a position without a session.
   */
  readonly after?: string
  /** Default 30,000, not counting the wait for a paused database. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  /** Lists every candidate in `route.candidates`. */
  readonly explain?: boolean
  /** Fails a read with ERR_TABLE_FILE, before any row, if its result would have warnings. */
  readonly strict?: boolean
}

export interface RouteWishes {
  /** Run on the connected node or nowhere. */
  readonly localOnly?: boolean
  /** Run on a healthy peer if there is one. */
  readonly preferRemote?: boolean
  /** Run only in this `datacenter` or `datacenter/rack`. */
  readonly zone?: string
  /** Run only on nodes with this label, or all of these: `gpu` or `gpu=a100`. */
  readonly label?: string | readonly string[]
  /** Maximum delay of the copy behind the primary. */
  readonly maxStalenessMs?: number
  /**
   * What a read must see: all commits (`strong`), those through the connected node (`node`), or
   * whatever its copy has (`eventual`). Default: as the database is set, or else all commits, and
   * while the primary is down all that a failover would keep.
   */
  readonly consistency?: 'strong' | 'node' | 'eventual'
  /** Strategy to use instead of the database's. */
  readonly strategy?: string
  /** How much further than the nearest copy a cheaper one may be; 0 ignores prices. */
  readonly withinMs?: number
  /** Run on the cheapest copy within that bound, even if the connected node is healthy. */
  readonly cheapest?: boolean
}

/** Iterate it once, as batches or as `rows()`. Leaving the loop early cancels the query. */
export interface QueryResult extends AsyncIterable<ResultBatch> {
  readonly columns: readonly ResultColumn[]
  readonly route: RouteReport | null
  /** Reasons why the rows may be wrong or incomplete, such as a line of a file that is left out. */
  readonly warnings: readonly QueryWarning[]
  /** The rows as objects by column name. 64-bit integers are `bigint`: `toJson` writes them. */
  rows(): AsyncIterable<Readonly<Record<string, ResultValue>>>
  /** The same rows, with the type that the caller states. The type is not checked. */
  rows<Row>(): AsyncIterable<Row>
  /** The result as an Arrow IPC stream, instead of an iteration. */
  arrowStream(): AsyncIterable<Uint8Array>
  /** Null until the result has been read to the end. */
  trailer(): QueryTrailer | null
}

export interface Client {
  /**
   * Resolves when the columns and the route are known.
   * @throws MeshError
   */
  query(sql: string, options?: QueryOptions): Promise<QueryResult>
  /**
   * Runs `work` in a transaction on one copy of the database, and commits when it resolves, or
   * rolls back when it throws. Never retries by itself: after ERR_TRANSACTION_LOST or
   * ERR_TRANSACTION_CONFLICT nothing was committed, and you may run it again. With a list of
   * databases, it commits in all of them or in none, and each statement names its `database`.
   * @throws MeshError also ERR_TRANSACTION_ABORTED, ERR_QUERY_AMBIGUOUS if the commit was not
   * answered; what `work` throws
   */
  transaction<T>(
    database: string | readonly string[],
    work: (transaction: Transaction) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>
  /** Exchanges messages with the programs of all nodes, through the local node. */
  readonly messages: ClientMessages
  close(): Promise<void>
}

/** PostgreSQL's levels. A transaction of DuckDB sees a snapshot at each of them. */
export type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable'

export interface TransactionOptions {
  /** Run on any copy, and refuse writes. Default: false, which runs on the primary. */
  readonly readOnly?: boolean
  /** Default: that of the server, the database or the role. */
  readonly isolation?: IsolationLevel
  /**
   * Timeout for the whole transaction. Default 600,000. The node has its own limits: see
   * docs/OPTIONS.md.
   */
  readonly timeoutMs?: number
  /** Aborting rolls back. */
  readonly signal?: AbortSignal
  readonly priority?: Priority
  readonly route?: RouteWishes | string
  readonly session?: string
  readonly explain?: boolean
  /** Fails each statement whose result would have warnings, with ERR_TABLE_FILE. */
  readonly strict?: boolean
}

export interface TransactionQueryOptions {
  /** One of the transaction's databases. May be left out if it has only one. */
  readonly database?: string
  readonly parameters?: readonly QueryValue[]
  /** Default 30,000. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

export interface Transaction {
  /** The node that runs the transaction, and why. With several databases: that of one part. */
  readonly route: RouteReport | null
  /**
   * Runs a statement. Read a large result to its end, or leave the loop, before the next query.
   * After a failed query the transaction can only be rolled back, wholly or to a savepoint.
   * @throws MeshError ERR_TRANSACTION_BUSY, ERR_TRANSACTION_ABORTED, ERR_TRANSACTION_LOST, and the
   * errors of any query
   */
  query(sql: string, options?: TransactionQueryOptions): Promise<QueryResult>
}
