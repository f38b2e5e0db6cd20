/** Errors that every engine reports in the same words. */
import { MeshError, notStarted } from '../base/errors.ts'

export function cancelledError(details: Readonly<Record<string, string>> = {}): MeshError {
  return new MeshError('ERR_QUERY_CANCELLED', 'The query was cancelled.', { details })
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
