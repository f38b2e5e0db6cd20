/** The account of one failover. */

/** One thing that a node held, and where it went. */
export interface FailoverPart {
  /** Reads and sessions are those of the reporting node's own clients. */
  readonly kind: 'writes' | 'leadership' | 'lease' | 'sessions' | 'reads'
  /** The database or the lease; null for the leadership, and for leases that are unknown. */
  readonly name: string | null
  /** The nodes that have it now; none if it has not moved. */
  readonly to: readonly string[]
  /** Time from the first sign of trouble to the move; null without a move, or an earlier sign. */
  readonly afterMs: number | null
  /** Why it has not moved; null if it has. */
  readonly why: string | null
  /** Number of sessions, or of the reads that the node answered in the last 30 to 60 s. */
  readonly count?: number
  /** Share of these reads in all reads of the database, from 0 to 1. */
  readonly ratio?: number
}

export interface Account {
  readonly peerId: string
  /** False if its writes were taken over although the mesh did not declare the node failed. */
  readonly hasFailed: boolean
  readonly parts: readonly FailoverPart[]
}

/** `planned`: a handover or switchover. `stuck`: nobody is going to take the writes. */
export type WritesFinding =
  { readonly kind: 'planned' | 'taken' } | { readonly kind: 'stuck'; readonly why: string }
