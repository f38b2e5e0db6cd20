/**
 * Tells the local `Database` object about writes that this node forwards to a remote copy, so that
 * later reads through this node wait for those commits.
 */
import { MeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'

type Send = (request: QueryRequest) => Promise<QueryResponse>

/**
 * Sends a statement to a remote copy. If it may write, the commit is recorded in the local
 * `Database` object before the client gets the response.
 */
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

/**
 * Makes a write or a BEGIN request the log position of its commit, if later reads could use that
 * position instead of asking the primary.
 */
export function askingPosition(owner: Database, request: QueryRequest): QueryRequest {
  const asks = request.access !== 'read' && owner.reads.positions.wantsPositions
  return asks ? { ...request, after: request.after ?? '' } : request
}

/** Records that a write may have committed. Returns true if the response had its log position. */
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
    // A write commits either before its first row or after its last, so look for the position
    // twice.
    if (recordCommit(owner, response)) return response
    const handleEnded = (): boolean => recordCommit(owner, response)
    return { ...response, batches: new PassedBatches(response.batches, { handleEnded }) }
  } catch (error) {
    if (!(error instanceof MeshError) || error.details['started'] !== 'no') owner.handleWritten()
    throw error
  }
}
