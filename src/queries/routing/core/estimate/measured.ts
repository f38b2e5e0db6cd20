/** The figures from which estimates are made (estimate.ts). */
import type { PeerView } from '../types.ts'
import type { Pace } from '../record/pace-fit.ts'

/** The statements of this node's clients at one copy. */
export interface NodeStatements {
  /** Statements that run there. */
  count: number
  /** Sessions that wait for a connection there. */
  connecting: number
  /** The recent time of a statement there. */
  recentMs: number
  /** The recent time that a session has needed to get a connection there. */
  connectMs: number
}

/** This node's measurements of the copies, for one read. */
export interface Measured {
  /** The usual time of the read without a queue. */
  readonly usualMs: number
  /** The CPU time that this node needs to forward a read. */
  readonly forwardMs: number
  /** The shortest recent round trip on the way that the read would take; null if unmeasured. */
  readonly distanceMsTo: (peer: PeerView) => number | null
  readonly paceAt: (peerId: string) => Pace
  readonly statementsAt: (peerId: string) => Readonly<NodeStatements>
  /** The round trip for which a replica waits for the primary's position; 0 if it need not. */
  readonly questionMs: number
  /** The time that a starved node needs for its questions before a read at a replica. */
  readonly starvedWaitMs?: number
  /** The other reads that wait for that position. */
  readonly waitingForPosition: number
  readonly lagWaitMsAt: (peerId: string) => number
  /** The number of local cores if statements occupy them all; otherwise null. */
  readonly fullCores: number | null
}
