/**
 * The types of the placement code, which carries out routing decisions: its dependencies and
 * requests.
 */
import type { Plan } from '../routing/core/plan-route.ts'
import type { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { Permit } from '../../databases/copies/gate.ts'
import type { Access } from '../../engines/engine.ts'
import type { PeerPermissions } from '../../mesh/membership/access/peer-permissions.ts'
import type { SilentPeersDeps } from '../../query-protocol/client/silent-peers.ts'
import type { QueryResponse, QueryWatch } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import type { Hedging } from '../routing/core/hedging.ts'
import type { RetryBudget } from '../routing/core/retry-budget.ts'
import type { StayReason } from '../routing/core/stay-reasons.ts'
import type { Claim } from '../routing/read-balance.ts'
import type { ReadShares } from '../routing/read-shares.ts'
import type { RouteQuestion, RouterDeps } from '../routing/router.ts'
import type { ReadAtCopy } from './consistent-reads.ts'
import type { PeerAttemptDeps, PeerTarget } from './peer-attempt.ts'
import type { Sessions } from './sessions.ts'
import type { Waits } from './waits.ts'
import type { WriterWishes, Narrowed } from './writer-choice.ts'

export interface PlacementDeps extends RouterDeps, SilentPeersDeps, Omit<PeerAttemptDeps, 'self'> {
  readonly peerName: (peerId: string) => string
  readonly retryBudget: RetryBudget
  readonly hedging: Hedging
  readonly log?: Log
  /** The rules for what each peer may do. If absent, peers may do everything. */
  readonly permissions?: Pick<PeerPermissions, 'check' | 'isReadOnly'>
  /**
   * Returns an error if this node is in a minority partition and must refuse such a query; else
   * null.
   */
  readonly refusalOf: (access: QueryRequest['access']) => MeshError | null
  readonly sessions: Sessions
  readonly readShares?: Pick<ReadShares, 'count'>
  /** Lets requests wait for a primary or a restarting copy. If absent, they fail at once. */
  readonly waits?: Waits
  /** The result cache and the sharing of identical reads. If absent, every read runs separately. */
  readonly sharedReads?: SharedReads
}

export interface Terms extends Omit<RouteQuestion, 'request' | 'lacking' | 'among'> {
  readonly signal: AbortSignal
  readonly deadlineMs: number
  /**
   * The sender of the request, whose permission to write is checked; null for a local PostgreSQL
   * session.
   */
  readonly remote: StreamRemote | null
  readonly watch?: QueryWatch | undefined
  /** Which server the session needs, if the database has several writable servers. */
  readonly writers?: WriterWishes | undefined
  readonly claim?: Claim | undefined
  /**
   * If set, the route's explanation shows the consistency level of these hints instead of `hints`.
   */
  readonly reportedHints?: Partial<RouteHints> | undefined
}

/** A classified query or BEGIN that is ready for routing, with the callbacks that run it. */
export interface PlacedRequest extends Pick<
  Terms,
  'signal' | 'deadlineMs' | 'hints' | 'tables' | 'remote' | 'watch' | 'isHot'
> {
  readonly request: QueryRequest
  /** Overrides how the request is sent to a peer. Used for the BEGIN of a transaction. */
  readonly ask?: (
    target: PeerTarget,
    request: QueryRequest,
    controller: AbortController,
  ) => Promise<QueryResponse>
  readonly correct?: Correction<QueryRequest>
  /**
   * Runs the request on the local copy. `position` is a new log position to report to the client.
   */
  readonly runHere: (
    request: QueryRequest,
    route: RouteReport,
    signal: AbortSignal,
    position?: string,
  ) => Promise<QueryResponse>
}

/** A PostgreSQL session's request for a server connection at a suitable copy. */
export interface ConnectRequest<Connection> extends Pick<
  Terms,
  'reportedHints' | 'costMs' | 'statements' | 'random' | 'writers' | 'signal' | 'left'
> {
  readonly database: string
  /** `write` if the session's next transaction may write, otherwise `read`. */
  readonly access: Access
  readonly hints: Partial<RouteHints>
  /** Log position of the session's last write, unless its consistency level already includes it. */
  readonly after?: string | undefined
  readonly timeoutMs: number
  /**
   * Releases a connection that was established after the session had moved on to a different copy.
   */
  readonly release?: (connection: Connection) => void
  readonly connectHere: (signal: AbortSignal) => Promise<Connection>
  readonly connectAt: (peerId: string, signal: AbortSignal) => Promise<Connection>
}

export interface Connected<Connection> {
  readonly connection: Connection
  readonly route: RouteReport
  /**
   * Why the session is at the local copy or the primary; null if its reads have moved elsewhere.
   */
  readonly stay: StayReason | null
  /** True if the session left this node because the node is overloaded or its copy is unhealthy. */
  readonly isShortage: boolean
  /** True if a better copy was skipped because it lacked commits that the session must see. */
  readonly isDetour: boolean
  /** Proof that the chosen copy passed the read's consistency check; null for a write. */
  readonly permit: Permit | null
}

export type Answer = Pick<QueryResponse, 'route' | 'transport'>

/** The copy chosen for a request, with the request's consistency level and routing hints. */
export type Visit = ReadAtCopy & { readonly hints: RouteHints }

export interface Route {
  readonly plan: Plan
  readonly hints: RouteHints
  readonly among: Narrowed | undefined
  /** The copies to try, in their order. */
  readonly copies: readonly string[]
  readonly hasNoBetter: boolean
  readonly report: RouteReport
}

/** Returns a changed request if the error shows that it was misjudged; otherwise null. */
export type Correction<R> = (request: R, error: MeshError, mayHaveRun: boolean) => Promise<R | null>
