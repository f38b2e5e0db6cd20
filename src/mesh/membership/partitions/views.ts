/** Partitions and the quorum, as operators see them. */
import type { MinorityPolicy } from './core/quorum.ts'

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

export interface PartitionStatusView {
  readonly partition: string
  readonly sinceWallMs: number
  /** Members here, this node included. */
  readonly reachable: number
  /** Members that were lost and have not returned. */
  readonly away: number
  /** The largest number of members lost at one time. */
  readonly lost: number
}

export interface QuorumStatusView {
  readonly hasQuorum: boolean
  /** Members here, this node included. */
  readonly reachable: number
  /** Expected members: reachable and failed ones, without those that left or were removed. */
  readonly known: number
  readonly needed: number
  readonly policy: MinorityPolicy
}
