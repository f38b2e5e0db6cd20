/** The dependencies of the placement, and the requests that it places. */
import type { MeshError } from '../../base/errors.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { Permit } from '../../databases/copies/gate.ts'
import type { Access } from '../../engines/engine.ts'
import type { PeerPermissions } from '../../mesh/membership/access/peer-permissions.ts'
import type { QueryResponse, QueryWatch } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import type { StayReason } from '../routing/core/stay-reasons.ts'
import type { Claim } from '../routing/read-balance.ts'
import type { ReadShares } from '../routing/read-shares.ts'
import type { RouteQuestion, RouterDeps } from '../routing/router.ts'
import type { ReadAtCopy } from './consistent-reads.ts'
import type { AttemptSignals, ForwardingDeps, ForwardInput } from './forwarding.ts'
import type { PeerAttemptDeps, PeerTarget } from './peer-attempt.ts'
import type { Routable } from './routable.ts'
import type { Sessions } from './sessions.ts'
import type { Waits } from './waits.ts'
import type { Narrowed, WriterChoice, WriterWishes } from './writer-choice.ts'

export interface PlacementDeps extends RouterDeps, ForwardingDeps, Omit<PeerAttemptDeps, 'self'> {
  /** Without permissions, peers may do everything. */
  readonly permissions?: Pick<PeerPermissions, 'check' | 'isReadOnly'>
  /** Why a node in a minority partition must refuse such a query; null when it may run it. */
  readonly refusalOf: (access: QueryRequest['access']) => MeshError | null
  readonly sessions: Sessions
  readonly readShares?: Pick<ReadShares, 'count'>
  /** Without waits, a request that finds no primary, or no copy, fails at once. */
  readonly waits?: Waits
  /** Without shared reads, every read runs on its own. */
  readonly sharedReads?: SharedReads
}

interface Terms extends Omit<RouteQuestion, 'request' | 'lacking' | 'among'> {
  readonly signal: AbortSignal
  readonly deadlineMs: number
  /** The sender, whose permission to write is checked. Null for a session at this node. */
  readonly remote: StreamRemote | null
  readonly watch?: QueryWatch | undefined
  /** A connection's needs where several servers take writes. */
  readonly writers?: WriterWishes | undefined
  readonly claim?: Claim | undefined
  /** If set, the reported route names the consistency of these hints instead of `hints`. */
  readonly reportedHints?: Partial<RouteHints> | undefined
}

/** A query or a begin with a known access, and what to do with it at its target. */
export interface PlacedRequest extends Pick<
  Terms,
  'signal' | 'deadlineMs' | 'hints' | 'tables' | 'remote' | 'watch' | 'isHot'
> {
  readonly request: QueryRequest
  /** Replaces the way a peer is asked, for the begin of a transaction. */
  readonly ask?: ForwardInput<QueryRequest, QueryResponse>['ask']
  /** `position` is the session's position for the caller, if it has changed. */
  readonly runHere: (
    request: QueryRequest,
    route: RouteReport,
    signal: AbortSignal,
    position?: string,
  ) => Promise<QueryResponse>
}

/** The session of a client that speaks the database's own protocol, and needs a connection. */
export interface ConnectRequest<Connection> extends Pick<
  Terms,
  'reportedHints' | 'costMs' | 'statements' | 'random' | 'writers' | 'signal' | 'left'
> {
  readonly database: string
  /** `write`: the next transaction may write. */
  readonly access: Access
  readonly hints: Partial<RouteHints>
  /** Position of the session's own last write, if its consistency does not cover that. */
  readonly after?: string | undefined
  readonly timeoutMs: number
  /** Takes back a connection that has come after the session went elsewhere. */
  readonly release?: (connection: Connection) => void
  readonly connectHere: (signal: AbortSignal) => Promise<Connection>
  readonly connectAt: (peerId: string, signal: AbortSignal) => Promise<Connection>
}

export interface Connected<Connection> {
  readonly connection: Connection
  readonly route: RouteReport
  /** See `Plan.stay`. */
  readonly stay: StayReason | null
  /** See `Explanation.isShortage`. */
  readonly isShortage: boolean
  /** Whether a better copy was passed over because it was behind. */
  readonly isDetour: boolean
  /** The permit for a read at that copy. Null for a write. */
  readonly permit: Permit | null
}

export type Answer = Pick<QueryResponse, 'route' | 'transport'>

/** A request at one of its copies, with the hints that have led there. */
export type Visit = ReadAtCopy & { readonly hints: RouteHints }

/** A request with its work at the local copy, and at another. */
export interface Errand<R, A> extends Terms {
  readonly here: (request: R, visit: Visit, route: RouteReport) => Promise<A>
  readonly there: (
    request: R,
    visit: Visit,
    target: PeerTarget,
    signals: AttemptSignals,
  ) => Promise<A>
}

export type Round<R, A> = Attempted<R> & Errand<R, A>

/** One try to place a request. */
export interface Attempted<R = Routable> extends Terms {
  readonly request: R
  /** The session that the client named; null except at the entry node. */
  readonly session: string | null
  /** PeerIds of the copies that do not have what the request must see. */
  readonly lacking: ReadonlySet<string>
  /** False while no client sees a refusal, because the write then waits for a primary. */
  readonly isLast: boolean
  /** Present where several servers take writes. */
  readonly among?: Narrowed & { readonly choice: WriterChoice }
}
