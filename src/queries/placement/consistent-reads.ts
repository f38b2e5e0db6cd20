/**
 * Enforces a read's consistency level. The database's gate (gate.ts) determines which replication
 * position a copy must have reached. The read carries that position to the copy in its field
 * `after`. A copy that is behind refuses the read, which then goes to a different copy.
 */
import { raceSignal } from 'race-signal'
import type { ReadLevel } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import type { Demand, Permit } from '../../databases/copies/gate.ts'
import type { Database } from '../../databases/database.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { behindError, copyBehind } from './own-writes.ts'

/** A read from one of this node's clients, together with the copy that was chosen to answer it. */
export interface ReadAtCopy {
  readonly database: Database
  readonly peerId: string
  readonly consistency: ReadLevel
  /** The read's staleness limit; null if there is none, or if the copy's own node checks it. */
  readonly maxStalenessMs?: number | null
  /**
   * True if a different copy may answer instead, so that the read need not wait for a lagging one.
   */
  readonly mayLeave?: boolean
}

/**
 * Gets a permit (proof that the consistency check was made) for a read at a copy, and calls `run`.
 * If the copy must first reach a replication position, the request carries that position.
 * @throws MeshError ERR_TOO_STALE if the copy may not answer; or any error that `run` throws
 */
export function withPermit<R extends Pick<QueryRequest, 'after'>, T>(
  read: ReadAtCopy,
  request: R,
  signal: AbortSignal,
  run: (request: R, permit: Permit) => Promise<T>,
): Promise<T> {
  const demand = demandOf(read, request.after)
  const permit = read.database.reads.gate.toCarryAtOnce(demand)
  return permit === null
    ? runAfter(read, demand, request, signal, run)
    : run(asItIs(read, request), permit)
}

export function demandOf(read: ReadAtCopy, after = ''): Demand {
  const { peerId, consistency, maxStalenessMs = null } = read
  return { peerId, level: consistency, maxStalenessMs, after }
}

/**
 * Returns the ERR_TOO_STALE error for a copy that failed a read's consistency or staleness check.
 */
export function refusalOf(read: ReadAtCopy, why: 'behind' | 'too-old'): MeshError {
  const { database, peerId, consistency, maxStalenessMs } = read
  const error = behindError(database.name, peerId, consistency)
  if (why === 'behind') return (consistency === 'latest' && database.reads.outage.refusal) || error
  return new MeshError(
    'ERR_TOO_STALE',
    `no copy of ${database.name} that could take the read is known to have all commits older than ${maxStalenessMs} ms`,
    {
      nextStep:
        'Try again when a replica has caught up or the primary is back, or raise the limit.',
      details: error.details,
    },
  )
}

/**
 * Checks that a read which was addressed to the primary has reached the current primary.
 * @throws MeshError ERR_TOO_STALE if this copy is no longer the primary
 */
export function checkPrimary(database: Database, peerId: string, request: QueryRequest): void {
  if (request.expectsPrimary === true && !database.isPrimaryAt(peerId))
    throw behindError(database.name, peerId, 'latest')
}

/**
 * Runs a read at the local primary. Returns the result only after confirming that the copy is still
 * the primary, and that a takeover cannot roll back the commits that the read has seen.
 * @throws MeshError ERR_TOO_STALE if the copy may not answer; or any error that `run` throws
 */
export async function atPrimary(
  { database, peerId, consistency }: ReadAtCopy,
  request: QueryRequest,
  signal: AbortSignal,
  run: (request: QueryRequest) => Promise<QueryResponse>,
): Promise<QueryResponse> {
  const confirm = database.local?.engine.confirmRead
  const response = await run(request).catch(async (error: unknown) => {
    // Confirm SQL errors too, because an error can reveal a commit, such as a dropped table.
    const showsData = error instanceof MeshError && error.code === 'ERR_SQL'
    if (!showsData || confirm === undefined || (await confirm(signal))) throw error
    throw behindError(database.name, peerId, consistency)
  })
  if (confirm === undefined || (await confirm(signal))) return response
  await response.batches[Symbol.asyncIterator]().return?.()
  throw behindError(database.name, peerId, consistency)
}

/**
 * Prepares a read that need not wait for a replication position. If the read relies on a DuckDB
 * copy being the primary, it sets `expectsPrimary`, because only that node knows if it still is.
 */
function asItIs<R>({ database, peerId, consistency }: ReadAtCopy, request: R): R {
  const expectsPrimary = consistency === 'latest' && database.isSourceAt(peerId)
  return expectsPrimary ? { ...request, expectsPrimary } : request
}

async function runAfter<R extends Pick<QueryRequest, 'after'>, T>(
  read: ReadAtCopy,
  demand: Demand,
  request: R,
  signal: AbortSignal,
  run: (request: R, permit: Permit) => Promise<T>,
): Promise<T> {
  const { database, peerId, consistency, mayLeave = false } = read
  const permit = await raceSignal(database.reads.gate.toCarry(demand, mayLeave), signal)
  if (typeof permit === 'string') throw refusalOf(read, permit)
  if (!permit.requiresPosition) return await run(request, permit)
  const [own, after] = [request.after, permit.position]
  try {
    return await run({ ...request, after }, permit)
  } catch (error) {
    if (copyBehind(error) === peerId) database.reads.progress.handleMissed(peerId)
    // If a failover lost other clients' commits, do not report a lost write to this client. Treat
    // the copy as behind, so that the read tries a different one.
    const isLost = error instanceof MeshError && error.code === 'ERR_WRITE_LOST'
    const isBehind = after !== own && (isLost || copyBehind(error) !== null)
    throw isBehind ? behindError(database.name, peerId, consistency) : error
  }
}
