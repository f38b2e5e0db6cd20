/** The dependencies of the placement, and the requests that it places. */
import type { Random } from '../../base/core/random.ts'
import type { MeshError } from '../../base/errors.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { Databases } from '../../databases/databases.ts'
import type { Access } from '../../engines/engine.ts'
import type { PeerPermissions } from '../../mesh/membership/access/peer-permissions.ts'
import type { QueryResponse, QueryWatch } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import type { RoutingOptions } from '../routing/core/options.ts'
import type { StrategySet } from '../routing/core/strategies/registry.ts'
import type { RoutingStrategy } from '../routing/core/strategies/strategy.ts'
import type { LocalView, PeerView } from '../routing/core/types.ts'
import type { PriceRouting } from '../routing/price-routing.ts'
import type { ReadBalance, ReadClaim } from '../routing/read-balance.ts'
import type { ReadShares } from '../routing/read-shares.ts'
import type { ReadTimes } from '../routing/read-times.ts'
import type { ForwardingDeps, ForwardInput } from './forwarding.ts'
import type { Sessions } from './sessions.ts'
import type { Waits } from './waits.ts'
import type { Narrowed, WriterChoice, WriterWishes } from './writer-choice.ts'

export interface PlacementDeps extends ForwardingDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  /** Without permissions, peers may do everything. */
  readonly permissions?: Pick<PeerPermissions, 'check' | 'isReadOnly'>
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly localView: (database: string, isForwarded?: boolean) => LocalView
  /** With `needsNode`, a listed server does not replace the peer beside it. */
  readonly peerViews: (database: string, needsNode?: boolean) => PeerView[]
  /** Why a node in a minority partition must refuse such a query; null when it may run it. */
  readonly refusalOf: (access: QueryRequest['access']) => MeshError | null
  readonly routing: RoutingOptions
  /** The strategy of a database, and those that hints may name. */
  readonly strategies: (database: string) => {
    readonly standard: RoutingStrategy
    readonly byName: StrategySet
  }
  /** Probes a few of the candidates, for a strategy that uses probes. */
  readonly requestProbes: (candidates: readonly PeerView[]) => void
  readonly sessions: Sessions
  /** Without it, prices play no part. */
  readonly pricing?: PriceRouting
  /** Without it, only the router's decision counts. */
  readonly balance?: Pick<ReadBalance, 'claim' | 'at' | 'isMuchBusier'>
  readonly readTimes?: ReadTimes
  readonly readShares?: Pick<ReadShares, 'count'>
  /** Without waits, a request that finds no primary, or no copy, fails at once. */
  readonly waits?: Waits
  /** Without shared reads, every read runs on its own. */
  readonly sharedReads?: SharedReads
  readonly random: Random
}

/** A request with a known access, and what to do with it at its target. */
export interface PlacedRequest extends Pick<ForwardInput, 'signal' | 'deadlineMs' | 'ask'> {
  readonly request: QueryRequest
  readonly hints: RouteHints
  /** The tables that a statement reads, if the local engine knows them. */
  readonly tables: readonly string[]
  /** The sender, whose permission to write is checked. Null for a session at this node. */
  readonly remote: StreamRemote | null
  readonly watch?: QueryWatch | undefined
  /** The needs of a connection where several servers take writes. */
  readonly writers?: WriterWishes
  readonly revise?: ReadClaim['revise'] | undefined
  /** The read costs this host more to forward than to run, so that CPU load does not move it. */
  readonly isCheap?: boolean | undefined
  /** Replaces the node's chance, for a session that must get the same answer when it asks again. */
  readonly random?: Random | undefined
  /** If set, the reported route names the consistency of these hints instead of `hints`. */
  readonly reportedHints?: Partial<RouteHints> | undefined
  /** `position` is the session's position for the caller, if it has changed. */
  readonly runHere: (
    request: QueryRequest,
    route: RouteReport,
    position?: string,
  ) => Promise<QueryResponse>
}

/** The session of a client that speaks the database's own protocol, and needs a connection. */
export interface ConnectRequest<Connection> extends Pick<
  PlacedRequest,
  'reportedHints' | 'isCheap' | 'random'
> {
  readonly database: string
  /** `write`: the next transaction may write. */
  readonly access: Access
  readonly hints: Partial<RouteHints>
  /** Position of the session's own last write, if its consistency does not cover that. */
  readonly after?: string | undefined
  /** The session's needs where several servers take writes. Absent: any of them will do. */
  readonly writers?: WriterWishes | undefined
  /** May replace the router's decision, unless several servers take writes. */
  readonly revise?: ReadClaim['revise'] | undefined
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly connectHere: () => Promise<Connection>
  readonly connectAt: (peerId: string, signal: AbortSignal) => Promise<Connection>
}

export interface Connected<Connection> {
  readonly connection: Connection
  readonly route: RouteReport
  /** Whether a better copy was passed over because it was behind. */
  readonly isDetour: boolean
}

/** One try to place a request. */
export interface Round extends PlacedRequest {
  /** The session that the client named; null except at the entry node. */
  readonly session: string | null
  /** PeerIds of the copies that do not have what the request must see. */
  readonly lacking: ReadonlySet<string>
  /** False while no client sees a refusal, because the write then waits for a primary. */
  readonly isLast: boolean
  /** Present where several servers take writes. */
  readonly among?: Narrowed & { readonly choice: WriterChoice }
}
