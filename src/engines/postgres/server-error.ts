/**
 * Translates server and connection errors into MeshErrors (SQLSTATE: PostgreSQL manual, Appendix
 * A).
 */
import { MeshError, errorMessage } from '../../base/errors.ts'
import { codeOf, refusalStepFor, serverDetails, stepFor } from './error-fields.ts'
import { cancelledError, readOnlyTransactionError, abortedError } from '../engine-errors.ts'

export interface FailedRun {
  readonly sql: string
  readonly access: 'read' | 'write'
  /** The server refused the connection, so that the statement never reached it. */
  readonly isConnecting?: boolean
  /** The write was rolled back, because it ended before its commit was sent. */
  readonly isUndone?: boolean
  /** A rollback undoes all that the write can do. */
  readonly mayRepeat?: boolean
  /** A process of the server has just died. */
  readonly hasCrashed?: boolean
  /** The statement's timeout has passed. */
  readonly isOverdue?: boolean
  /** The statement belongs to a transaction across databases. */
  readonly isPart?: boolean
  readonly aborted: boolean
  /** Whether its caller has rows already. */
  readonly delivered: boolean
  readonly isPrimary: boolean
}

const CONNECTION_LOST = new Set([
  '57P01',
  '57P02',
  '57P03',
  '57P05',
  '25P03',
  'ECONNREFUSED',
  'ECONNRESET',
  'EPIPE',
  'ENOENT',
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
])
/** The error of `pg` and of `ServerSession` for a query on a connection that had already closed. */
const NEVER_SENT = /is not queryable$/
/** A wrong role or password, a missing database or right, or no free connection. */
const LOGIN_REFUSED = /^(?:28...|3D000|42501|53300)$/

/**
 * Whether a statement has raised the error, in a session that goes on. Functions and foreign
 * servers use the codes of lost connections and refused logins too.
 */
function isOfStatement(error: unknown): boolean {
  const { severity, where } = (error ?? {}) as { severity?: string; where?: string }
  // The severity may be translated. A server that ends a running statement also gives its context.
  return severity === 'ERROR' || (where !== undefined && !codeOf(error).startsWith('57P'))
}

/** Whether the error means that the server is unavailable, whatever the statement was. */
export function isConnectionLost(error: unknown): boolean {
  const code = codeOf(error)
  // 08P01 is a protocol violation by its name, and a wrong number of parameters in practice.
  const isLoss = code === '' || /^(?:08(?!P01)|28)/.test(code) || CONNECTION_LOST.has(code)
  return isLoss && !isOfStatement(error)
}

/** Whether the connection has ended without an error from the server. */
export function isWordlessLoss(error: unknown): boolean {
  const isSent = !NEVER_SENT.test(textOf(error)) && !(error instanceof MeshError)
  return isSent && isConnectionLost(error) && !('severity' in Object(error))
}

function faultOf(code: string): string {
  // A file of the node is at fault, such as its password file.
  if (code === 'ERR_DATABASE_PATH') return 'cannot be used'
  return LOGIN_REFUSED.test(code) ? "refuses the node's login" : 'does not answer'
}

/** A server gives the same answer for a wrong password and for one that has expired. */
export function passwordNote(error: unknown): string {
  const isFromServer = codeOf(error) === '28P01' && 'severity' in (error as object)
  return isFromServer ? " (the password of the node's own role is wrong, or has expired)" : ''
}

/** Returns the error for a database whose server is unreachable, or refuses the node. */
export function unreachableError(
  database: string,
  { failure, cause }: { readonly failure: string | null; readonly cause: unknown },
): MeshError {
  const sqlState = codeOf(cause)
  const fault = faultOf(sqlState)
  return new MeshError(
    'ERR_NOT_SERVING',
    `The database server of ${database} ${fault}${failure === null ? '' : `: ${failure}`}${passwordNote(cause)}.`,
    {
      details: { database, started: 'no', ...(sqlState === '' ? {} : { sqlState }) },
      ...refusalStepFor(cause),
    },
  )
}

/** Translates the error of a failed run into the one that its caller gets. */
export function meshErrorOf(error: unknown, run: FailedRun): MeshError {
  if (error instanceof MeshError) return error
  // A cancel that cuts the connection leaves open whether the server has committed.
  const isInDoubt = run.access === 'write' && run.isUndone !== true && isConnectionLost(error)
  if (run.aborted && !isInDoubt) return cancelledError()
  const code = codeOf(error)
  const message = textOf(error)
  // A running statement gets 53400 for a limit such as temp_file_limit.
  if (
    (code === '53300' && !isOfStatement(error)) ||
    (code === '53400' && run.isConnecting === true)
  )
    return new MeshError(
      'ERR_OVERLOADED',
      `the database server takes no more connections: ${message}`,
      { details: { started: 'no', sqlState: code }, cause: error, ...refusalStepFor(error) },
    )
  if (isConnectionLost(error) || run.isConnecting === true) return lostError(message, run, error)
  const isRaised = (error as { readonly routine?: string }).routine === 'exec_stmt_raise'
  if (code === '57014' && !isRaised) return stoppedError(message, run, error)
  // A recovery conflict on a replica cancelled the read. It can succeed elsewhere, or later.
  if (code.startsWith('40') && run.access === 'read' && !isRaised)
    return lostError(message, run, error)
  if (code === '40001' || code === '40P01')
    return new MeshError('ERR_TRANSACTION_CONFLICT', message, {
      details: { kind: code },
      cause: error,
    })
  if (code === '25006') return unwritableError(message, run, error)
  return new MeshError('ERR_SQL', message, {
    details: serverDetails(error, run.sql),
    cause: error,
    ...stepFor(error),
  })
}

/**
 * Whether a statement that was sent as a read turned out to write, as a view over `nextval` does.
 * Nothing has happened, and it may be sent again as a write.
 */
export function isMisjudged(error: MeshError): boolean {
  return error.details['writes'] === true
}

function unwritableError(message: string, run: FailedRun, cause: unknown): MeshError {
  if (run.access === 'read')
    return new MeshError('ERR_SQL', message, {
      details: { kind: '25006', started: 'no', writes: true },
      nextStep: 'Send it again: the node now knows that it writes.',
      cause,
    })
  if (!run.isPrimary)
    return new MeshError('ERR_NOT_PRIMARY', `the database server is a replica: ${message}`, {
      details: { started: 'no' },
      cause,
    })
  return new MeshError('ERR_SQL', message, {
    details: { kind: '25006', started: 'no' },
    nextStep: 'Set default_transaction_read_only to off for the server, the database and the role.',
    cause,
  })
}

function lostError(message: string, run: FailedRun, cause: unknown): MeshError {
  const { access, delivered, isUndone, isConnecting, mayRepeat, hasCrashed } = run
  const wasSent = isConnecting !== true && !NEVER_SENT.test(message)
  if (access === 'write' && isUndone !== true && wasSent)
    return new MeshError(
      'ERR_QUERY_AMBIGUOUS',
      `the connection to the database server broke while the write was under way: ${message}`,
      { cause },
    )
  if (delivered)
    return new MeshError('ERR_QUERY_BROKEN', `the database server ended the result: ${message}`, {
      cause,
    })
  if (access === 'write' && wasSent && mayRepeat !== true)
    return new MeshError(
      'ERR_TRANSACTION_LOST',
      `the connection to the database server broke before the write was committed: ${message}`,
      {
        nextStep:
          'Check what its functions have done outside of the transaction, and send it again.',
        cause,
      },
    )
  const loss = !isWordlessLoss(cause) ? 'ended' : hasCrashed === true ? 'crashed' : 'lost'
  const sqlState = codeOf(cause)
  return new MeshError(
    'ERR_NOT_SERVING',
    `the database server could not run it: ${message}${passwordNote(cause)}`,
    {
      details: { started: 'no', ...(sqlState !== '' && { sqlState }), ...(wasSent && { loss }) },
      cause,
      ...refusalStepFor(cause),
    },
  )
}

function stoppedError(message: string, run: FailedRun, cause: unknown): MeshError {
  // Timeouts and cancellations share this code, and the message may be in any language.
  if (run.isOverdue === true)
    return new MeshError(
      'ERR_QUERY_TIMEOUT',
      'the deadline passed, and the database server stopped the statement',
      { details: { started: run.access === 'read' ? 'no' : 'unknown' }, cause },
    )
  return new MeshError('ERR_SQL', message, {
    details: { kind: '57014' },
    nextStep: 'Somebody cancelled it at the server, which undid it.',
    cause,
  })
}

/**
 * Translates an error of a transaction. Nothing is ambiguous before the commit, and a transaction
 * that collided with another may be tried again as a whole.
 */
export function transactionErrorOf(error: unknown, run: FailedRun): MeshError {
  if (!(error instanceof MeshError) && !run.aborted) {
    if (isConnectionLost(error))
      return new MeshError(
        'ERR_TRANSACTION_LOST',
        `the connection to the database server broke: ${textOf(error)}`,
        { cause: error },
      )
    if (codeOf(error).startsWith('40'))
      return new MeshError('ERR_TRANSACTION_CONFLICT', textOf(error), {
        details: { kind: codeOf(error) },
        cause: error,
      })
    if (codeOf(error) === '55P03' && run.isPart === true)
      return new MeshError(
        'ERR_TRANSACTION_CONFLICT',
        `${textOf(error)}: the transaction may be in a deadlock across databases`,
        { details: serverDetails(error, run.sql), cause: error },
      )
    if (codeOf(error) === '25P02') return abortedError()
    if (codeOf(error) === '25006' && run.access === 'read')
      return readOnlyTransactionError({ kind: '25006' }, error)
  }
  return meshErrorOf(error, run)
}

/**
 * Returns an error's message. A failed attempt at several addresses has none, so use the first's.
 */
export function textOf(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0) return textOf(error.errors[0])
  return errorMessage(error)
}

/** Whether `pg_hba.conf`, the password or a missing privilege keeps the role out of a database. */
export function refusesLogin(error: unknown): boolean {
  return /^(?:28|42501)/.test(codeOf(error))
}
