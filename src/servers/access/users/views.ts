/** The outcome of a change of users, as operators see it. */

/** Shows which members have received a change of a user. */
export interface UserChangeView {
  /** The other members, sorted by name. */
  readonly members: readonly UsersMemberView[]
}

export interface UsersMemberView {
  readonly peerId: string
  readonly name: string
  readonly isUp: boolean
  /** Whether the member knows the same users as this node. */
  readonly agrees: boolean
  /** Why the member does not agree; null when it does. */
  readonly problem: string | null
}
