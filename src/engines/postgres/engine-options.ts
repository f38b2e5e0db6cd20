/** Options and public interface of the engine for PostgreSQL servers. */
import type { Log } from '../../base/log.ts'
import type { Finish } from '../../base/time/shared-question.ts'
import type { Access, FailoverServer, QueryEngine } from '../engine.ts'
import type { CommitQuestion, Commits } from './commits/recent-commits.ts'
import type { StandbysAnswer } from './commits/standbys.ts'
import type { RoleLogin } from './connections/role-login.ts'
import type { SettingCarrier } from './defaults/custom-names.ts'
import type { ServerDefaults } from './defaults/server-defaults.ts'
import type { ServerMember } from './list/server-set.ts'
import type { LinkReceiver, ServerLink } from './links/server-link.ts'
import type { ServerWatch } from './server-watch.ts'
import type { KindSource } from './statements/classifier.ts'
import type { WorkerStatements } from './statements/worker-statements.ts'
import { type PoolView } from './pool/pool-view.ts'
import type { WatchGroups } from './watch/watch-group.ts'

export interface PostgresOptions {
  readonly database: string
  /** `postgres://user@host:port/database`, with `connections` and `passfile` as parameters. */
  readonly url: string
  /** `all`: the server takes writes beside the other servers of the database. */
  readonly writers?: 'all' | undefined
  /** Interval for polling role and lag; default 1 s. */
  readonly pollIntervalMs?: number
  /** Lets the databases of one server share a watch connection. */
  readonly watches?: WatchGroups
  readonly log: Log
}

/** How a client's user name relates to the roles of the server. */
export interface ServerRole {
  /** The role as which the node's connections run. */
  readonly nodeRole: string
  /** Whether the name is a role of the server, and not the node's. */
  readonly isOtherRole: boolean
}

export interface PostgresEngine extends QueryEngine, KindSource, Omit<ServerMember, 'close'> {
  readonly kind: 'postgres'
  onChange(listener: () => void): () => void
  readonly failover: FailoverServer
  readonly watch: Pick<ServerWatch, 'state' | 'wal' | 'poll' | 'cause'>
  readonly defaults: Pick<ServerDefaults, 'carry' | 'primary' | 'unmatched' | 'stamp' | 'read'>
  lagMs(): number | null
  /** The shortest recent round trip to the server; null before its first answer. */
  readonly roundTripMs: number | null
  /** Whether the server answers a query. */
  ping(): Promise<boolean>
  /** Like `currentPosition`, without a promise. Each read at a replica may wait for it. */
  whenPositionKnown(finish: Finish<string>): void
  /** Implements `Copy.reaches`. */
  reaches(position: string): Promise<boolean | null>
  /** Implements `Copy.commitsFor`. */
  commitsFor(question: CommitQuestion): Promise<Commits | null>
  /** The owner of the database sets it, so that it leads to the primary in use. */
  askCommits: (question: CommitQuestion) => Promise<Commits | null>
  /** The owner sets this too. See `SynchronousStandbys.lasting`. */
  lasting: (position: string) => Promise<string>
  /** The owner sets this too, since it knows the replicas. */
  carriedSettings: SettingCarrier
  /** Call it when the primary may have restarted or changed. */
  forgetProofs(): void
  /** Implements `Copy.standbys`. */
  standbys(): Promise<StandbysAnswer | null>
  dataVersion(): Promise<string | null>
  tablesOf(sql: string): readonly string[]
  /** The lines of one statement's plan for any values of its parameters. */
  genericPlan(sql: string, signal: AbortSignal): Promise<string[]>
  /** Implemented by `StatementClassifier.codeVersion`. */
  codeVersion(): Promise<string | null>
  readonly workerStatements: WorkerStatements
  /** Asks the server about a user name; null if it does not answer. */
  roleOf(name: string): Promise<ServerRole | null>
  /** Implemented by `RoleVerifiers.find`. */
  verifierOf(name: string): Promise<string | null>
  /**
   * Borrows a pooled connection for a session that speaks the protocol itself. An `access` of
   * `write` requires the primary. With `roles=server`, and only then, the session must name its
   * role, and gets a connection that is logged in as that role. Otherwise `isReadOnly` selects the
   * role for read-only clients, if the URL names one.
   * @throws MeshError
   */
  borrow(
    receiver: LinkReceiver,
    signal: AbortSignal,
    access: Access,
    role?: RoleLogin,
    isReadOnly?: boolean,
  ): Promise<ServerLink>
  /** Closes the idle connections, and those of sessions as soon as these can do without. */
  vacate(): void
  pools(): readonly PoolView[]
  /** Queries that hold a connection, and those that wait for one. */
  counts(): { readonly running: number; readonly waiting: number }
}
