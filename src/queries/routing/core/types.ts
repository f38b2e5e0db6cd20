/** The types of the router's input (a request, and views of the copies) and of its decisions. */
import type { Labels } from '../../../base/core/labels.ts'
import type { Priority } from '../../../base/core/priority.ts'
import type { Trouble } from '../../../databases/copies/core/trouble.ts'
import type { PeerStatus } from '../../../mesh/latency/core/peer-status.ts'
import type { ExpectedLoad, ReportedForecast } from '../../../mesh/load/core/types.ts'
import type { MemberState } from '../../../mesh/membership/core/types.ts'
import type {
  CandidateExplanation,
  CandidatePrice,
  RoutePrice,
} from '../../../query-protocol/core/route-explanation.ts'
import type { RouteHints } from '../../../sql/hints.ts'
import type { Prices } from './prices.ts'

export interface RouteRequest {
  readonly database: string
  /** Whether the query reads or writes. If `unknown`, the node that runs it classifies it. */
  readonly access: 'read' | 'write' | 'unknown'
  readonly priority: Priority
  /** True if a peer forwarded this query. It must run here or be refused, never forwarded again. */
  readonly forwarded: boolean
  /**
   * True if the forwarding peer has no better target, so this node must not refuse for overload.
   */
  readonly lastResort: boolean
  readonly hints: RouteHints
  /**
   * The read's usual duration; 0 if it is too cheap to be worth moving, and Infinity if unknown.
   */
  readonly costMs?: number | undefined
  /** For a transaction: its expected number of statements, judged by the session's earlier ones. */
  readonly statements?: number | undefined
  /** True if this read was picked to go to a different copy, because its table is a hotspot. */
  readonly isHot?: boolean | undefined
}

/** Location of a node; empty strings if not configured. */
export interface Site {
  readonly datacenter: string
  readonly rack: string
}

/**
 * What this node has learned about a peer from its own queries and probes (feedback/feedback.ts).
 */
export interface PeerFeedback {
  /**
   * Moving average of the peer's response time, which jumps to peaks and decays over time; null
   * before the first response.
   */
  readonly peakEwmaMs: number | null
  /**
   * The part of `peakEwmaMs` that is a penalty for refused or broken queries since the last
   * response.
   */
  readonly penaltyMs?: number
  /** The result of the latest probe of the peer; null if there is no usable one. */
  readonly probe: {
    readonly inFlight: number
    readonly latencyMs: number
    readonly ageMs: number
  } | null
  /** Time left until an ejected peer returns; 0 if it is not ejected. */
  readonly ejectedForMs: number
  /** Slow start: the share, 0–1, of its normal traffic that a new or returning peer gets so far. */
  readonly warmth: number
}

/** Why a query does not run on the local copy (obstacles.ts). */
export type ObstacleCode =
  | 'wrong-copy'
  | 'not-ready'
  | 'too-stale'
  | 'draining'
  | 'sick'
  | 'orphaned'
  | 'overload'
  | 'strain'
  | 'slow'
  | 'preference'
  | 'forecast'
  | 'queue'

export interface LocalView {
  readonly peerId: string
  readonly name: string
  readonly site: Site
  /** The labels that the node was started with; absent if it has none. */
  readonly labels?: Labels
  readonly prices?: Prices | undefined
  /** The role of the local copy; null if this node does not serve the database. */
  readonly role: 'primary' | 'replica' | null
  readonly ready: boolean
  /** True if the node has no copy, and connects directly to the database's PostgreSQL servers. */
  readonly listsServers?: boolean
  readonly draining: boolean
  readonly overloaded: boolean
  /** True if the node's load is simulated by `rdb drill`. */
  readonly isInDrill?: boolean
  /** Why the node is overloaded, such as "CPU 85% exceeds threshold 80%"; otherwise null. */
  readonly overloadReason: string | null
  /**
   * Set during a CPU burst: usage has been over the threshold for 0.7 s, which may be too short to
   * count as an overload.
   */
  readonly strain?: { readonly reason: string; readonly excessRatio: number } | null
  /** Mean time that this node's thread waits for a CPU each time it wakes up. */
  readonly cpuWaitMs?: number
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  /** How far the load is above its threshold: 0 at the threshold, and 1 at 100 % usage. */
  readonly excessRatio: number
  /** The local copy's replication lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /**
   * True if the local copy has stopped replicating from the primary, and so misses newer writes.
   */
  readonly isOrphaned?: boolean
  /**
   * Upper bound of the local copy's staleness: it has every write older than this. At least
   * `lagMs`.
   */
  readonly stalenessMs?: number | null
  /** Why reads currently avoid the local copy; absent if they do not. */
  readonly trouble?: Trouble | undefined
  /** The typical time of a query on this database at this node; null if unknown. */
  readonly serviceMs?: number | null
  /** This node's CPU forecast, if it predicts an overload and routing by forecast is on. */
  readonly expectedOverload?: ExpectedLoad | null
}

export interface PeerView {
  readonly peerId: string
  readonly name: string
  readonly site: Site
  /** The labels that the peer was started with; absent if it has none. */
  readonly labels?: Labels
  readonly prices?: Prices | undefined
  /** The peer's configured capacity, a positive weight relative to other nodes. */
  readonly capacity: number
  /** Statistics of this node's own queries to the peer; null if this node has sent none. */
  readonly feedback: PeerFeedback | null
  /** The replication lag of the peer's copy behind the primary; null if unknown. */
  readonly lagMs: number | null
  /**
   * True if the peer's copy has stopped replicating from the primary, and so misses newer writes.
   */
  readonly isOrphaned?: boolean
  /** The replica is known to lack commits that this read must see. */
  readonly isLagging?: boolean
  /** True if this node's reads take much longer at this peer than at other copies. */
  readonly isSlowed?: boolean
  /** Why this node's reads currently avoid the peer's copy; absent if they do not. */
  readonly trouble?: Trouble | undefined
  /** False if the copy cannot report its replication position. Absent counts as true. */
  readonly hasPositions?: boolean
  readonly state: MemberState
  readonly status: PeerStatus
  /** Why the peer is not healthy, for explanations. */
  readonly statusReason?: string | null
  /** The role of the peer's copy; null if the peer does not serve the database. */
  readonly role: 'primary' | 'replica' | null
  readonly ready: boolean
  /** The round-trip time to the peer; null if it has not been measured. */
  readonly latencyMs: number | null
  readonly overloaded: boolean
  /** True if the peer's load is simulated by `rdb drill`. */
  readonly isInDrill?: boolean
  /**
   * True if the peer's load is far below the thresholds, even if it is still marked as overloaded.
   */
  readonly isCalm?: boolean
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  /** The peer's CPU forecast, if it has one and routing by forecast is on. */
  readonly expected?: ReportedForecast | null
  /** Queries in flight, as the peer last reported. */
  readonly inFlightThere: number
  /** The expected time of a query on this database, as the peer last reported. */
  readonly serviceMs?: number | null
  /** Unfinished queries that this node sent to the peer. */
  readonly inFlightFromHere: number
  /** Age of the peer's latest load report; null if there is none. */
  readonly loadAgeMs: number | null
  /** Set if the peer recently denied this node permission to query or write. */
  readonly refusal?: PeerRefusal | null
  /**
   * Share, 0–1, of the query's tables that the peer recently read for this node, and may have
   * cached.
   */
  readonly warmTables?: number
}

export type CopyView = LocalView | PeerView

/** The estimated response time of a read at one copy, split into its parts. */
export interface AnswerEstimate {
  /** The network round trip from this node to the copy. */
  readonly distanceMs: number
  /** The round trip to ask the primary for its log position, which a replica must reach first. */
  readonly questionMs: number
  /** The expected wait until the replica has caught up with the primary's log position. */
  readonly lagMs: number
  /** The extra time that this node's own thread would wait for a CPU because of the read. */
  readonly cpuWaitMs: number
  /** The expected wait behind this node's other statements at the copy. */
  readonly queueMs: number
  /** The expected execution time of the read itself. */
  readonly serviceMs: number
  /** The estimated response time: the sum of all other fields. */
  readonly totalMs: number
}

/** A peer's refusal to accept this node's queries, or only its writes, for lack of permission. */
export interface PeerRefusal {
  readonly action: 'queries' | 'writes'
  /** The peer's error message, which names the peer and the rule that denies access. */
  readonly reason: string
}

export interface Explanation {
  readonly strategy: string
  /** A human-readable reason for the decision, such as "Local CPU 85% exceeds threshold 80%". */
  readonly reason: string
  /** True if the query leaves because this node is overloaded or its copy is unhealthy. */
  readonly isShortage: boolean
  /** The peers considered, sorted by failover order, then by score, then by name. */
  readonly candidates: readonly CandidateExplanation[]
  /**
   * The response-time estimates by PeerId. Present only if an explanation was requested, and
   * estimates decided the order.
   */
  readonly estimates?: ReadonlyMap<string, AnswerEstimate>
  /** The share of reads that this node sheds to healthy peers; null if it sheds none. */
  readonly share: LoadShare | null
  /** The estimated price of the route, if prices affected the decision (price/cheapest.ts). */
  readonly price?: RoutePrice
  /** The query's price at this node; present only if `candidates` include prices. */
  readonly localPrice?: CandidatePrice
}

export interface LoadShare {
  /** Share of reads, 0–1, that goes to peers at this load. */
  readonly forwardedRatio: number
  /** True if this query belongs to the share of reads that stays on the local node. */
  readonly isKept: boolean
}

/** Says that no healthy or degraded peer was left, only ejected peers or only overloaded peers. */
export type LastResort = 'all-ejected' | 'all-overloaded'

interface Decided {
  /** Set if only ejected or overloaded peers were available. Used for metrics. */
  readonly lastResort: LastResort | null
  readonly explanation: Explanation
}

export type Decision = Decided &
  (
    | { readonly kind: 'local' }
    /**
     * The query runs locally despite an overload, with a warning: no peer is better, or the query
     * belongs to the share that stays.
     */
    | { readonly kind: 'local-overloaded' }
    | {
        readonly kind: 'forward'
        /** PeerIds in failover order, the chosen one first; never empty. */
        readonly chain: readonly string[]
        readonly latencyMs: number | null
        /**
         * Why the query does not run locally; absent if it leaves only because a peer is cheaper.
         */
        readonly obstacle?: ObstacleCode | undefined
        /** True if the chosen peer is also overloaded, but still a better choice than this node. */
        readonly isRelief: boolean
        /** How the query runs locally if no peer answers; null if it cannot run locally. */
        readonly ifNobody: 'local' | 'local-overloaded' | null
      }
    | { readonly kind: 'refuse'; readonly code: RefusalCode }
  )

export type RefusalCode =
  | 'ERR_DATABASE_UNKNOWN'
  | 'ERR_NO_HEALTHY_PEER'
  | 'ERR_NO_PRIMARY'
  | 'ERR_OVERLOADED'
  | 'ERR_DRAINING'
  | 'ERR_NOT_SERVING'
  | 'ERR_NOT_PRIMARY'
  | 'ERR_TOO_STALE'
  | 'ERR_FORBIDDEN'
