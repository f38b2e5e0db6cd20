import type { Consistency } from '../base/core/consistency.ts'
import type { Log } from '../base/log.ts'
import type { Clock } from '../base/time/clock.ts'
import type { AskedPosition } from '../engines/engine.ts'
import type { CommitQuestion, Commits } from '../engines/postgres/commits/recent-commits.ts'
import type { PeerStatus } from '../mesh/latency/core/peer-status.ts'
import type { Member, PrimaryInUse } from '../mesh/membership/core/types.ts'
import type { Census } from './copies/outage/outage.ts'
import type { RemoteCopiesDeps } from './copies/remote-copies.ts'
import type { Tunnels } from './tunnels/tunnels.ts'
import type { WriterDeps } from './writer/writer.ts'

/** A database's settings for what reads through this node must see. */
export interface ReadSettings {
  readonly consistency?: Consistency
  readonly transactionReads?: 'session'
}

/** Dependencies that all databases of a node share. */
export interface DatabaseDeps extends RemoteCopiesDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  /** Whether a drill pins the load of this node. */
  readonly isInDrill?: () => boolean
  /**
   * Whether this host is really short of CPU: statements queue for its cores, or its CPU usage is
   * above the database's threshold. A queue shows a surge at once, and the CPU usage after 0.7 s.
   */
  readonly isStarved?: (database: string) => boolean
  /** Whether this node counts as overloaded, and not because of a drill. */
  readonly isPressed?: () => boolean
  /** The health of a member for queries on a database, over the route that they take. */
  readonly statusOf: (member: Pick<Member, 'state' | 'signed'>, database: string) => PeerStatus
  /** The shortest recent round trip to a peer; undefined if it has not been measured. */
  readonly roundTripMsTo?: (peerId: string) => number | undefined
  /** Asks a peer's primary for its position. Never rejects. */
  readonly askPosition: (
    primary: PrimaryInUse,
    database: string,
    mayBeShared?: boolean,
  ) => Promise<AskedPosition | null>
  /** Whether a peer's node is known to have stopped, unlike one that merely does not answer. */
  readonly hasStopped?: (peerId: string) => boolean | 'unknown'
  readonly censusOf: (database: string) => Census
  /** Asks a peer for the position of its primary's last commit. Never rejects. */
  readonly askCommitted: (peerId: string, database: string) => Promise<string | null>
  /** Asks a peer how far its copy has got. Never rejects. */
  readonly askShown?: (peerId: string, database: string) => Promise<string | null>
  /** Asks a peer for `Copy.answersInTime`. Never rejects. */
  readonly askInTime?: (peerId: string, database: string) => Promise<boolean>
  /** Asks a peer for `Copy.reaches`. Never rejects. */
  readonly askReached: (
    peerId: string,
    database: string,
    position: string,
  ) => Promise<boolean | null>
  /** Asks a peer for `Copy.commitsFor`. Never rejects. */
  readonly askCommits?: (
    peerId: string,
    database: string,
    question: CommitQuestion,
  ) => Promise<Commits | null>
  /** Puts another question to a peer's copy. Null without an answer. Never rejects. */
  readonly askAbout?: (peerId: string, database: string, about: string) => Promise<string | null>
  readonly tunnels: Pick<Tunnels, 'take'>
  /** Whether the node has the entry `*`, and so may open a database after its start. */
  readonly discovers?: boolean
  /** Time between two load reports. */
  readonly reportIntervalMs: number
  /** End of the start-up phase, in which this node measures the members that it has met. */
  readonly startingUntilMs: number
  readonly total: { waitingWrites: number }
  /** Called when the local copy or the choice of the primary has changed by itself. */
  readonly onChange: () => void
  readonly onReplaced?: WriterDeps['onReplaced']
  /** Runs a callback at the end of the event loop's turn. */
  readonly defer?: ((callback: () => void) => void) | undefined
  readonly clock: Clock
  readonly log: Log
}
