import type { Access, QueryEngine } from '../../engines/engine.ts'
import type { CommitQuestion, Commits } from '../../engines/postgres/commits/recent-commits.ts'
import type { StandbysAnswer } from '../../engines/postgres/commits/standbys.ts'
import type { RoleLogin } from '../../engines/postgres/connections/role-login.ts'
import type { DefaultsSource } from '../../engines/postgres/defaults/server-defaults.ts'
import type { LinkReceiver, ServerLink } from '../../engines/postgres/links/server-link.ts'

/** A session's request for a connection. `PostgresEngine.borrow` explains the fields. */
export interface Borrowing {
  readonly database: string
  readonly receiver: LinkReceiver
  readonly signal: AbortSignal
  readonly access: Access
  readonly role: RoleLogin | undefined
  readonly isReadOnly: boolean | undefined
}

/** The verdict on the write at a position. */
export type Fate = 'there' | 'lost' | 'unknown'

export const NO_SETTINGS: readonly string[] = []

/** One copy of a database: the local one, a listed server, or the one at a peer. */
export interface Copy {
  /** Null at a peer. Otherwise this node runs statements there itself. */
  readonly engine: QueryEngine | null
  /** Null if a peer has given up its copy. */
  readonly engineKind: string | null
  readonly isPrimary: boolean
  readonly ready: boolean
  /** Lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /** It misses nothing that was written longer ago than this. Null if unknown, as at a peer. */
  readonly stalenessMs: number | null
  /** The shortest recent round trip; null if unmeasured. */
  readonly roundTripMs: number | null
  /** False if it would ignore the position that a read carries. */
  readonly hasPositions: boolean
  /** True for a PostgreSQL replica that is known to cancel long reads. */
  readonly mayCancelReads: boolean
  /** The server-wide defaults of its PostgreSQL server; null for another engine. */
  readonly defaults: DefaultsSource | null
  /** Settings that can change an answer, in which a PostgreSQL replica differs from its primary. */
  readonly otherSettings: readonly string[]
  /**
   * Whether it has a position, or gets it within a moment. Null if it lacks an asynchronous commit
   * that the primary has not sent yet.
   */
  reaches(position: string): Promise<boolean | null>
  /** Asks a primary about a position. Only proof counts as a loss. Never rejects. */
  fateOf(position: string): Promise<Fate>
  /** Finds its `stalenessMs`, and measures that anew if it exceeds the limit. Never rejects. */
  measureStaleness(limitMs: number): Promise<number | null>
  /** Asks a PostgreSQL primary about its synchronous standbys; null without an answer. */
  standbys(): Promise<StandbysAnswer | null>
  /** A position that covers all that it has shown; null without an answer. */
  shown(): Promise<string | null>
  /** Asks its server for a sign of life. A peer's copy gives false after a second without one. */
  answersInTime(): Promise<boolean>
  /** The position of its last commit; null unless it answers as the primary. */
  committed(): Promise<string | null>
  /** The commits of a PostgreSQL primary that a replica may lack; null without a list. */
  commitsFor(question: CommitQuestion): Promise<Commits | null>
  /** Lends a connection to its PostgreSQL server. @throws MeshError */
  lend(asked: Borrowing): Promise<ServerLink>
}
