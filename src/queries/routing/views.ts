/** The route of a query and the router's events, as operators see them. */
import type { QueuePosition } from '../admission/core/admission.ts'
import type { AnswerEstimate, Decision } from './core/types.ts'
import type {
  CandidateExplanation,
  RoutePrice,
} from '../../query-protocol/core/route-explanation.ts'
import type { Consistency } from '../../base/core/consistency.ts'
import type { Priority } from '../../base/core/priority.ts'

/** The route that a query would take if it were sent now. */
export interface ExplainView {
  readonly database: string
  /** `unknown` if this node cannot tell. The node that runs the query then decides. */
  readonly access: 'read' | 'write' | 'unknown'
  /** Tables in the statement, by the local engine. Empty if unknown. */
  readonly tables: readonly string[]
  readonly priority: Priority
  readonly session: string | null
  /** The consistency of a read. Absent for a write, and where copies follow no primary. */
  readonly consistency?: Consistency
  readonly decision: Decision['kind']
  /** Error code of the refusal, or null. */
  readonly code: string | null
  readonly reason: string
  readonly strategy: string
  /** Present if prices take part in the decision. */
  readonly price?: RoutePrice
  /** The node that explains. */
  readonly node: { readonly peerId: string; readonly name: string }
  /** The node that would run the query. Null if it would be refused. */
  readonly target: {
    readonly peerId: string
    readonly name: string
    readonly latencyMs: number | null
    /** Name of the relay on a two-hop route. */
    readonly via: string | null
  } | null
  /**
   * Share of such reads, from 0 to 1, that goes to peers at this load. Null if load is not shared.
   * The view shows a read that goes.
   */
  readonly forwardedRatio: number | null
  /**
   * Share of such reads, from 0 to 1, that leaves this node because of a hotspot. Above 0 the view
   * shows a read that leaves.
   */
  readonly hotspotRatio: number
  /**
   * Hotspots of the query: this node, tables, or the database (`table` null) if tables are unknown.
   */
  readonly hotspots: ReadonlyArray<{
    readonly scope: 'node' | 'table'
    readonly table: string | null
    readonly ratePerSecond: number
  }>
  /**
   * The node that the query prefers, or null. `written`: the session wrote there, and reads only
   * there for `forMs`. `session`: the session reads there while that node is healthy. `tables`:
   * that node has the tables in memory, and comes first among the peers.
   */
  readonly keptTo: {
    readonly why: 'written' | 'session' | 'tables'
    readonly peerId: string
    readonly name: string
    readonly forMs: number | null
  } | null
  /** How a read that stays here would be shared: by a cached result or a running identical read. */
  readonly shared: 'held' | 'under-way' | null
  /** Position in the queue of this node, if the query would run here on its own. */
  readonly queue: QueuePosition | null
  /** This node, the chosen peer, its successors, and the rest by score. */
  readonly candidates: readonly ExplainCandidateView[]
  /** Number of further candidates. */
  readonly omitted: number
}

export interface ExplainCandidateView extends Omit<CandidateExplanation, 'verdict'> {
  readonly isLocal: boolean
  /** `datacenter/rack`. Empty if not configured. */
  readonly place: string
  readonly role: string
  /** Name of the relay to this node. Null for a direct connection. */
  readonly via: string | null
  /** Absent if the copy cannot take the query, or a hint, a price or another strategy decides. */
  readonly estimate?: AnswerEstimate
  /** `passed-over` marks this node, if it was passed over for the reason of the decision. */
  readonly verdict: CandidateExplanation['verdict'] | 'passed-over'
  /** One sentence for people. */
  readonly reason: string
}

/** Findings from this node's own queries. Other nodes may differ. */
export interface RoutingEventView {
  readonly type:
    | 'peer-ejected'
    | 'peer-returned'
    | 'hotspot-detected'
    | 'hotspot-ended'
    /** The server behind a PostgreSQL client's session has ended, and another one serves it. */
    | 'session-moved'
    /** Such a session has ended with its server, because its state could not move. */
    | 'session-lost'
  readonly atWallMs: number
  readonly reason: string
  /** The ejected or returned peer, or the node that a session has lost; null for a hotspot. */
  readonly peerId: string | null
  /** PeerId of the node at which a moved session continues. */
  readonly movedTo?: string
  /** The hot database, and `table` if one table is hot; null for an ejection and for a hot node. */
  readonly database: string | null
  readonly table: string | null
}

/** Reads that stay at a busy local copy, because forwarding them would cost its host more. */
export interface CheapReadsView {
  /** The databases with such reads in the last seconds. */
  readonly databases: readonly string[]
  /** Null unless such reads have overloaded the host in the last five minutes. */
  readonly overload: CheapOverloadView | null
}

/** An overload of the host by reads that are too cheap to forward, while another copy had room. */
export interface CheapOverloadView {
  /** The database with most of these reads comes first. */
  readonly databases: readonly string[]
  /** The highest rate of these reads during the overload. */
  readonly readsPerSecond: number
  /** Null while the overload lasts. */
  readonly endedAgoMs: number | null
}
