/** Tells the owner of a database what this node's clients may have committed at another copy. */
import { MeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

type Send = (request: QueryRequest) => Promise<QueryResponse>

/** Sends a statement to a copy. The owner hears of a commit before the client does. */
export function sendRecorded(
  owner: Database,
  peerId: string,
  request: QueryRequest,
  send: Send,
): Promise<QueryResponse> {
  const { access, transaction } = request
  const mayWrite =
    access !== 'read' &&
    transaction === undefined &&
    owner.isReplicated &&
    (access === 'write' || owner.isPrimaryAt(peerId))
  return mayWrite ? sendWrite(owner, request, send) : send(request)
}

async function sendWrite(
  owner: Database,
  request: QueryRequest,
  send: Send,
): Promise<QueryResponse> {
  try {
    const response = await send(request)
    // A write commits before its first row or after its last one.
    owner.handleWritten()
    const handleEnded = (): void => owner.handleWritten()
    return { ...response, batches: new PassedBatches(response.batches, { handleEnded }) }
  } catch (error) {
    if (!(error instanceof MeshError) || error.details['started'] !== 'no') owner.handleWritten()
    throw error
  }
}
