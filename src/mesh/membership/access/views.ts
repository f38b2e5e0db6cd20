/** Views of invitations, cluster keys and lists of peers, which decide who may take part. */
import type { PeerAction } from './core/peer-rules.ts'

export interface PeersView {
  readonly entries: ReadonlyArray<{
    readonly list: 'allow' | 'deny'
    readonly peerId: string
    readonly name: string
    readonly source: 'option' | 'command'
  }>
  /** True when the allow list is not empty, so that all other peers are refused. */
  readonly isExclusive: boolean
  /** Members that this node refuses. */
  readonly refused: readonly PeerVerdictView[]
  /** What admitted peers may do here. Absent at a node of version 0.2, where they may do all. */
  readonly permissions?: ReadonlyArray<{
    readonly action: PeerAction | 'messages'
    /** Type of the messages that the rule covers; absent for a rule for all types. */
    readonly type?: string
    readonly allowed: 'all' | 'none' | readonly PeerVerdictView[]
  }>
}

export interface PeerVerdictView {
  readonly peerId: string
  readonly name: string
}

export interface KeysView {
  /** Keys of this node, the one in use first. */
  readonly fingerprints: readonly string[]
  readonly removed: readonly string[]
  /** The other members; empty when they were not asked. */
  readonly members: readonly KeysMemberView[]
}

export interface InvitationView {
  /** 16 hexadecimal digits, which are no secret. */
  readonly id: string
  /** The invitation itself, for `rdb start --join`; null in a list. */
  readonly invitation: string | null
  /** Arguments of `rdb` that start a node with the invitation; null in a list. */
  readonly command: readonly string[] | null
  /** `host:port` of this node, as the invited node will try them. */
  readonly addresses: readonly string[]
  readonly expiresWallMs: number
  /** True when the node listens on loopback, so that only nodes of its host can join. */
  readonly isLocalOnly: boolean
}

export interface JoinView {
  /** The member that answered. */
  readonly peerId: string
  readonly name: string
  readonly address: string
  /** Running members known after the join, this node included. */
  readonly members: number
}

export interface KeysMemberView {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  /** Keys of the member, the one in use first; null when it did not answer. */
  readonly fingerprints: readonly string[] | null
  /** Why the member did not answer; null when it did. */
  readonly problem: string | null
  /** Whether the member has the keys of this node and uses the same one. */
  readonly agrees: boolean
}

/** Nodes at which a change of a user has arrived. */
export interface UserChangeView {
  /** The other members, by name. */
  readonly members: readonly UsersMemberView[]
}

export interface UsersMemberView {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  /** Whether the member knows the same users as this node. */
  readonly agrees: boolean
  /** Why it does not; null when it does. */
  readonly problem: string | null
}
