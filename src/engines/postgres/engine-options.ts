/** Options and public interface of the engine for PostgreSQL servers. */
import type { Log } from '../../base/log.ts'
import type { LinkReceiver, ServerLink } from './links/server-link.ts'
import type { Access, FailoverServer, QueryEngine } from '../engine.ts'

export interface PostgresOptions {
  readonly database: string
  /** `postgres://user@host:port/database`, with `connections` and `passfile` as parameters. */
  readonly url: string
  /** Interval for polling role and lag; default 1 s. */
  readonly pollIntervalMs?: number
  readonly log: Log
}

export interface PostgresEngine extends QueryEngine {
  readonly kind: 'postgres'
  onChange(listener: () => void): () => void
  readonly failover: FailoverServer
  lagMs(): number | null
  dataVersion(): Promise<string | null>
  tablesOf(sql: string): readonly string[]
  /**
   * Borrows a pooled connection for a session that speaks the protocol itself. An `access` of
   * `write` requires the primary.
   * @throws MeshError
   */
  borrow(receiver: LinkReceiver, signal: AbortSignal, access: Access): Promise<ServerLink>
  /** Queries that hold a connection, and those that wait for one. */
  counts(): { readonly running: number; readonly waiting: number }
}
