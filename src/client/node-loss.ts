/** Explains the loss of the connection to the node. */
import { MeshError } from '../base/errors.ts'
import { PassedBatches } from '../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../query-protocol/types.ts'

export interface AskedNode {
  /** Describes the loss: `the node at … ended`, or `the connection to … broke`. */
  readonly lossText: string
  /** The step to take before sending the query again, without a full stop. */
  readonly remedy: string
  /** The error if the node does not answer at all. */
  silence(cause: unknown): MeshError
}

/**
 * Turns an error of the client's own connection into ERR_NO_NODE, or into ERR_QUERY_BROKEN after
 * rows were delivered. Such an error has a cause. Errors from the node have none, because causes do
 * not travel; they stay as they are.
 */
export function explainLoss(error: unknown, node: AskedNode): unknown {
  if (!(error instanceof MeshError) || error.cause === undefined) return error
  const { rowsDelivered, started } = error.details
  if (error.code === 'ERR_QUERY_BROKEN' && typeof rowsDelivered === 'number' && rowsDelivered > 0) {
    return new MeshError(
      'ERR_QUERY_BROKEN',
      `${node.lossText} while the query ran, after ${rowsDelivered} ${rowsDelivered === 1 ? 'row' : 'rows'}`,
      {
        nextStep: `${node.remedy}, discard the rows received and send the query again.`,
        details: error.details,
        cause: error,
      },
    )
  }
  if (error.code !== 'ERR_PEER_UNREACHABLE' && error.code !== 'ERR_QUERY_BROKEN') return error
  // The stream could not even be opened.
  if (started === 'no' && error.cause instanceof MeshError) return node.silence(error)
  return new MeshError('ERR_NO_NODE', `${node.lossText} while the query ran`, {
    nextStep:
      started === 'no'
        ? `${node.remedy} and send the query again.`
        : `${node.remedy}; a statement that writes may have taken effect, so check before you send it again.`,
    details: error.details,
    cause: error,
  })
}

/** Explains a loss of the connection while the batches of the response are read. */
export function explainLossOf(response: QueryResponse, node: AskedNode): QueryResponse {
  return {
    ...response,
    batches: new PassedBatches(response.batches, { explain: (error) => explainLoss(error, node) }),
  }
}
