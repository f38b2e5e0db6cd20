/** Commands that change the agreed state, their replies, and the state as a whole. */
import type { AgreedValue, ValueChange } from './types.ts'
import type { Claim, ClaimState } from '../leases/core/types.ts'

export type RemovalCause = 'released' | 'expired'

/** A change of the agreed state. Its encoding is the data of a log entry. */
export type Command = {
  /**
   * 32 hexadecimal digits, chosen by the requester, so that a repeated command has no second
   * effect.
   */
  readonly id: string
  /** Wall time of the requester, shown to operators. */
  readonly atWallMs: number
} & (
  | { readonly kind: 'claim'; readonly claim: Claim }
  | {
      readonly kind: 'remove-claims'
      readonly claimIds: readonly string[]
      readonly cause: RemovalCause
    }
  | { readonly kind: 'change'; readonly change: ValueChange }
)

export type CommandReply =
  | { readonly kind: 'claim'; readonly state: ClaimState }
  | { readonly kind: 'removed' }
  | { readonly kind: 'changed'; readonly version: number }
  /** The value has this version, not the one that the change requires; 0 if there is no value. */
  | { readonly kind: 'conflict'; readonly version: number }
  /** The change would exceed a limit, which `reason` names in one sentence. */
  | { readonly kind: 'full'; readonly reason: string }

/** The effect of an applied command. */
export type StateChange =
  | { readonly kind: 'lease-held'; readonly claim: Claim; readonly token: number }
  | { readonly kind: 'claim-waits'; readonly claim: Claim }
  | {
      readonly kind: 'claim-removed'
      readonly claim: Claim
      readonly cause: RemovalCause
      readonly wasHeld: boolean
    }
  | { readonly kind: 'value-changed'; readonly key: string; readonly version: number }

/** A claim with the log index of its entry, which is its fencing token. */
export interface QueuedClaim {
  readonly claim: Claim
  readonly token: number
  /** Unix time in ms at which the claim got the lease; 0 while it waits. */
  readonly heldSinceWallMs: number
}

/** The reply to a change that was applied, or refused by its condition. */
export interface RememberedChange {
  readonly commandId: string
  readonly reply: Extract<CommandReply, { kind: 'changed' | 'conflict' }>
}

/** The whole agreed state. */
export interface CoordinationSnapshot {
  /** All claims, sorted by token. */
  readonly claims: readonly QueuedClaim[]
  readonly values: readonly AgreedValue[]
  /** Ids of removed claims, the oldest first. */
  readonly removedClaimIds: readonly string[]
  /** The latest changes, oldest first. */
  readonly changes: readonly RememberedChange[]
}
