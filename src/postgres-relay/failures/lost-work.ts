/** Decides what becomes of a client's work when the server connection behind it has ended. */
import type { LinkLoss } from '../../engines/postgres/links/server-link.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { fatal, SHUTDOWN_CODES } from './report.ts'
import type { Kinds } from '../statement-access.ts'

/**
 * - `rerun`: nothing can have been written and the client has no response, so it may be sent again.
 * - `undone`: no commit can have been sent.
 * - `unknown`: a write may have been committed.
 */
export type Fate = 'rerun' | 'undone' | 'unknown'

export interface LostWork {
  /** The statements that were sent to run. */
  readonly kinds: Kinds
  /** Whether a transaction block was open before these statements. */
  readonly wasInBlock: boolean
  /** Whether they were several batches. An error in one does not stop the next. */
  readonly isPipeline: boolean
  /** Whether the server refuses all writes: it is a standby, or the user may only read. */
  readonly isReadOnly: boolean
  /** Whether they went to a standby as reads, whatever the catalog says of them by now. */
  readonly isReadAtStandby?: boolean
  /** Whether the client has received part of the response. */
  readonly isAnswered: boolean
}

export function fateOf(work: LostWork): Fate {
  const { kinds, wasInBlock, isPipeline, isReadOnly, isAnswered, isReadAtStandby } = work
  const mayRerun = !isAnswered && (!wasInBlock || kinds?.[0]?.step === 'rollback')
  // A write may follow the end of a block in its batch, and the standby may have been promoted.
  const leavesBlock = wasInBlock && kinds?.slice(0, -1).some(({ step }) => step !== null) === true
  if (isReadAtStandby === true && !leavesBlock) return mayRerun ? 'rerun' : 'undone'
  if (kinds === null) return 'unknown'
  // Elsewhere any statement can write, through a view or a function.
  const isHarmless = kinds.every(
    ({ step, effect, server }) =>
      step === 'begin' ||
      step === 'rollback' ||
      effect === 'setting' ||
      (isReadOnly && effect !== 'write' && server !== 'primary'),
  )
  if (isHarmless) return mayRerun ? 'rerun' : 'undone'
  if (isPipeline) return 'unknown'
  let isOpen = wasInBlock
  for (const kind of kinds) {
    // Outside a block a statement commits by itself, a procedure even before it ends.
    if (kind.step === 'commit' || (kind.step === null && !isOpen)) return 'unknown'
    isOpen = isInBlockAfter([kind], isOpen)
  }
  return 'undone'
}

/** Whether the client takes a transaction block to be open after these statements. */
export function isInBlockAfter(kinds: Kinds, wasInBlock: boolean): boolean {
  const last = kinds?.findLast(({ step }) => step !== null)
  return last === undefined ? wasInBlock : last.step === 'begin' || last.isChained
}

const ENDED = 'the PostgreSQL server behind this session ended the connection'

/** Errors that drivers and frameworks know: 40001 means that the transaction may be repeated. */
export const FATE_REPORTS: Readonly<Record<'undone' | 'unknown', ReportFields>> = {
  undone: {
    S: 'ERROR',
    V: 'ERROR',
    C: '40001',
    M: `${ENDED} before the transaction was committed`,
    D: 'Nothing of the transaction was kept.',
    H: 'Run the whole transaction again.',
  },
  unknown: {
    S: 'ERROR',
    V: 'ERROR',
    C: '08007',
    M: `${ENDED} before the outcome was known`,
    D: 'Whatever the statement writes may have been committed.',
    H: 'Repeat a read. Look whether a write is there before you send it again.',
  },
}

/** Not 40001, after which frameworks would send the statement again by themselves. */
export const CRASHED: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '57P02',
  M: 'a PostgreSQL server crashed while it ran the statement',
  D: 'The statement may be the cause, so no other server gets it. Its transaction was not kept.',
  H: "Check the servers' logs before you send it again.",
}

const ADMIN_SHUTDOWN = '57P01'
const IDLE = fatal(
  '57P05',
  'the session has kept a server connection for too long without using it, and others wait for one',
  'Commit or roll back as soon as the work is done.',
)

/**
 * Returns the error that ends a session with its connection; null if it can go on at another.
 * `said` is the server's last word, and `lostState` what the session cannot take along.
 */
export function endOfSession(
  loss: LinkLoss,
  said: ReportFields | null,
  lostState: string | null,
): ReportFields | null {
  if (loss === 'idle') return IDLE
  // If the server runs on, an administrator has terminated this session.
  const isTerminated = said?.['C'] === ADMIN_SHUTDOWN && loss === 'failed'
  if (said !== null && (isTerminated || !SHUTDOWN_CODES.has(said['C']))) return said
  return lostState === null ? null : lostWith(lostState)
}

export function lostWith(lostState: string): ReportFields {
  return fatal(ADMIN_SHUTDOWN, `${ENDED}, and ${lostState} with it`, 'Connect again.')
}
