/** Errors that every engine reports in the same words. */
import { MeshError, notStarted } from '../base/errors.ts'

export function cancelledError(details: Readonly<Record<string, string>> = {}): MeshError {
  return new MeshError('ERR_QUERY_CANCELLED', 'The query was cancelled.', { details })
}

const LOCK_TIMEOUT = 'Lock timeout'

export function lockTimeoutError(timeoutMs: number): MeshError {
  const message = `other transactions were in the way for ${timeoutMs} ms`
  return new MeshError('ERR_TRANSACTION_CONFLICT', message, { details: { kind: LOCK_TIMEOUT } })
}

export function isLockTimeout(error: unknown): boolean {
  return error instanceof MeshError && error.details['kind'] === LOCK_TIMEOUT
}

export function closedError(): MeshError {
  return notStarted('ERR_NOT_SERVING', 'The database is being closed on this node.')
}

export function transactionEndedError(): MeshError {
  return notStarted('ERR_TRANSACTION_LOST', 'the transaction has ended')
}

export function transactionBusyError(): MeshError {
  return notStarted(
    'ERR_TRANSACTION_BUSY',
    'the result of the statement before is still being read',
  )
}

export function replicaError(database: string): MeshError {
  return new MeshError('ERR_NOT_PRIMARY', `This node serves ${database} as a replica.`, {
    details: { database, started: 'no' },
  })
}

/**
 * A replica would answer the read wrongly. `details.writes` makes the entry node place it again as
 * it places a write. A read-only client may not be placed so, and only tries the next copy.
 */
export function primaryReadError(
  sender: 'client' | 'read-only client' | 'transaction',
  what = 'transactions, the log or an unlogged table',
): MeshError {
  const message = `the statement asks about ${what}, which only the primary knows`
  return new MeshError('ERR_NOT_PRIMARY', message, {
    details: { started: 'no', ...(sender === 'client' && { writes: true }) },
    nextStep:
      sender === 'transaction'
        ? 'Begin a transaction that is not read-only, or route it to the primary.'
        : 'Route it to the primary with a hint, such as prefer-remote or label=….',
  })
}

/**
 * A statement that was placed as a read turned out to write, as a view over `nextval` does. It has
 * changed nothing, and `details.writes` makes the entry node place it again as a write.
 */
export function misjudgedReadError(database: string, role: 'primary' | 'replica'): MeshError {
  if (role === 'replica') {
    const { code, message, details } = replicaError(database)
    return new MeshError(code, message, { details: { ...details, writes: true } })
  }
  return new MeshError('ERR_SQL', `the statement writes to ${database}, and was run as a read`, {
    details: { kind: 'Permission', started: 'no', writes: true },
    nextStep: 'Call the function that writes in the statement itself, not through a view.',
  })
}

export function readOnlyTransactionError(
  details: Readonly<Record<string, string>>,
  cause?: unknown,
): MeshError {
  return new MeshError('ERR_READ_ONLY', 'the transaction only reads, and the statement writes', {
    details,
    nextStep: 'Begin a transaction that is not read-only.',
    cause,
  })
}

export function abortedError(): MeshError {
  return notStarted(
    'ERR_TRANSACTION_ABORTED',
    'a statement of the transaction failed, so that nothing of it will be kept',
  )
}
