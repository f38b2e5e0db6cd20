/**
 * The record that coordination keeps for a followed DuckDB database: who writes, in which epoch,
 * and which follower has every acknowledged write. It changes only by compare-and-set.
 *
 * The record is also the writer's lease. The writer may acknowledge for `LEASE_MS` after it has
 * asked for the record and found it unchallenged. So a follower that has seen one challenge stand
 * for that long knows that the writer has stopped, and a writer that still reaches a quorum keeps
 * its place by clearing the challenge.
 */
import type { WalPosition, StateVersion } from '../../core/state.ts'

export const LEASE_MS = 5_000

export interface NamedNode {
  readonly peerId: string
  readonly name: string
}

/** The settings `failover`, `sync` and `withoutFollower`. */
export interface Policy {
  readonly isAutomatic: boolean
  readonly isSynchronous: boolean
  /** Whether writes wait while no follower is synchronous. */
  readonly blocksAlone: boolean
  /**
   * With `failover=auto`: true if `sync=1` only follows from it, and false if the user has written
   * `sync=0`. Records of 0.9.0 lack it.
   */
  readonly isSyncImplied?: boolean | undefined
}

export const NO_POLICY: Policy = { isAutomatic: false, isSynchronous: false, blocksAlone: false }

/** The state from which a follower has taken over. The record lists them as `cuts`. */
export interface SwitchPoint extends Pick<StateVersion, 'epoch' | 'run' | 'sequence'> {
  readonly mark: WalPosition | null
  readonly nextEpoch: number
  /** The copy was listed, or the writer, so it had all that any client or follower has seen. */
  readonly isLossless: boolean
}

export interface WriterRecord {
  readonly epoch: number
  readonly writer: NamedNode
  /** The synchronous follower. */
  readonly follower: NamedNode | null
  readonly policy: Policy
  /** The settings of the node with `role=primary`, if a command has changed the policy since. */
  readonly configured?: Policy | undefined
  readonly isChallenged: boolean
  /** The last takeovers, the oldest first. */
  readonly cuts: readonly SwitchPoint[]
}

export const SWITCH_POINTS_MAX = 64

export function isInForce({ isAutomatic, isSynchronous }: Policy): boolean {
  return isAutomatic || isSynchronous
}

export function isSamePolicy(a: Policy, b: Policy): boolean {
  return (
    a.isAutomatic === b.isAutomatic &&
    a.isSynchronous === b.isSynchronous &&
    a.blocksAlone === b.blocksAlone &&
    a.isSyncImplied === b.isSyncImplied
  )
}

/** Turns `sync` on for `failover=auto`, unless the user has decided on it. */
export function withImpliedSync(policy: Policy): Policy {
  const isUndecided = !policy.isSynchronous && policy.isSyncImplied === undefined
  return policy.isAutomatic && isUndecided
    ? { ...policy, isSynchronous: true, isSyncImplied: true }
    : policy
}

/** The takeovers that have happened since a state. */
export function switchPointsSince(
  { cuts }: WriterRecord,
  { epoch }: Pick<StateVersion, 'epoch'>,
): SwitchPoint[] {
  return cuts.filter(({ nextEpoch }) => nextEpoch > epoch)
}

/** Whether a follower's state may have commits that a takeover has left behind. */
export function isBeyond(
  switchPoint: SwitchPoint,
  held: Pick<StateVersion, 'epoch' | 'sequence'>,
): boolean {
  if (held.epoch !== switchPoint.epoch) return held.epoch > switchPoint.epoch
  return !switchPoint.isLossless && held.sequence > switchPoint.sequence
}
