/**
 * The interface of a database engine. Results are encoded by the engine, so that nodes pass the
 * bytes on unchanged.
 */

import type { ClusterMembership } from '../base/core/clusters.ts'
import type { ServerReport } from '../mesh/membership/core/types.ts'
import type { QueryValue } from '../query-protocol/core/query-value.ts'
import { MeshError } from '../base/errors.ts'
import type { TableDigest, TableReport } from './file-tables.ts'
import type { EngineResult } from '../query-protocol/results/encoded-result.ts'
import type { ClientRights } from '../query-protocol/core/client-rights.ts'

export type DatabaseRole = 'primary' | 'replica'
/**
 * `duckdb`, `postgres`, or an engine's own name: up to 32 lower-case letters, digits and hyphens.
 */
export type EngineKind = string
export type Access = 'read' | 'write'

export interface EngineRequest {
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  /** Aborting it interrupts the engine and ends the batches. */
  readonly signal: AbortSignal
  /**
   * Time until the deadline, for servers that can stop a statement themselves. The signal applies
   * as well.
   */
  readonly timeoutMs?: number
  /** Longest wait for other writers. Absent: the engine's own limits. */
  readonly lockTimeoutMs?: number | undefined
  /** Mask of the formats that the reader can decode. Absent: those before `postgres`. */
  readonly formats?: number | undefined
  /** Time zone for points in time. Absent: the engine's own. Servers have that of their session. */
  readonly timeZone?: string | undefined
  /** The statement was placed as a write, which it may be although its text only reads. */
  readonly isWrite?: boolean
  /** `7 / 2` is 3, and `7 / 0` is an error. Engines that divide so anyway ignore it. */
  readonly dividesIntegers?: boolean | undefined
  /** The client may only read. A PostgreSQL engine then runs only harmless statements. */
  readonly isReadOnly?: boolean | undefined
  /** The caller wants `EngineResult.position` of a write. Engines without positions ignore it. */
  readonly wantsPosition?: boolean
  /** The caller's rights, for a private engine, whose rows may depend on them. Absent: all. */
  readonly reader?: ClientRights | undefined
  /** The same object for all queries of one client's connection. Absent: a client of its own. */
  readonly client?: object | undefined
  /** Whether a replica may answer a read of something that is not replicated. Absent: it may. */
  readonly acceptsReplica?:
    ((what: 'sequence' | 'foreign-table' | 'setting') => boolean) | undefined
  /** The node itself wrote the statement, which may use the tables of the mesh. */
  readonly isOwn?: boolean
}

/** The error for a write to an engine that is always read-only. */
export function readOnlyError({
  database,
  kind,
}: Pick<QueryEngine, 'database' | 'kind'>): MeshError {
  return new MeshError(
    'ERR_READ_ONLY',
    `${database} cannot be written: its ${kind} engine only reads`,
    { details: { database, started: 'no' } },
  )
}

/** The mesh's choice of the primary, for the engine of a server that fails over by itself. */
export interface PrimaryState {
  /** True for a cloned DuckDB file that was served as a primary beside its original. */
  readonly isClone?: boolean
  /** Present if several servers take the writes of the database. */
  readonly hasEquals?: true
  /**
   * Why the local server gets no write although it calls itself a primary; null when it may get
   * some.
   */
  readonly refusal: string | null
  /** The system and timeline of the primary in use; null while none is known. */
  readonly inUse: { readonly system: string; readonly timeline: number } | null
  /** PeerIds of the node of the primary in use, and then of those with a twin of its timeline. */
  readonly writers?: readonly string[]
  /** False while the database has no primary that works. */
  readonly isUp: boolean
}

/** A position of the primary as `SYSTEM/TIMELINE/LSN`, and the time since its request. */
export interface AskedPosition {
  readonly position: string
  readonly ageMs: number
}

export type UnlessSilent = <T>(ask: () => Promise<T | null>) => Promise<T | null>

/** The capabilities of engines whose copies are servers that fail over by themselves. */
export interface FailoverServer {
  /** The server's own report; null while it does not answer or refuses the question. */
  report(): ServerReport | null
  /** True for a replica that has lost its primary, and for a primary that was replaced. */
  isOrphaned(): boolean
  /** True for a follower that keeps its data files because the source's folder is empty. */
  isSourceEmptied?(): boolean
  /** True for a replica whose settings let it cancel long reads. */
  mayCancelReads?(): boolean
  /** A replica misses nothing that was written longer ago than this; null while unknown. */
  stalenessMs(): number | null
  /** Position of the local primary in its log: `SYSTEM/TIMELINE/LSN`; null while unknown. */
  position(): Promise<string | null>
  /** `unlessSilent` ends the wait for a replica's answer with null if that has stalled. */
  followSilence?(unlessSilent: UnlessSilent): void
  /** `hasWriter` tells whether any server takes the writes of the database. */
  followWriter?(hasWriter: () => boolean): void
  /** `isSilent` tells whether the link may be cut, if the primary does not report its position. */
  followPrimarySilence?(isSilent: () => boolean): void
  handlePrimary(state: PrimaryState): void
  /** `ask` finds a recent position of the primary in use, or the present one at a given node. */
  followPosition(ask: (peerId?: string) => Promise<AskedPosition | null>): void
}

/** A statement that waits for a position. */
export type WaitingRead = NonNullable<Parameters<NonNullable<QueryEngine['awaitPosition']>>[2]>

export interface QueryEngine {
  /** Absent where `role` is set by the user, or never changes. */
  readonly failover?: FailoverServer | undefined
  readonly database: string
  readonly kind: EngineKind
  /** May change when the engine is a server that fails over; see `onChange`. */
  readonly role: DatabaseRole
  /** True when the data can never be written, as with a folder of files. */
  readonly isReadOnly?: boolean
  /**
   * True for a database that every node has for itself, like the tables of the mesh. It is not
   * announced, and its queries always run locally.
   */
  readonly isPrivate?: boolean
  /** The cluster of a server that is one of several which all take writes. See `onChange`. */
  readonly cluster?: ClusterMembership | null
  /** Whether a Citus worker would answer otherwise than the coordinator; null while unknown. */
  needsCoordinator?(sql: string): Promise<boolean | null>
  /** True when PostgreSQL clients must log in to the engine's server as their own roles. */
  readonly hasServerRoles?: boolean
  /**
   * Whether a warning about this table fails a read, also one that this node forwards. Absent: only
   * queries that ask for `strict` fail.
   */
  readonly isStrict?: ((table: string | null) => boolean) | undefined
  isReady(): boolean
  /** Whether the engine is not ready because its server refuses the login. */
  readonly refusesLogin?: boolean
  /**
   * Why `isReady()` is false, such as a wrong password of a database server.
   * Null while it is ready, or when the reason is unknown.
   */
  refusal?(): MeshError | null
  /**
   * Why a ready engine cannot begin or answer any read at the moment; null if it can. Reads then go
   * to other copies if there are any, and otherwise wait. Called for each read: keep it cheap.
   */
  stall?(): 'frozen' | 'no-connection' | null
  /** Why a copy that is ready does not catch up with its primary; null if it does. */
  problem?(): MeshError | null
  /**
   * Calls back when `role`, `isReady()` or the state of `failover` has changed. Returns a function
   * that unsubscribes. Absent when they never change before `close`.
   */
  onChange?(listener: () => void): () => void
  /**
   * How far this copy is behind its primary, in milliseconds; 0 at the primary, null when unknown.
   * Absent when copies do not follow each other.
   */
  lagMs?(): number | null
  /**
   * Identifies the data that a later read will see: equal texts mean equal data, whoever changed
   * it. Null when that is unknown; results are then neither cached nor shared. Called before each
   * read that may use a cached result, so it must be much cheaper than a read. Absent: cached
   * results expire by age and by writes through this node.
   */
  dataVersion?(): Promise<string | null>
  /**
   * Whether a read uses a view, a function or a foreign table that can answer differently for the
   * same data. Asked before a result is first reused. Absent: only the statement's text decides.
   */
  mayVary?(sql: string, signal: AbortSignal): Promise<boolean>
  /**
   * Waits, briefly, until a read here sees the write at a position that any copy of the database
   * has reported. Returns the position for later calls, which names the newest timeline. Absent if
   * the engine has no positions: sessions then read where they wrote, for a time. If `read` is
   * given, only that statement follows, so writes that cannot change its answer need no wait.
   * @throws MeshError ERR_TOO_STALE with `details.reason` `position` if another copy may have the
   * write, ERR_WRITE_LOST if none will ever have it
   */
  readonly awaitPosition?:
    | ((
        position: string,
        signal: AbortSignal,
        read?: Pick<EngineRequest, 'sql' | 'parameters'> & { readonly timeoutMs?: number },
      ) => Promise<string>)
    | undefined
  /**
   * The position that covers everything that a read here would see now; null if it is unknown.
   * With it and `awaitPosition`, reads that move between copies never go back in time.
   */
  readonly currentPosition?: (() => Promise<string | null>) | undefined
  /**
   * How far a replica has received the log, and so would get if it were promoted. Null if that is
   * unknown, and at a primary. Never rejects. Absent: `currentPosition` counts.
   */
  readonly receivedPosition?: (() => Promise<string | null>) | undefined
  /** Whether a takeover may have given the writes to another copy, without this one knowing. */
  readonly mayBeReplaced?: boolean
  /**
   * Whether this copy is still the primary, and no takeover can lose what a read here has seen so
   * far. Absent where the mesh never takes the writes from a primary.
   */
  readonly confirmRead?: ((signal: AbortSignal) => Promise<boolean>) | undefined
  /**
   * Classifies a statement with the engine's own parser. When in doubt, it is a write.
   * @param mayGiveUp asked while the parser is frozen; true ends the wait with ERR_NOT_SERVING
   * @throws MeshError ERR_SQL when the text does not parse or has more than one statement
   */
  classify(sql: string, signal?: AbortSignal, mayGiveUp?: () => boolean): Promise<Access>
  /**
   * Tables that a statement reads, from its last classification; empty when that is forgotten. For
   * statistics, not for access control.
   */
  tablesOf?(sql: string): readonly string[]
  /** Tables and what is known of their files. Absent when the engine does not report them. */
  tables?(): Promise<readonly TableReport[]>
  /**
   * The tables with the digests that are known already. Null when no table is known, or when the
   * engine would have to start for it. Called every few seconds.
   */
  tableDigests?(): Promise<readonly TableDigest[] | null>
  /**
   * Runs a statement. A write whose signal aborts rejects only if nothing is kept; otherwise it
   * resolves, or rejects with ERR_QUERY_AMBIGUOUS.
   * @throws MeshError ERR_SQL, ERR_READ_ONLY, ERR_NOT_PRIMARY, ERR_QUERY_CANCELLED,
   * ERR_TRANSACTION_CONFLICT, ERR_QUERY_AMBIGUOUS
   */
  execute(request: EngineRequest): Promise<EngineResult>
  /** Transactions that the engine can hold at once. Absent: as many as the node allows. */
  readonly transactionsMax?: number
  /**
   * Starts a transaction on a connection of its own. Absent when the engine has none.
   * @throws MeshError ERR_READ_ONLY, ERR_NOT_PRIMARY, ERR_NOT_SERVING, ERR_OVERLOADED,
   * ERR_QUERY_CANCELLED
   */
  begin?(options: BeginOptions): Promise<EngineTransaction>
  /**
   * Why this primary cannot take part in a transaction across databases, with the remedy; null if
   * it can. `replicas` names the nodes with other copies. Only the built-in engines have it.
   */
  partRefusal?(replicas: readonly string[]): Promise<MeshError | null>
  /** Present if the parts of transactions across databases are prepared in this engine. */
  readonly prepared?: PreparedTransactions
  close(): Promise<void>
}

export interface PreparedTransaction {
  readonly name: string
  readonly sinceWallMs: number
  readonly ageMs: number
  /** The tables on which it holds locks, if they were asked for. */
  readonly locks: readonly string[]
}

/** Works while open transactions hold all other connections. Each method throws MeshError. */
export interface PreparedTransactions {
  /** `store` is the same for all copies of the database, whatever the mesh calls it. */
  identify(): Promise<{ readonly store: string; readonly isEnabled: boolean }>
  /** Lists those of this database, whoever has prepared them. Only a primary answers. */
  list(options?: { readonly withLocks?: boolean }): Promise<PreparedTransaction[]>
  /** Returns false if no transaction has the name. */
  finish(name: string, outcome: 'commit' | 'abort'): Promise<boolean>
}

export interface BeginOptions {
  /** The transaction is a part of one across databases, so its waits for locks need a limit. */
  readonly isPart?: boolean
  /** The client may only read, as in `EngineRequest`. */
  readonly isReadOnly?: boolean | undefined
  /** A read transaction refuses statements that write. */
  readonly access: Access
  /** Aborting it rolls the transaction back, unless a commit is in progress. */
  readonly signal: AbortSignal
  /**
   * Time without a statement, and in total, after which a server may end the transaction itself.
   */
  readonly idleTimeoutMs?: number
  readonly timeoutMs?: number
  /** Time after which the caller stops waiting for the begin. */
  readonly beginTimeoutMs?: number
  /** The caller wants `EngineTransaction.position`. */
  readonly wantsPosition?: boolean
  /**
   * Called when the transaction is lost, for example with the connection to its server, also
   * between statements.
   */
  readonly onLost?: (error: MeshError) => void
}

/**
 * Statements that take effect together or not at all, one at a time. The next may start after the
 * last result is read to its end or abandoned, or its signal aborted. After any other failure of a
 * statement, only a rollback is possible.
 */
export interface EngineTransaction {
  /**
   * @throws MeshError ERR_TRANSACTION_BUSY, ERR_TRANSACTION_ABORTED, ERR_TRANSACTION_LOST, and as
   * `QueryEngine.execute`
   */
  execute(request: EngineRequest): Promise<EngineResult>
  /**
   * Commits and ends the transaction, also when it rejects. Only ERR_QUERY_AMBIGUOUS leaves open
   * whether the changes were kept.
   * @throws MeshError ERR_TRANSACTION_BUSY, after which the transaction goes on;
   * ERR_TRANSACTION_ABORTED, ERR_TRANSACTION_CONFLICT, ERR_TRANSACTION_LOST, ERR_SQL,
   * ERR_QUERY_AMBIGUOUS
   */
  commit(): Promise<void>
  /**
   * Makes the changes durable under a name, without committing them. `commit` may follow.
   * `rollback` then leaves them prepared: only `PreparedTransactions.finish` discards them.
   * @throws MeshError as `commit`; the transaction may be prepared all the same
   */
  prepare?(name: string): Promise<void>
  /** Position of the commit, as `EngineResult.position`. */
  position?(): string | null
  /**
   * Rolls back, and ends a running statement. Resolves when the connection is free. Never rejects,
   * and does nothing after the end.
   */
  rollback(): Promise<void>
}

/** The text of a statement, with the values of its parameters. */
export type Statement = Pick<EngineRequest, 'sql' | 'parameters'>
