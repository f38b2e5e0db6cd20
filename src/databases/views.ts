/** Databases and their copies, as operators see them. */
import type { PeerStatus } from '../mesh/latency/core/peer-status.ts'
import type { ReportedForecast } from '../mesh/load/core/types.ts'
import type { MemberState } from '../mesh/membership/core/types.ts'

export interface CopyProblemView {
  readonly reason: string
  readonly nextStep: string
}

export const COPY_ACTIVITIES = [
  /** A source that may be followed. */
  'serving',
  /** A source that the mesh does not use: a second one, or one that waits for coordination. */
  'unused',
  /** A follower that hashes its files after a start. */
  'checking',
  /** A follower without a first state. */
  'fetching',
  'following',
  /** A follower with a problem that lasts, and no progress. */
  'stuck',
  /** A follower that keeps its data, because those of its source do not come from them. */
  'refusing',
  /** A follower that serves nothing, because its files are damaged. */
  'mending',
] as const

/** A copy of a DuckDB file or of data files that follows another, or is followed. */
export interface ReplicationView {
  readonly part: 'source' | 'follower'
  readonly activity: (typeof COPY_ACTIVITIES)[number]
  /** Null, like `epoch` and `sequence`, for a follower that serves no state. */
  readonly identity: string | null
  readonly epoch: number | null
  /** The served state; for a source, the last that a follower has asked for. */
  readonly sequence: number | null
  /** Null for a source, and if unknown. */
  readonly lagMs: number | null
  /** Null unless a state is being put together. */
  readonly progress: { readonly doneBytes: number; readonly totalBytes: number } | null
  /** Since the copy was opened, after compression. */
  readonly sentBytes: number
  readonly receivedBytes: number
  /** Null for a source that has taken no state since its start. */
  readonly diskBytes: number | null
  readonly problem: CopyProblemView | null
  /** Absent unless the primary has the setting `failover=auto` or `sync=1`. */
  readonly takeover?: TakeoverView | undefined
  /** Paths of the files with commits that a takeover has left behind; absent without any. */
  readonly unmerged?: readonly string[] | undefined
  /** Present at a source with an archive, and at a follower that has trouble with one. */
  readonly archive?: ArchiveView | undefined
}

export interface ArchiveView {
  readonly url: string
  /** False until this node has found or written a state there, and while it is lost or newer. */
  readonly hasState: boolean
  /** Time since the archive last had every commit; without a state, since this node began. */
  readonly ageMs: number
  /** Bytes of blocks that this node has uploaded since it became the source. */
  readonly sentBytes: number
  readonly problem: { readonly reason: string; readonly nextStep: string } | null
}

/** The takeover of a database's writes, as one of its copies knows it. */
export interface TakeoverView {
  readonly failover: 'auto' | 'manual'
  readonly sync: 0 | 1
  readonly withoutFollower: 'continue' | 'block'
  /** Name of the follower that has every acknowledged write; null without one. */
  readonly synchronousFollower: string | null
  /** Why the settings are not in force; null if they are. Only the primary knows it. */
  readonly refusal: string | null
  /** Why nobody would take over by itself if the primary died now; null if a follower would. */
  readonly obstacle: string | null
}

/** A row of the table `copies`. */
export interface ReplicatedCopyView extends ReplicationView {
  readonly database: string
  readonly node: string
  readonly peerId: string
}

/** The outcome of `rdb db:verify`. */
export interface VerificationView {
  readonly database: string
  readonly hasDifferences: boolean
  /** Whether every copy was compared. */
  readonly isComplete: boolean
  readonly copies: readonly VerifiedCopyView[]
}

export interface VerifiedCopyView {
  readonly node: string
  readonly peerId: string
  readonly part: 'source' | 'follower' | 'plain'
  /** `reference`: the others are compared with it. `damaged`: its files are not its own state. */
  readonly verdict: 'reference' | 'equal' | 'differs' | 'damaged' | 'not-compared' | 'unreachable'
  readonly sequence: number | null
  readonly digest: string | null
  readonly hashedBytes: number
  /** Null if the verdict says it all. */
  readonly note: string | null
}

export type VerificationProgress =
  | { readonly kind: 'hashing'; readonly doneBytes: number; readonly totalBytes: number }
  | { readonly kind: 'done'; readonly view: VerificationView }

/** A copy on this node, as its status shows it. */
export interface LocalCopyView {
  readonly name: string
  readonly role: string
  /** True for a folder or a DuckDB file that follows no primary; otherwise absent. */
  readonly isReadOnly?: true
  readonly engine: string
  readonly ready: boolean
  /** See `NodeView.lagMs`. */
  readonly lagMs: number | null
  /** Why the copy does not answer, or has old data; null if all is well. */
  readonly problem: CopyProblemView | null
  /** Absent unless the copy is a source or a follower. */
  readonly replication?: ReplicationView
  /** Why a primary with `failover=auto` or `sync=1` refuses writes; otherwise absent. */
  readonly writeProblem?: CopyProblemView
  /** The size of a DuckDB primary's log, from 64 MiB on; otherwise absent. */
  readonly longLogBytes?: number
  /** True for a follower of a database that takes writes; otherwise absent. */
  readonly followsWrites?: true
  /** Says how a handover has made the copy differ from the node's settings. */
  readonly handover?: string
}

export interface PromotionView {
  readonly database: string
  /** Name of the node that takes the writes. */
  readonly node: string
  /** The database is a DuckDB file, and not on a server. */
  readonly isCopy?: true
  /** `node` is the address of a listed server. */
  readonly isListed?: true
  /** The handover still runs. */
  readonly isPending?: true
}

export interface RefusedPrimaryView {
  readonly database: string
  /** Name of the node beside the server. */
  readonly node: string
  /** True for a source of followers; absent for a PostgreSQL server. */
  readonly isSource?: true
  readonly reason: string
  readonly nextStep: string
}

/** A database of the mesh, as this node knows it. */
export interface DatabaseView {
  readonly name: string
  /** Path on this node; null when it does not serve the database. */
  readonly path: string | null
  readonly copies: readonly DatabaseCopyView[]
  /** PeerIds of the members that `copies` leaves out, because their server is a listed one. */
  readonly peersBesideServers?: readonly string[]
  /** Tables that are not the same on all nodes, at most 20. */
  readonly differences: readonly TableDifferenceView[]
}

/** A table that is not the same in all copies of its database. */
export interface TableDifferenceView {
  readonly database: string
  readonly table: string
  /** The nodes, grouped by their content of the table. */
  readonly contents: ReadonlyArray<{
    /** First characters of the digest; null while it is unknown, and without the table. */
    readonly digest: string | null
    readonly isMissing: boolean
    readonly nodes: readonly string[]
  }>
  /** Time since which two of the copies are known to differ. */
  readonly sinceWallMs: number
  /** One sentence for people. */
  readonly summary: string
}

export interface DatabaseCopyView extends Pick<NodeView, 'isListed' | 'beside' | 'mayCancelReads'> {
  readonly peerId: string
  readonly node: string
  readonly isLocal: boolean
  readonly role: string
  /** True for a folder or a DuckDB file that follows no primary; otherwise absent. */
  readonly isReadOnly?: true
  readonly engine: string
  readonly ready: boolean
  /** See `NodeView.lagMs`. Absent for a primary, and if unknown. */
  readonly lagMs?: number
  /** Some settings for which reads avoid the PostgreSQL replica at a node; otherwise absent. */
  readonly otherSettings?: readonly string[]
}

export interface NodesView {
  readonly database: string
  readonly pingIntervalMs: number
  readonly thresholds: {
    readonly cpuPercent: number
    readonly memoryPercent: number
    readonly latencyMs: number
  }
  readonly nodes: readonly NodeView[]
  /** Absent if this node's clients have not read lately. */
  readonly reads?: ReadsView
  /** The shapes that have cost a PostgreSQL primary most; absent without any. */
  readonly statements?: readonly StatementCostView[]
}

/** The statements of one shape that this node's clients have sent since its start. */
export interface StatementCostView {
  readonly database: string
  /** The statement, with `?` for each value and `…` for each list of values. */
  readonly shape: string
  readonly calls: number
  readonly totalMs: number
  /** The part of `totalMs` that the calls at the primary took. */
  readonly primaryMs: number
  /** The share of the calls that ran at replicas. */
  readonly replicaRatio: number
  /** The most frequent reason why calls ran at the primary; null without one. */
  readonly stay: {
    readonly code: string
    readonly reason: string
    readonly nextStep: string
  } | null
}

/** The recent reads of this node's clients. Each ratio is a share of `total`, the largest first. */
export interface ReadsView {
  readonly windowMs: number
  readonly total: number
  readonly servers: ReadonlyArray<{
    readonly name: string
    readonly peerId: string
    readonly reads: number
    readonly ratio: number
  }>
  /** Short reads of PostgreSQL clients that reached their server through a peer; absent if none. */
  readonly shortThroughPeers?: number
  /** Present if reads have waited this long for the position of a far primary. */
  readonly questionMs?: number
  /** Why reads ran at the primary or at the local copy. */
  readonly stays: ReadonlyArray<{
    readonly code: string
    readonly reason: string
    readonly nextStep: string
    readonly reads: number
    readonly ratio: number
  }>
}

/** The share of reads that replicas answer, for all databases with a primary and other copies. */
export interface ReplicaReadsView {
  /** The share of the last 15 to 30 s; null without reads. */
  readonly ratio: number | null
  /** The main reason of the other reads in that time; null if there were none. */
  readonly stay: {
    readonly code: string
    readonly reason: string
    readonly nextStep: string
  } | null
  readonly stepMs: number
  /** The share in each step of the last five minutes, the oldest first. */
  readonly ratios: ReadonlyArray<number | null>
}

/** A PostgreSQL server to which this node connects itself. */
export interface ListedServerView extends NodeView {
  readonly database: string
  readonly ready: boolean
  /** The remedy for `statusReason`; null for a healthy server. */
  readonly nextStep: string | null
}

export interface NodeView {
  readonly name: string
  readonly peerId: string
  readonly type: 'local' | 'remote'
  /** True for a server of a URL with `servers=all`. Its name and `peerId` are its `host:port`. */
  readonly isListed?: true
  /** The peer beside a listed server, which reports the load of its host. */
  readonly beside?: { readonly name: string; readonly peerId: string }
  readonly state: MemberState
  readonly status: PeerStatus
  /** Why the status is not healthy; null when it is. */
  readonly statusReason: string | null
  readonly role: string
  /** Present for a PostgreSQL replica that may cancel long reads: see `hot_standby_feedback`. */
  readonly mayCancelReads?: true
  /** Present for a server of a Citus cluster. A standby has the role `replica`. */
  readonly citus?: 'coordinator' | 'worker' | undefined
  /** How far the copy is behind the primary. Null for a primary, and if unknown. */
  readonly lagMs: number | null
  readonly cpuPercent: number | null
  readonly memoryPercent: number | null
  readonly inFlight: number | null
  readonly overloaded: boolean
  readonly drill: boolean
  /** The forecast of the next 30 minutes; absent while the node has no trusted one. */
  readonly expected?: ReportedForecast
  readonly latencyMs: number | null
  /** Time of the peer's last answer or loss, or of the last load reading of the local node. */
  readonly lastCheckWallMs: number | null
  /** Whether the last check of the peer got no answer. */
  readonly timedOut: boolean
  /** Absent unless the copy is a source or a follower, and its node has answered lately. */
  readonly replication?: ReplicationView
  /** Sentences about takeover and unmerged files; absent without any. */
  readonly notes?: readonly string[]
}

export type TakeoverSettings = Pick<TakeoverView, 'failover' | 'sync' | 'withoutFollower'>
