/** Translates the failure of one step into its consequence for the whole transaction. */
import { MeshError } from '../base/errors.ts'
import type { TransactionStep } from './wire/types.ts'

/** Errors that mean that the connection to the transaction is lost. */
const connectionLost: ReadonlySet<string> = new Set([
  'ERR_PEER_UNREACHABLE',
  'ERR_QUERY_BROKEN',
  'ERR_NO_NODE',
  'ERR_NODE_STOPPED',
  'ERR_DRAINING',
])
/** Errors after which a commit may have taken effect or not. */
export const UNANSWERED: ReadonlySet<string> = new Set([
  ...connectionLost,
  'ERR_QUERY_TIMEOUT',
  'ERR_QUERY_CANCELLED',
  'ERR_PROTOCOL',
  'ERR_INTERNAL',
])

/**
 * Returns ERR_TRANSACTION_LOST if the connection is lost, in which case nothing was committed, and
 * ERR_QUERY_AMBIGUOUS for a commit that was sent but not answered. Other errors pass unchanged.
 */
export function transactionLoss(error: unknown, step: TransactionStep['step']): unknown {
  if (!(error instanceof MeshError)) return error
  const { code, message, details } = error
  if (step === 'commit' && details['started'] !== 'no' && UNANSWERED.has(code)) {
    return new MeshError(
      'ERR_QUERY_AMBIGUOUS',
      `the commit was sent and not answered: ${message}`,
      {
        nextStep: 'Check whether the transaction took effect before you repeat it.',
        cause: error,
      },
    )
  }
  return connectionLost.has(code)
    ? new MeshError('ERR_TRANSACTION_LOST', message, { details, cause: error })
    : error
}
