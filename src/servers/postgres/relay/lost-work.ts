/** Decides what becomes of a client's work when the server connection behind it has ended. */
import type { ReportFields } from '../wire/server-messages.ts'
import { isAmbiguous, splitStatements, type StatementAccess, stepOf } from './statement-access.ts'

/**
 * - `rerun`: nothing was committed and the client has no response, so another server can run it.
 * - `undone`: nothing was committed.
 * - `unknown`: a write may have happened.
 */
export type Fate = 'rerun' | 'undone' | 'unknown'

export interface LostWork {
  /** SQL of the unfinished statements, in order; null if it is not known. */
  readonly statements: readonly string[] | null
  /** Whether a transaction was open before these statements. */
  readonly isInTransaction: boolean
  /** Whether the client has received part of the response. */
  readonly isAnswered: boolean
}

/** Whether the statements begin with a rollback, which is safe for a lost transaction. */
export function isRollback(statements: readonly string[]): boolean {
  return statements[0] !== undefined && stepOf(statements[0]) === 'rollback'
}

export async function fateOf(
  { statements: texts, isInTransaction, isAnswered }: LostWork,
  access: Pick<StatementAccess, 'find'>,
): Promise<Fate> {
  if (texts === null) return isInTransaction ? 'undone' : 'unknown'
  // One message may hold a whole transaction.
  if (texts.some(isAmbiguous)) return 'unknown'
  const statements = texts.flatMap(splitStatements)
  if (!isAnswered && statements.every((sql) => stepOf(sql) === 'rollback')) return 'rerun'
  let isOpen = isInTransaction
  let hasWritten = isInTransaction
  for (const sql of statements) {
    const step = stepOf(sql)
    if (step === 'commit' && hasWritten) return 'unknown'
    if (step !== null) {
      isOpen = step === 'begin'
      hasWritten = false
    } else if ((await access.find(sql)) === 'write') {
      if (!isOpen) return 'unknown'
      hasWritten = true
    }
  }
  return isAnswered || isInTransaction ? 'undone' : 'rerun'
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
    M: `${ENDED} before it confirmed the write`,
    D: 'The write may have happened.',
    H: 'Look whether it is there before you send it again.',
  },
}
