/** The cluster keys of the members, as operators see them. */

export interface KeysView {
  /** Keys of this node, the one in use first. */
  readonly fingerprints: readonly string[]
  readonly removed: readonly string[]
  /** Held keys that were in use before, and are yet to be removed. */
  readonly retired: readonly string[]
  /** Held keys that were never in use. Of a key in neither list, the node does not know. */
  readonly unused: readonly string[]
  /** The other members; empty when they were not asked. */
  readonly members: readonly KeysMemberView[]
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
