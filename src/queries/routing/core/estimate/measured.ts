/** The measurements from which estimate.ts predicts the response time of a read at each copy. */
import type { PeerView } from '../types.ts'
import type { Pace } from '../record/pace-fit.ts'

/** The statements of this node's clients at one copy. */
export interface NodeStatements {
  /** The number of statements that run at the copy. */
  count: number
  /** The number of sessions that wait for a connection to the copy. */
  connecting: number
  /** The recent time of a statement at the copy. */
  recentMs: number
  /** The recent time that a session has needed to get a connection to the copy. */
  connectMs: number
}

/** This node's measurements of the copies, for one read. */
export interface Measured {
  /** The usual time of the read without a queue. */
  readonly usualMs: number
  /** The CPU time that this node needs to forward a read. */
  readonly forwardMs: number
  /** The shortest recent round trip to a peer, on the route of this read; null if unmeasured. */
  readonly distanceMsTo: (peer: PeerView) => number | null
  readonly paceAt: (peerId: string) => Pace
  readonly statementsAt: (peerId: string) => Readonly<NodeStatements>
  /**
   * The round trip to ask the primary for its log position before a read at a replica; 0 if the
   * read does not need that position.
   */
  readonly questionMs: number
  /**
   * The recent time to fetch log positions before a read at a replica, while this node is short of
   * CPU; otherwise 0.
   */
  readonly starvedWaitMs?: number
  /** Whether the peer would check the freshness of the read, so that this node fetches nothing. */
  readonly isCheckedAt?: (peerId: string) => boolean
  /** The number of other reads that are waiting for the primary's log position. */
  readonly waitingForPosition: number
  readonly lagWaitMsAt: (peerId: string) => number
  /** The number of local cores if statements occupy them all; otherwise null. */
  readonly fullCores: number | null
}
