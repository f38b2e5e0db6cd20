/** The events of a node, as `/reedbase/control/1.0` carries them. */
import type { Evidence, MemberEventType, MemberRecord } from '../../mesh/membership/core/types.ts'

/** A member record without its key bytes, which JSON cannot hold. */
export type MemberRecordView = Omit<MemberRecord, 'datagramPublicKey' | 'labels'> & {
  /** Absent at a node of version 0.2. */
  readonly labels?: MemberRecord['labels']
}

export type EventView = MemberEventView | MeshEventView
/** Events that do not concern a single member. */
export type MeshEventView =
  | RestartEventView
  | PartitionEventView
  | QuorumEventView
  | NameConflictEventView
  | RoutingEventView
  | CoordinationEventView

export function isMemberEvent(event: EventView): event is MemberEventView {
  return 'record' in event
}

export interface PartitionEventView {
  /** `partition-ended`: the lost members have left or are not expected back. */
  readonly type: 'partition-suspected' | 'partition-healed' | 'partition-ended'
  readonly atWallMs: number
  readonly reason: string
  /** Identifies the partition in the logs of this node. */
  readonly partition: string
  /** Members on this side at the time of the event, this node included. */
  readonly reachable: number
  /** Members on the other side: found so far at first, the largest number at the end. */
  readonly lost: number
  /** Time since the first member was lost; null while the partition lasts. */
  readonly durationMs: number | null
}

export interface QuorumEventView {
  readonly type: 'quorum-lost' | 'quorum-regained'
  readonly atWallMs: number
  readonly reason: string
  readonly reachable: number
  readonly known: number
  /** Members that must be reachable. */
  readonly needed: number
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
  readonly atWallMs: number
  readonly reason: string
  /** The ejected or returned peer; null for a hotspot. */
  readonly peerId: string | null
  /** The hot database, and `table` if one table is hot; null for an ejection and for a hot node. */
  readonly database: string | null
  readonly table: string | null
}

/** Progress of a rolling restart. Every node reports it. */
export interface RestartEventView {
  readonly type:
    | 'restart-began'
    | 'node-restarting'
    | 'node-restarted'
    | 'restart-done'
    /** A node failed, or an operator cancelled the restart. */
    | 'restart-stopped'
  readonly atWallMs: number
  readonly reason: string
  /** The node that the event concerns; null for the restart as a whole. */
  readonly peerId: string | null
  /** Id of the restart. */
  readonly restart: string
  /** Number of nodes that have returned, out of `nodes`. */
  readonly restarted: number
  readonly nodes: number
}

/** Changes of the coordination group, and leases of this node. */
export interface CoordinationEventView {
  readonly type:
    | 'leader-elected'
    | 'leader-lost'
    | 'group-founded'
    | 'group-joined'
    | 'group-recovered'
    | 'lease-acquired'
    | 'lease-lost'
  readonly atWallMs: number
  readonly reason: string
  /** The present or former leader; otherwise null. */
  readonly peerId: string | null
  /** Name of the lease; otherwise null. */
  readonly lease: string | null
}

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
