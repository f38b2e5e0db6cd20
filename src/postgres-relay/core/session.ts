/**
 * The machine of a relayed session. It takes the client's requests one at a time to a server that
 * fits them, and decides what follows a setback. ../relay-session.ts does the work of each state,
 * and asks for the next. Most work needs no wait: a warm request passes `reading`, `classifying`,
 * `reviewing` and `sending` in one call, and its answer bypasses the machine.
 *
 * Every way to `sending` and `passing` ends at the gate (databases/copies/gate.ts): without a
 * permit for its server, a request waits, moves or fails.
 *
 * A plain read of a session at rest takes a shorter way: `holding`, if it runs at a replica, and
 * `passing`. Anything but its usual answer ends these states, and the general way takes it over.
 */
import { assert } from '../../base/core/assert.ts'

export type State =
  /** No request waits at the node. The server may still be answering. */
  | 'idle'
  /** Holds a plain read until the replica is known to have what it must see. */
  | 'holding'
  /** Sends a plain read as it is, and waits for its answer. */
  | 'passing'
  /** Waits for the end of a pause of the database. */
  | 'paused'
  /** Waits until the connection takes messages. A replica gets one batch at a time. */
  | 'waiting'
  /** Finds out what a lost request does, and sends it again or fails it. */
  | 'judging'
  /** Makes a request of the next messages, with the hints that hold for it. */
  | 'reading'
  /** Replaces what a read-only user may not run. */
  | 'screening'
  /** Answers for a block that was lost: 40001 once, and then 25P02 until the client ends it. */
  | 'answering'
  /** Finds the kind of server that the request needs. */
  | 'classifying'
  /** Waits for a permit at a replica that the session cannot simply leave. */
  | 'catching-up'
  /** Rolls the block back at its replica, if it can go on at the primary. */
  | 'moving'
  /** Checks whether the connection's route still holds for a new transaction. */
  | 'reviewing'
  /** Asks for a permit for a new transaction, which can go elsewhere. */
  | 'confirming'
  /** Asks what the session has left on the connection, and gives that up unless it is pinned. */
  | 'leaving'
  /** Takes a free connection on an earlier route. */
  | 'returning'
  /** Has the request placed, and waits for a connection. */
  | 'acquiring'
  /** Gives the connection the session's settings, and opens a block that has moved. */
  | 'preparing'
  /** Cancels another client's statement, for `pg_cancel_backend()` with its login's number. */
  | 'signalling'
  | 'sending'
  /** Gives the client an error for a request that no server has got. */
  | 'failing'
  /** The client has said goodbye. Lets the server finish what it has got, and then closes. */
  | 'closing'
  | 'closed'

export interface Session {
  readonly inbox: { readonly isEmpty: boolean; readonly isTerminated: boolean }
  /** `judging` and `resending` mean that an earlier request comes before those of the inbox. */
  readonly delivery: {
    readonly state: 'sending' | 'judging' | 'resending'
    readonly isBlockLost: boolean
  }
  readonly backend: {
    readonly link: object | null
    readonly isOnReplica: boolean
    /** The connection has state that cannot move, such as a temporary table. */
    readonly isPinned: boolean
  }
  /** A quiet server has answered everything. An idle one has no transaction open, either. */
  readonly server: { readonly isQuiet: boolean; readonly isIdle: boolean }
  readonly isReadOnly: boolean
  /** The plain read that is under way. */
  plainRead: { readonly permit: object | null } | null
  /** Whether the connection takes no messages now. */
  isBusy(): boolean
  /** Whether a pause of the database holds up the next request. */
  isPaused(): boolean
}

/** A request on its way to a server. */
export interface Attempt {
  readonly request: { readonly terms: { readonly signal?: object | string | undefined } }
  readonly beginsTransaction: boolean
  readonly needsPrimary: boolean
  /** The permit for the session's present server; null until the gate has given one. */
  readonly permit: object | null
  /** Whether a new transaction has its permit, and no reason to look at its replica first. */
  readonly isFresh: boolean
  readonly isPrepared: boolean
  readonly isCancelled: boolean
  readonly failure: object | null
}

/** Returns the state that follows the work of this one. */
export function nextState(
  state: State,
  hasSucceeded: boolean,
  session: Session,
  attempt: Attempt | null,
): State {
  if (state === 'closed') return state
  if (session.plainRead !== null) {
    assert(attempt === null && state !== 'passing', 'a plain read is sent once, and by itself')
    return session.plainRead.permit === null ? 'holding' : 'passing'
  }
  if (attempt === null) return betweenRequests(state, session)
  assert(state !== 'sending' && state !== 'failing', 'a request is sent or failed only once')
  if (attempt.failure !== null) return 'failing'
  const { backend, server, delivery } = session
  switch (state) {
    case 'reading':
      if (session.isReadOnly) return 'screening'
      return delivery.isBlockLost ? 'answering' : 'classifying'
    case 'screening':
      return delivery.isBlockLost ? 'answering' : 'classifying'
    case 'answering':
      return 'classifying'
    case 'classifying': {
      const hasBlockAtReplica = backend.isOnReplica && !server.isIdle && server.isQuiet
      return hasBlockAtReplica && attempt.needsPrimary ? 'moving' : toServer(session, attempt)
    }
    case 'moving':
      return toServer(session, attempt)
    case 'catching-up':
      return hasSucceeded ? toSending(session, attempt) : 'moving'
    case 'reviewing':
      if (!hasSucceeded) return 'leaving'
      return attempt.isFresh ? toSending(session, attempt) : 'confirming'
    case 'confirming':
      return hasSucceeded ? toSending(session, attempt) : 'leaving'
    case 'leaving':
      return backend.link === null ? 'returning' : 'preparing'
    case 'returning':
      if (!hasSucceeded) return 'acquiring'
      return attempt.isFresh ? toSending(session, attempt) : 'confirming'
    case 'acquiring':
      return 'preparing'
    case 'preparing':
      return hasSucceeded ? sendOrFail(session, attempt) : toServer(session, attempt)
    case 'signalling':
      return sendOrFail(session, attempt)
    default:
      assert(false, `no request is under way while the session is ${state}`)
  }
}

function betweenRequests(state: State, session: Session): State {
  const { inbox, delivery, backend } = session
  if (delivery.state === 'judging') return 'judging'
  if (delivery.state === 'sending' && inbox.isEmpty) return inbox.isTerminated ? 'closing' : 'idle'
  if (state === 'idle' && session.isPaused()) return 'paused'
  return backend.link !== null && session.isBusy() ? 'waiting' : 'reading'
}

function toServer(session: Session, attempt: Attempt): State {
  const { backend, server } = session
  if (backend.link === null) return 'returning'
  if (server.isIdle && !backend.isPinned) return 'reviewing'
  // The steps that prepare a request may read, too.
  return attempt.permit === null ? 'catching-up' : toSending(session, attempt)
}

function toSending(session: Session, attempt: Attempt): State {
  return attempt.isPrepared ? sendOrFail(session, attempt) : 'preparing'
}

function sendOrFail({ backend, delivery }: Session, attempt: Attempt): State {
  if (backend.link === null) return 'returning'
  assert(delivery.state === 'sending', 'no request overtakes one that was lost')
  if (attempt.isCancelled) return 'failing'
  if (attempt.permit === null) return 'catching-up'
  return attempt.request.terms.signal === undefined ? 'sending' : 'signalling'
}

/**
 * `trouble`: the server keeps a read waiting, or has failed it by a fault of its own. `not-level`:
 * the replica's node could not confirm that a read would be fresh, and has not passed it on.
 */
export type Setback =
  'refusal' | 'long-read' | 'trouble' | 'not-level' | 'failed-reset' | 'silence' | 'loss'

export type Remedy =
  /** The session stays, and the client gets whatever the server answers. */
  | 'stay'
  /**
   * In `preparing`, the block's BEGIN, settings and savepoints run again at the primary. Then comes
   * the request, or the client's next. A block that had one snapshot for all reads fails there.
   */
  | 'move'
  /** The request has not run, and goes to another connection. */
  | 'resend'
  /** The request has not reached the server, and is routed again. The connection stays open. */
  | 'retry'
  /** The read has no lasting effect. Its server stops it, and another copy gets it. */
  | 'leave'
  /**
   * An open block is lost: its running or next statement fails with 40001. Outside of one, a
   * request that cannot have written is sent again. Any other fails: with 08007 if it may have
   * committed, and otherwise with 40001.
   */
  | 'judge'
  /** The client loses its connection, as it would with the server itself. */
  | 'end'

/** The facts about a session that decide the remedy for a setback. */
export interface Standing {
  /** Whether the server has a request, and whether the client has a part of its answer. */
  readonly hasRequest: boolean
  readonly isAnswered: boolean
  /** False only for a request that was too large to keep. */
  readonly isKept: boolean
  readonly isInBlock: boolean
  /** The session is at a replica and not pinned, and a block has only read and made settings. */
  readonly canMove: boolean
  /** The block would keep its isolation and its `now()`. */
  readonly movesUnnoticed: boolean
  /** The block may go to the primary, which could take it now or is waited for by a writer. */
  readonly hasPrimary: boolean
  readonly isOnWorker: boolean
  /** The replica may cancel a long read, and the session has not chosen it. */
  readonly limitsReads: boolean
  /** The server has none of the session's state, and retries are left. */
  readonly isDispensable: boolean
  /** The server is a standby, or has failed the request, so that nothing of it can be committed. */
  readonly isHarmless: boolean
  /** State that pins the session has gone, or the server has ended the session on purpose. */
  readonly isFatal: boolean
  /** The replica has done so only because the block held up its recovery. */
  readonly isConflict: boolean
}

const always = (): boolean => true
const canRepeat = (at: Standing): boolean => at.isKept && !at.isAnswered
const canAbandon = (at: Standing): boolean => canRepeat(at) && at.isDispensable && at.isHarmless
const canMove = (at: Standing): boolean => canRepeat(at) && at.canMove
const canMoveBlock = (at: Standing): boolean => canMove(at) && at.isInBlock && at.hasPrimary

/** The first row that holds decides. */
const REMEDIES: ReadonlyArray<readonly [Setback, (at: Standing) => boolean, Remedy]> = [
  ['refusal', (at) => canMove(at) && !at.isOnWorker, 'move'],
  ['refusal', always, 'stay'],

  ['long-read', (at) => canMove(at) && at.limitsReads, 'move'],
  ['long-read', always, 'stay'],

  ['trouble', (at) => !canAbandon(at), 'stay'],
  ['trouble', (at) => canMoveBlock(at) && at.movesUnnoticed, 'move'],
  ['trouble', (at) => at.isInBlock || at.isFatal, 'stay'],
  ['trouble', always, 'leave'],

  ['not-level', always, 'retry'],

  ['failed-reset', (at) => at.hasRequest && at.isKept, 'resend'],
  ['failed-reset', (at) => at.isFatal, 'end'],
  ['failed-reset', always, 'judge'],

  ['silence', (at) => !canAbandon(at), 'stay'],
  ['silence', (at) => canMoveBlock(at) && at.movesUnnoticed, 'move'],
  ['silence', (at) => at.isInBlock || at.isFatal, 'stay'],
  ['silence', always, 'judge'],

  ['loss', (at) => canMoveBlock(at) && (!at.isFatal || at.isConflict), 'move'],
  ['loss', (at) => at.isFatal, 'end'],
  ['loss', always, 'judge'],
]

export function remedyFor(setback: Setback, at: Standing): Remedy {
  assert(at.hasRequest || !at.isAnswered, 'only a request has an answer')
  const row = REMEDIES.find(([name, holds]) => name === setback && holds(at))
  assert(row !== undefined, 'each setback has a remedy')
  return row[2]
}
