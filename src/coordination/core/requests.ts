/** Requests of nodes to the leader of the coordination group, and its answers. */
import type { Command, CommandReply } from './commands.ts'
import type { AgreedValue } from './types.ts'
import type { ClaimState, LeaseView } from '../leases/core/types.ts'

/** A request to the leader. */
export type CoordinationRequest =
  | { readonly kind: 'command'; readonly command: Command }
  | { readonly kind: 'renew'; readonly claimIds: readonly string[] }
  | { readonly kind: 'leases' }
  | { readonly kind: 'values'; readonly prefix: string }

export type CoordinationAnswer =
  | { readonly kind: 'reply'; readonly reply: CommandReply }
  | { readonly kind: 'renewed'; readonly states: readonly ClaimState[] }
  | { readonly kind: 'leases'; readonly leases: readonly LeaseView[] }
  | { readonly kind: 'values'; readonly values: readonly AgreedValue[] }
  /** The receiver does not lead. It names the leader, if it knows one. */
  | { readonly kind: 'not-leader'; readonly leaderPeerId: string | null }
  /** Too many requests wait at the leader. */
  | { readonly kind: 'busy' }
