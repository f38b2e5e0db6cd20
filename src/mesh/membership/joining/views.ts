/** Invitations and joins, as operators see them. */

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
