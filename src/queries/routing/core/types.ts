/** The input of the router, its view of the mesh, and its decisions. */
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
  /** `unknown`: not parsed here. The node that runs it decides, and a replica refuses a write. */
  readonly access: 'read' | 'write' | 'unknown'
  readonly priority: Priority
  /** Another node forwarded this query: run it or refuse it (hop limit 1). */
  readonly forwarded: boolean
  /** The forwarding node has no better target, so overload is no reason to refuse. */
  readonly lastResort: boolean
  readonly hints: RouteHints
  /** The read's usual time; 0 if a move would cost more, and Infinity if it is unknown. */
  readonly costMs?: number | undefined
  /** Present for a transaction: the number of statements that its session's last ones had. */
  readonly statements?: number | undefined
  /** The read belongs to the share that leaves because its table is a hotspot. */
  readonly isHot?: boolean | undefined
}

/** Location of a node; empty strings if not configured. */
export interface Site {
  readonly datacenter: string
  readonly rack: string
}

/** Experience of this node with a peer, from queries and probes (feedback/feedback.ts). */
export interface PeerFeedback {
  /** Peak-sensitive response time, decayed to now; null before the first answer. */
  readonly peakEwmaMs: number | null
  /** The part of `peakEwmaMs` that refusals and broken queries have added since the last answer. */
  readonly penaltyMs?: number
  /** Latest usable probe. */
  readonly probe: {
    readonly inFlight: number
    readonly latencyMs: number
    readonly ageMs: number
  } | null
  /** Time left until an ejected peer returns; 0 if it is not ejected. */
  readonly ejectedForMs: number
  /** Share, 0–1, of its fair load that a new or returning peer receives so far. */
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
  /** Absent without labels. */
  readonly labels?: Labels
  readonly prices?: Prices | undefined
  /** Null if this node does not serve the database. */
  readonly role: 'primary' | 'replica' | null
  readonly ready: boolean
  /** The node connects to servers of the database itself, and has no copy. */
  readonly listsServers?: boolean
  readonly draining: boolean
  readonly overloaded: boolean
  /** The load is that of a fire drill. */
  readonly isInDrill?: boolean
  /** The crossed threshold: "CPU 85% exceeds threshold 80%". */
  readonly overloadReason: string | null
  /** Set while the CPU has been over its threshold for a moment, before that is an overload. */
  readonly strain?: { readonly reason: string; readonly excessRatio: number } | null
  /** The time that this node waits for a CPU each time that it wakes. */
  readonly cpuWaitMs?: number
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  /** Position of the load, 0–1, between its threshold and 100 % (`excessRatio`). */
  readonly excessRatio: number
  /** Lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /** The copy no longer follows the primary, so that it misses what was written since. */
  readonly isOrphaned?: boolean
  /** The copy misses nothing that was written longer ago than this; at least `lagMs`. */
  readonly stalenessMs?: number | null
  /** Why reads avoid the copy; absent if they do not. */
  readonly trouble?: Trouble | undefined
  /** The time that a query of the database takes here, as peers are told. */
  readonly serviceMs?: number | null
  /** The forecast, if it expects an overload and the node routes by forecasts. */
  readonly expectedOverload?: ExpectedLoad | null
}

export interface PeerView {
  readonly peerId: string
  readonly name: string
  readonly site: Site
  /** Absent without labels. */
  readonly labels?: Labels
  readonly prices?: Prices | undefined
  /** Relative capacity from the peer's record; above 0. */
  readonly capacity: number
  /** Null if this node never sent a query to the peer. */
  readonly feedback: PeerFeedback | null
  /** Lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /** The copy no longer follows the primary, so that it misses what was written since. */
  readonly isOrphaned?: boolean
  /** The replica is known to lack commits that this read must see. */
  readonly isLagging?: boolean
  /** This node's reads take much longer there than at other copies. */
  readonly isSlowed?: boolean
  /** Why this node's reads avoid the copy; absent if they do not. */
  readonly trouble?: Trouble | undefined
  /**
   * False for a copy that cannot tell which writes it has, as at a node of version 0.2. Absent: it
   * can, or nobody asks.
   */
  readonly hasPositions?: boolean
  readonly state: MemberState
  readonly status: PeerStatus
  /** Why the peer is not healthy, for explanations. */
  readonly statusReason?: string | null
  /** Null if the peer does not serve the database. */
  readonly role: 'primary' | 'replica' | null
  readonly ready: boolean
  /** Null if unmeasured. */
  readonly latencyMs: number | null
  readonly overloaded: boolean
  /** The load is that of a fire drill. */
  readonly isInDrill?: boolean
  /** Whether its load is far below the thresholds, even if it still counts as overloaded. */
  readonly isCalm?: boolean
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  /** The peer's forecast, if it has one and this node routes by forecasts. */
  readonly expected?: ReportedForecast | null
  /** Queries in flight, as the peer last reported. */
  readonly inFlightThere: number
  /** Time that a query of the database takes, as the peer last reported. */
  readonly serviceMs?: number | null
  /** Unfinished queries that this node sent to the peer. */
  readonly inFlightFromHere: number
  /** Age of the load report; null without one. */
  readonly loadAgeMs: number | null
  /** Absent or null: the peer has not refused this node lately. */
  readonly refusal?: PeerRefusal | null
  /** Share, 0–1, of the query's tables that the peer recently read for this node. */
  readonly warmTables?: number
}

export type CopyView = LocalView | PeerView

/** The time that a read is expected to take at a copy. */
export interface AnswerEstimate {
  /** The round trip to the copy. */
  readonly distanceMs: number
  /** The round trip to the primary, for the position that a replica must have. */
  readonly questionMs: number
  /** The wait until the replica has that position. */
  readonly lagMs: number
  /** This node's waits for its own CPU: to forward the read, or for others because it stays. */
  readonly cpuWaitMs: number
  /** The wait behind other statements of this node. */
  readonly queueMs: number
  /** The time of the read itself. */
  readonly serviceMs: number
  /** The sum of the other figures. */
  readonly totalMs: number
}

/** A peer that forbids queries of this node, or only those that write. */
export interface PeerRefusal {
  readonly action: 'queries' | 'writes'
  /** Answer of the peer, which names the peer and its rule. */
  readonly reason: string
}

export interface Explanation {
  readonly strategy: string
  /** One sentence for people: "Local CPU 85% exceeds threshold 80%". */
  readonly reason: string
  /** Whether the query leaves because this node is overloaded, or its copy unfit. */
  readonly isShortage: boolean
  /** The failover chain, then by score, then by name. */
  readonly candidates: readonly CandidateExplanation[]
  /** The estimates by PeerId; present with `candidates` where they order the copies. */
  readonly estimates?: ReadonlyMap<string, AnswerEstimate>
  /** Null unless the node shares its load with healthy peers. */
  readonly share: LoadShare | null
  /** Present if prices took part in the decision (price/cheapest.ts). */
  readonly price?: RoutePrice
  /** The query's price at this node; present if `candidates` have theirs. */
  readonly localPrice?: CandidatePrice
}

export interface LoadShare {
  /** Share of reads, 0–1, that goes to peers at this load. */
  readonly forwardedRatio: number
  /** True if this query stayed here. */
  readonly isKept: boolean
}

/** No healthy or degraded peer was left: only ejected ones, or only overloaded ones. */
export type LastResort = 'all-ejected' | 'all-overloaded'

interface Decided {
  /** Null also if no peer was left at all. Feeds counters. */
  readonly lastResort: LastResort | null
  readonly explanation: Explanation
}

export type Decision = Decided &
  (
    | { readonly kind: 'local' }
    /** Runs here with a warning: no better peer, or this query belongs to the share that stays. */
    | { readonly kind: 'local-overloaded' }
    | {
        readonly kind: 'forward'
        /** PeerIds in failover order, the chosen one first; never empty. */
        readonly chain: readonly string[]
        readonly latencyMs: number | null
        /** Absent if the query leaves only for a price. */
        readonly obstacle?: ObstacleCode | undefined
        /** The chosen peer is overloaded too, but much faster than this node. */
        readonly isRelief: boolean
        /** How the query runs here if no peer answers; null if it cannot run here. */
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
