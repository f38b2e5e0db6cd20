/** Members, their events and the paths to them, as operators see them. */
import type {
  Evidence,
  MemberEventType,
  MemberRecord,
  MemberState,
  PathFinding,
} from './core/types.ts'
import type { LatencySummary } from '../latency/core/latency-window.ts'
import type { PeerStatus } from '../latency/core/peer-status.ts'
import type { LoadView } from '../load/views.ts'

/** A member record without its key bytes, which JSON cannot hold. */
export type MemberRecordView = Omit<MemberRecord, 'datagramPublicKey'>

export interface NameConflictEventView {
  readonly type: 'name-conflict' | 'name-conflict-ended'
  readonly atWallMs: number
  readonly reason: string
  readonly name: string
  /** PeerId of the member that keeps the name; null when nobody has it any more. */
  readonly keeper: string | null
  /** PeerIds of the members that are shown with the end of their PeerId. */
  readonly others: readonly string[]
}

export interface MemberEventView {
  readonly type: MemberEventType
  /** Present for an application node, whose coming and going is routine. */
  readonly isApplication?: true
  readonly atWallMs: number
  readonly record: MemberRecordView
  /** See `MemberView.name`. */
  readonly name: string
  /** Name of the member that reported this, or its PeerId. */
  readonly from: string
  readonly reason: string
  readonly sinceProbeMs: number | null
  /** Evidence for suspected, failed and removed members. */
  readonly evidence: Evidence | null
  /**
   * Name of the first member that suspected it; `confirmedBy` came to the same result
   * independently.
   */
  readonly suspectedBy: string | null
  readonly confirmedBy: readonly string[]
  /**
   * For failed members: from the start of the first probe to the suspicion, at the member that
   * declared the failure; null when unknown.
   */
  readonly probeMs: number | null
  /**
   * For failed and refuted members: how long the suspicion lasted, at the member that declared it
   * or here.
   */
  readonly suspicionMs: number | null
}

/**
 * Lifeguard's score of the node's own health: 0 is healthy. At `max` the node waits `max` + 1 times
 * as long before it suspects another.
 */
export interface LocalHealthView {
  readonly score: number
  readonly max: number
}

export interface MemberView {
  /** Has the addresses at which this node reaches the member, the one in use first. */
  readonly record: MemberRecordView
  /**
   * The shown name: `record.name`, or `record.name~abc123` while an older member has the same name.
   */
  readonly name: string
  readonly local: boolean
  readonly state: MemberState
  readonly stateSinceWallMs: number
  readonly suspectedBy: readonly string[]
  /** Present for an application node that does not answer. The mesh soon forgets it. */
  readonly isDispensable?: true
  readonly status: PeerStatus
  readonly latency: LatencySummary | null
  readonly load: (LoadView & { readonly ageMs: number }) | null
  /** True when another member has the same name. */
  readonly nameConflict: boolean
  /**
   * How far this node's clock is ahead of the member's, from its load snapshots; negative when
   * behind. Null or absent without a snapshot.
   */
  readonly clockAheadMs?: number | null
  /** True when this node's peer lists refuse the member. */
  readonly denied: boolean
  /** End of the probation of a member that answers again after it had failed; null without one. */
  readonly probationUntilWallMs: number | null
  /** Present during a probation: why the member had failed. */
  readonly probationReason?: string
  /** Present for a failed member whose process may still exist, but hangs. */
  readonly mayHang?: true
  /** Present while two processes use the member's identity: the `host:port` of each. */
  readonly sharedBy?: readonly string[]
  /** True when the member fails and returns repeatedly. */
  readonly flapping: boolean
  /** Name of the node where an operator removed the member; null for all others. */
  readonly removedBy: string | null
  /** How this node reaches the member; null for itself. */
  readonly path: PathFinding | null
}

/** A member that answers again after a failure, and is still avoided. It may be this node. */
export interface ProbationView {
  readonly name: string
  readonly local: boolean
  readonly untilWallMs: number
  readonly reason: string
}

export interface PathView {
  readonly peerId: string
  readonly name: string
  readonly state: MemberState
  readonly finding: PathFinding
  readonly sinceWallMs: number
  /** `host:port` for datagrams. */
  readonly udp: string
  /** Multiaddr for connections; null without one. */
  readonly tcp: string | null
  readonly lastAckWallMs: number | null
  readonly lastHeardWallMs: number | null
  readonly lastIndirectWallMs: number | null
  readonly lastStreamWallMs: number | null
  readonly lostInARow: number
  /**
   * True when this node's peer lists refuse the member. Lost probes then say nothing about the
   * path.
   */
  readonly denied: boolean
}

export interface ReachabilityView {
  /** Name of this node. */
  readonly name: string
  readonly peerId: string
  /** Degraded paths first, failed members last. */
  readonly paths: readonly PathView[]
  /** Reports of the other members; null when they were not asked. */
  readonly mesh: MeshReachabilityView | null
}

export interface MeshReachabilityView {
  /** Members that answered, this node included. */
  readonly answered: number
  /** Members that are up but did not answer. */
  readonly silent: ReadonlyArray<{
    readonly peerId: string
    readonly name: string
    readonly problem: string
  }>
  /** Paths between members that are up, except direct and unknown ones. */
  readonly degraded: readonly DegradedPathView[]
  /** Degraded paths that are not listed. */
  readonly omitted: number
}

export interface DegradedPathView {
  readonly from: string
  readonly to: string
  readonly finding: PathFinding
  /** How long the finding has held. */
  readonly forMs: number
  readonly lostInARow: number
}

export interface ForceLeaveView {
  readonly peerId: string
  readonly name: string
  /** True when the member had already left or been removed. */
  readonly wasGone: boolean
}
