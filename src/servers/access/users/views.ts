/** The outcome of a change of users, as operators see it. */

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
