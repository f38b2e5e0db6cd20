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

/** Makes a write or a begin ask for the position of its commit, if that saves reads a question. */
export function askingPosition(owner: Database, request: QueryRequest): QueryRequest {
  const asks = request.access !== 'read' && owner.reads.positions.wantsPositions
  return asks ? { ...request, after: request.after ?? '' } : request
}

/** Records a possible commit. Returns whether the response has brought its position. */
export function recordCommit(owner: Database, response?: QueryResponse): boolean {
  const { positions } = owner.reads
  const position = positions.wantsPositions ? (response?.position?.() ?? null) : null
  if (position === null) owner.handleWritten()
  else positions.handlePosition(position)
  return position !== null
}

async function sendWrite(
  owner: Database,
  request: QueryRequest,
  send: Send,
): Promise<QueryResponse> {
  try {
    const response = await send(askingPosition(owner, request))
    // A write commits before its first row or after its last one.
    if (recordCommit(owner, response)) return response
    const handleEnded = (): boolean => recordCommit(owner, response)
    return { ...response, batches: new PassedBatches(response.batches, { handleEnded }) }
  } catch (error) {
    if (!(error instanceof MeshError) || error.details['started'] !== 'no') owner.handleWritten()
    throw error
  }
}
