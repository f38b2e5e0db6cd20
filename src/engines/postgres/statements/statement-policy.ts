/**
 * Refuses statements that need a session, outside of transactions: the next statement may get
 * another connection, and the next user this one. Access to data is limited by the privileges of
 * the role that the node logs in with.
 */
import { MeshError } from '../../../base/errors.ts'
import type { StatementFacts } from './statement-facts.ts'

const IN_TRANSACTION =
  'Send it in one transaction with the statements that need it: rdb db:query --transaction, or connection.transaction() in a program.'
const COPY = 'Load data with INSERT, and take results from the client.'

/** Statements whose effect lasts for a session; a transaction has one to itself. */
const SESSION_STATEMENTS: Readonly<Record<string, string>> = {
  VariableSetStmt: 'SET',
  ConstraintsSetStmt: 'SET CONSTRAINTS',
  DiscardStmt: 'DISCARD',
  PrepareStmt: 'PREPARE',
  ExecuteStmt: 'EXECUTE',
  DeallocateStmt: 'DEALLOCATE',
  DeclareCursorStmt: 'DECLARE',
  FetchStmt: 'FETCH',
  ClosePortalStmt: 'CLOSE',
  ListenStmt: 'LISTEN',
  UnlistenStmt: 'UNLISTEN',
  LockStmt: 'LOCK',
}
const REFUSED: Readonly<Record<string, readonly [name: string, nextStep: string]>> = {
  CopyStmt: ['COPY', COPY],
  LoadStmt: ['LOAD', COPY],
  AlterSystemStmt: ['ALTER SYSTEM', 'Change settings of the server at the server.'],
}
/** Session-level advisory locks. Transaction-level ones have `xact` in their names. */
const SESSION_LOCK = /^(?:pg_catalog\.)?pg_(?:try_)?advisory_(?:lock|unlock)/

/** @throws MeshError ERR_SQL */
export function checkStatement(facts: StatementFacts, isInTransaction: boolean): void {
  const { statements, kind, transactionStep } = facts
  if (statements === 0)
    throw new MeshError('ERR_SQL', 'the statement is empty', {
      details: { kind: 'Parser', started: 'no' },
    })
  if (statements > 1)
    throw new MeshError('ERR_SQL', `one statement at a time; this is ${statements}`, {
      details: { kind: 'Parser', started: 'no' },
      nextStep: 'Send them one by one.',
    })
  const [name, nextStep] = REFUSED[kind] ?? []
  if (name !== undefined) throw refusal(`${name} is not allowed here`, nextStep)
  if (transactionStep !== null && !(isInTransaction && facts.savepoint !== null))
    throw isInTransaction
      ? refusal(
          'a transaction is ended by its client, not by a statement',
          'Return from the function of transaction() to commit, or throw to roll back; in rdb shell write COMMIT or ROLLBACK.',
        )
      : refusal(
          'transaction control is not allowed here',
          'Send several statements in one transaction with rdb db:query --transaction, or with connection.transaction() in a program.',
        )
  const ofSession = isInTransaction ? null : partOfSession(facts)
  if (ofSession !== null)
    throw refusal(
      `${ofSession} needs a session of its own: statements outside a transaction share connections`,
      ofSession.endsWith('LISTEN')
        ? 'Listen on a connection to the server itself; NOTIFY works here.'
        : IN_TRANSACTION,
    )
}

function refusal(message: string, nextStep: string | undefined): MeshError {
  return new MeshError('ERR_SQL', message, {
    details: { kind: 'Permission', started: 'no' },
    ...(nextStep === undefined ? {} : { nextStep }),
  })
}

/** Names the part of the statement that needs a session; null if there is none. */
export function partOfSession({ kind, isTemporary, functions }: StatementFacts): string | null {
  if (isTemporary) return 'a temporary table'
  const lock = functions.find((name) => SESSION_LOCK.test(name))
  return lock ?? SESSION_STATEMENTS[kind] ?? null
}

/** Statements whose effect ends with the transaction. */
const WITHIN_TRANSACTION: ReadonlySet<string> = new Set([
  'SET CONSTRAINTS',
  'DECLARE',
  'FETCH',
  'CLOSE',
  'LOCK',
])

/** Names the part of the statement that would outlast its transaction; null if there is none. */
export function traceOf(facts: StatementFacts): string | null {
  const part = partOfSession(facts)
  return part === null || facts.isLocal || WITHIN_TRANSACTION.has(part) ? null : part
}

/** @throws MeshError ERR_SQL when a pooler stands between the node and the server */
export function checkBehindPooler(facts: StatementFacts): void {
  const trace = traceOf(facts)
  if (trace !== null) throw poolerRefusal(trace)
}

export function poolerRefusal(trace: string): MeshError {
  return refusal(
    `${trace} is not allowed behind a pooler, which may leave it to others`,
    'Use what ends with the transaction: SET LOCAL, pg_advisory_xact_lock, temporary tables with ON COMMIT DROP. Or let the URL of the database name the server itself.',
  )
}

/** Whether the statement has the form of a read. The functions that it calls are not checked. */
export function hasFormOfRead({ kind, writes }: StatementFacts): boolean {
  return !writes && (kind === 'SelectStmt' || kind === 'VariableShowStmt')
}

/** Whether a write may return rows, which are read through a cursor. */
export function mayReturnRows({ kind, isExplain }: StatementFacts): boolean {
  return (
    isExplain ||
    [
      'SelectStmt',
      'InsertStmt',
      'UpdateStmt',
      'DeleteStmt',
      'MergeStmt',
      'ExecuteStmt',
      'FetchStmt',
    ].includes(kind)
  )
}

/**
 * Whether the statement has done all its work by its first row, as with RETURNING. A SELECT that
 * calls writing functions goes on as it is read.
 */
export function isDoneByFirstRow({ kind, writes }: StatementFacts): boolean {
  return kind !== 'SelectStmt' || writes
}
