/**
 * Holds reads to their consistency. The gate says which position a copy must have;
 * the read carries it to the copy as `after`, like the position of a session's own write. A copy
 * that is behind refuses the read, and own-writes.ts passes it on.
 */
import type { ReadLevel } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import { unlessAborted } from '../../base/unless-aborted.ts'
import type { ClientRecord } from '../../databases/copies/client-record.ts'
import type { Demand, Permit } from '../../databases/copies/gate.ts'
import { OLDER_ROWS } from '../../query-protocol/core/older-rows.ts'
import type { Database } from '../../databases/database.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { behindError, copyBehind } from './own-writes.ts'

/** A read of this node's client, at the copy that is to answer it. */
export interface ReadAtCopy {
  readonly database: Database
  readonly peerId: string
  readonly consistency: ReadLevel
  /** The limit on staleness, unless the node of the copy checks that itself. */
  readonly maxStalenessMs?: number | null
  /** Whether another copy may answer instead, so that the read need not wait for one that lags. */
  readonly mayLeave?: boolean
}

export interface Reader {
  readonly record: ClientRecord
  /** False if the client has chosen a level, which then says all that the read must see. */
  readonly isCompared: boolean
}

/**
 * Runs a read with the gate's permit, and with the position that its copy must have.
 * @throws MeshError ERR_TOO_STALE if the copy may not answer, and what `run` throws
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

/** The refusal of a copy that has no permit for a read. */
export function refusalOf(read: ReadAtCopy, why: 'behind' | 'too-old'): MeshError {
  const { database, peerId, consistency, maxStalenessMs } = read
  const error = behindError(database.name, peerId, consistency)
  if (why === 'behind') return error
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

/** @throws MeshError ERR_TOO_STALE if a read was sent to the primary, and the writes have moved */
export function checkPrimary(database: Database, peerId: string, request: QueryRequest): void {
  if (request.expectsPrimary === true && !database.isPrimaryAt(peerId))
    throw behindError(database.name, peerId, 'latest')
}

/** Notes what a read has seen, and warns if that may be less than an earlier one has. */
export async function inOrder(
  { database, peerId, consistency }: ReadAtCopy,
  reader: Reader | null,
  run: () => Promise<QueryResponse>,
): Promise<QueryResponse> {
  const { reads } = database
  const isPrimary = database.isPrimaryAt(peerId)
  const isCompared = reader?.isCompared === true && (isPrimary || consistency !== 'latest')
  const lacks = isCompared ? reads.lacksSeen(reader.record, peerId, consistency) : null
  const doubt = consistency === 'latest' && !isPrimary ? reads.mayGoBackAt(peerId) : lacks
  const mayGoBack = doubt !== null && (await doubt)
  const response = await run()
  database.handleSeenAt(peerId)
  if (reader !== null) reads.handleRead(reader.record, peerId)
  if (reader?.isCompared === true && !isPrimary) reader.record.hasReadAtReplica = true
  return mayGoBack ? warned(response) : response
}

export function isWarned({ warnings = [] }: Pick<QueryResponse, 'warnings'>): boolean {
  return warnings.includes(OLDER_ROWS)
}

export function warned(response: QueryResponse): QueryResponse {
  if (isWarned(response)) return response
  return { ...response, warnings: [OLDER_ROWS, ...(response.warnings ?? [])] }
}

/**
 * Runs a strong read at the local primary, and answers once no takeover can undo what it has seen.
 * @throws MeshError ERR_TOO_STALE if the copy may not answer, and what `run` throws
 */
export async function atPrimary(
  { database, peerId, consistency }: ReadAtCopy,
  request: QueryRequest,
  signal: AbortSignal,
  run: (request: QueryRequest) => Promise<QueryResponse>,
): Promise<QueryResponse> {
  const confirm = database.local?.engine.confirmRead
  const response = await run(request).catch(async (error: unknown) => {
    // An error may show a commit, too: a dropped table, or a value that cannot be converted.
    const showsData = error instanceof MeshError && error.code === 'ERR_SQL'
    if (!showsData || confirm === undefined || (await confirm(signal))) throw error
    throw behindError(database.name, peerId, consistency)
  })
  if (confirm === undefined || (await confirm(signal))) return response
  await response.batches[Symbol.asyncIterator]().return?.()
  throw behindError(database.name, peerId, consistency)
}

/** A read without a position. Only a DuckDB primary itself knows whether it still is one. */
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
  const permit = await unlessAborted(database.reads.gate.toCarry(demand, mayLeave), signal)
  if (typeof permit === 'string') throw refusalOf(read, permit)
  if (!permit.requiresPosition) return await run(request, permit)
  const [own, after] = [request.after, permit.position]
  try {
    return await run({ ...request, after }, permit)
  } catch (error) {
    if (copyBehind(error) === peerId) database.reads.progress.handleMissed(peerId)
    // A failover may have lost other clients' commits. That is no error of this read.
    const isLost = error instanceof MeshError && error.code === 'ERR_WRITE_LOST'
    const isBehind = after !== own && (isLost || copyBehind(error) !== null)
    throw isBehind ? behindError(database.name, peerId, consistency) : error
  }
}
