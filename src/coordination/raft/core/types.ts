/** The shapes that a consensus machine exchanges with its driver and with other voters. */

/** A member that holds a copy of the agreed log and votes. */
export interface Voter {
  /** Created together with the log, so that a node that lost its disk returns with another id. */
  readonly id: string
  /** PeerId of the node that holds the copy. */
  readonly peerId: string
}

/**
 * The members of the group. A learner receives the log, but does not vote or count for a quorum.
 */
export interface Configuration {
  readonly voters: readonly Voter[]
  readonly learners: readonly Voter[]
}

export interface Position {
  readonly index: number
  readonly term: number
}

export type Entry = Position &
  (
    | { readonly kind: 'command'; readonly data: Uint8Array }
    | { readonly kind: 'configuration'; readonly configuration: Configuration }
    /** The first entry of each leader, which commits those of earlier terms. */
    | { readonly kind: 'start' }
  )

/** Replaces the log up to its position. */
export interface Snapshot extends Position {
  readonly configuration: Configuration
  /** The state after the last entry that the snapshot replaces. */
  readonly data: Uint8Array
}

/**
 * The term and vote of a voter. They are saved, because it could otherwise vote twice in a term.
 */
export interface Ballot {
  readonly term: number
  /** Id of the voter that got the vote in this term. */
  readonly votedFor: string | null
}

/** The state that a voter reads from disk at its start. */
export interface SavedState {
  readonly ballot: Ballot
  readonly snapshot: Snapshot
  /** Entries after the snapshot, without a gap. */
  readonly entries: readonly Entry[]
}

/**
 * Reasons for an election although the voters hear from a leader:
 * - `transfer`: the leader asked for it;
 * - `ended`: the leader's process has ended, and a quorum has proof.
 */
export type ElectionCause = 'transfer' | 'ended'

interface Envelope {
  readonly from: string
  readonly to: string
  /** The sender's term, or in a pre-vote the term that it would campaign for. */
  readonly term: number
}

export type Message = Envelope &
  (
    | {
        readonly kind: 'append'
        /** Position of the entry before the first. */
        readonly previous: Position
        readonly entries: readonly Entry[]
        readonly commit: number
      }
    | {
        readonly kind: 'append-reply'
        readonly isAccepted: boolean
        /** Last matching entry of an accepted append, or the refused index. */
        readonly index: number
        /**
         * Position where the logs may still agree, if the append was refused (end of thesis 3.5).
         */
        readonly hint: Position | null
      }
    | {
        readonly kind: 'heartbeat'
        readonly commit: number
        /**
         * Latest round for reads: a reply proves that this leader still led when the round began.
         */
        readonly round: number
        /** Run of the leader's process. Proof that the process has ended must name this run. */
        readonly run: string
      }
    | { readonly kind: 'heartbeat-reply'; readonly round: number }
    | {
        readonly kind: 'vote' | 'pre-vote'
        readonly last: Position
        readonly cause: ElectionCause | null
        /** With the cause `ended`: the run of the leader's process that has ended. */
        readonly endedRun: string | null
      }
    | { readonly kind: 'vote-reply' | 'pre-vote-reply'; readonly isGranted: boolean }
    | { readonly kind: 'snapshot'; readonly snapshot: Snapshot }
    /** Asks the receiver to campaign at once. */
    | { readonly kind: 'take-over' }
  )

/** Reasons to refuse a command. A refused command leaves no trace. */
export type Refusal =
  | 'not-leader'
  /** Too many bytes wait to be committed. */
  | 'overloaded'
  /** The leadership is passing to another voter. */
  | 'transferring'
  /** An earlier change, or the first entry of this leader, is not committed yet. */
  | 'too-early'
  /** The change touches more than one voter, or leaves none. */
  | 'too-much'
  /** The voter must join as a learner first, and catch up. */
  | 'behind'
  /** No voter or learner has this id. */
  | 'unknown'

export type ConsensusEffect =
  /**
   * Write all parts to disk, sync, then call `handleSaved(number)`. Write saves one after the
   * other; each must be on disk completely or not at all.
   */
  | ({ readonly kind: 'save'; readonly number: number } & Save)
  /** Send the message once the save with this number is on disk, or at once if it is 0. */
  | { readonly kind: 'send'; readonly message: Message; readonly afterSave: number }
  /**
   * The command is the entry at this position. It is agreed when `apply` brings an entry with this
   * index and term, and lost when `apply` brings one with this index and another term.
   */
  | { readonly kind: 'proposed'; readonly index: number; readonly term: number }
  | { readonly kind: 'refused'; readonly reason: Refusal }
  /** Apply these committed entries. They come in order, each once in a run. */
  | { readonly kind: 'apply'; readonly entries: readonly Entry[] }
  /** Replace the state by the one in the snapshot. */
  | { readonly kind: 'restore'; readonly snapshot: Snapshot }
  /** Reads up to this number may run once `index` is applied (thesis 6.4). */
  | { readonly kind: 'read-ready'; readonly number: number; readonly index: number }
  /** This voter does not lead: ask the next leader to confirm all waiting reads. */
  | { readonly kind: 'reads-failed' }
  /** `leader` is null while this voter knows none. */
  | { readonly kind: 'leader-changed'; readonly term: number; readonly leader: string | null }

/** The changes of one save. Unchanged parts are null, or an empty list of entries. */
export interface Save {
  /** Always present together with a snapshot. */
  readonly ballot: Ballot | null
  /** Replaces the whole log. Only `entries` follow it. */
  readonly snapshot: Snapshot | null
  /** Replace all entries with the same or a higher index. */
  readonly entries: readonly Entry[]
}
