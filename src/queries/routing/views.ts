/** The types in which route explanations and routing events are shown to operators. */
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
  /** Whether the query reads or writes; `unknown` if only the node that runs it can tell. */
  readonly access: 'read' | 'write' | 'unknown'
  /** The tables that the local engine found in the statement; empty if unknown. */
  readonly tables: readonly string[]
  readonly priority: Priority
  readonly session: string | null
  /** The read's consistency level. Absent for a write, and if the database has no replication. */
  readonly consistency?: Consistency
  readonly decision: Decision['kind']
  /** The error code if the query would be refused, otherwise null. */
  readonly code: string | null
  readonly reason: string
  readonly strategy: string
  /** The estimated price of the route; present only if prices affected the decision. */
  readonly price?: RoutePrice
  /** The node that produced this explanation. */
  readonly node: { readonly peerId: string; readonly name: string }
  /** The node that would run the query. Null if it would be refused. */
  readonly target: {
    readonly peerId: string
    readonly name: string
    readonly latencyMs: number | null
    /** Name of the node that would relay the query to the target; null for a direct connection. */
    readonly via: string | null
  } | null
  /**
   * Share of such reads, 0–1, that goes to peers at the current load; null if no load is being
   * shed. The rest of the explanation describes a read that goes to a peer.
   */
  readonly forwardedRatio: number | null
  /**
   * Share of such reads, 0–1, that goes to peers because of a hotspot. If it is above 0, the rest
   * of the explanation describes a read that goes to a peer.
   */
  readonly hotspotRatio: number
  /**
   * The hotspots that affect the query: this node, or its tables. If the query's tables are
   * unknown, the whole database appears with `table` null.
   */
  readonly hotspots: ReadonlyArray<{
    readonly scope: 'node' | 'table'
    readonly table: string | null
    readonly ratePerSecond: number
  }>
  /**
   * The node that the query prefers, or null. `written`: the session wrote there, and must read
   * there for `forMs`. `session`: the session keeps reading there while that node is healthy.
   * `tables`: that node has the tables in memory, so it is the first choice among the peers.
   */
  readonly keptTo: {
    readonly why: 'written' | 'session' | 'tables'
    readonly peerId: string
    readonly name: string
    readonly forMs: number | null
  } | null
  /**
   * Whether a local read would reuse a result: `held` from the cache, or `under-way` from an
   * identical read that is running. Null if it would run by itself.
   */
  readonly shared: 'held' | 'under-way' | null
  /** The query's position in this node's admission queue; null if it would not be executed here. */
  readonly queue: QueuePosition | null
  /**
   * The copies considered: this node, the chosen peer, the fallbacks, and then the rest by score.
   */
  readonly candidates: readonly ExplainCandidateView[]
  /** Number of copies left out of `candidates` because the list was too long. */
  readonly omitted: number
}

export interface ExplainCandidateView extends Omit<CandidateExplanation, 'verdict'> {
  readonly isLocal: boolean
  /** The copy's location as `datacenter/rack`; empty if not configured. */
  readonly place: string
  readonly role: string
  /** Name of the node that relays queries to this copy; null for a direct connection. */
  readonly via: string | null
  /**
   * The estimated response time at this copy. Absent if the copy cannot take the query, or if
   * estimates do not decide the route.
   */
  readonly estimate?: AnswerEstimate
  /**
   * Whether the copy was chosen, or why not. `passed-over` is used only for the local node, when it
   * was not chosen.
   */
  readonly verdict: CandidateExplanation['verdict'] | 'passed-over'
  /** A human-readable sentence that says why the copy was or was not chosen. */
  readonly reason: string
}

/**
 * A routing event that this node observed in its own queries. Other nodes may see different ones.
 */
export interface RoutingEventView {
  readonly type:
    | 'peer-ejected'
    | 'peer-returned'
    | 'hotspot-detected'
    | 'hotspot-ended'
    /** A PostgreSQL client's session lost its server, and continues on a different server. */
    | 'session-moved'
    /**
     * A PostgreSQL client's session lost its server and ended, because its state could not be
     * moved.
     */
    | 'session-lost'
  readonly atWallMs: number
  readonly reason: string
  /** The peer that was ejected or readmitted, or that a session lost; null for a hotspot event. */
  readonly peerId: string | null
  /** PeerId of the node at which a moved session continues. */
  readonly movedTo?: string
  /** The database of a hotspot event; null for an ejection, or if the whole node is hot. */
  readonly database: string | null
  readonly table: string | null
}

/** Reads that stay at a busy local copy, because forwarding them would cost its host more. */
export interface CheapReadsView {
  /** The databases that had reads too cheap to forward in the last 10 s. */
  readonly databases: readonly string[]
  /** The overload that cheap reads caused; null if there was none in the last five minutes. */
  readonly overload: CheapOverloadView | null
}

/** An overload of the host by reads that are too cheap to forward, while another copy had room. */
export interface CheapOverloadView {
  /** The databases whose cheap reads caused the overload, the busiest first. */
  readonly databases: readonly string[]
  /** The peak rate of reads too cheap to forward during the overload. */
  readonly readsPerSecond: number
  /** Time since the overload ended; null while it lasts. */
  readonly endedAgoMs: number | null
}
