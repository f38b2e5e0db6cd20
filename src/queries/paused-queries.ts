/**
 * While a database is paused for maintenance, makes new queries and transactions of this node's
 * clients wait.
 */
import { isAllowed } from '../base/core/allowed.ts'
import type { Clock } from '../base/time/clock.ts'
import type { Pauses } from '../databases/pauses/pauses.ts'
import { readParts } from '../query-protocol/across-databases.ts'
import { pausedError } from '../query-protocol/paused.ts'
import type { QueryContext, QueryHandler, QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'

/**
 * A request waits for a paused database for at most this share of its timeout, so that the client
 * gets the "paused" error before its own deadline.
 */
const WAIT_RATIO = 0.9

export function withPauses(handler: QueryHandler, pauses: Pauses, clock: Clock): QueryHandler {
  const handle: QueryHandler = (request, context) => {
    const paused = pausedOf(request, pauses)
    return paused === undefined || !isAllowed(context.rights?.databases ?? 'all', paused)
      ? handler(request, context)
      : hold(paused, request, context)
  }
  const hold = async (
    database: string,
    request: QueryRequest,
    context: QueryContext,
  ): Promise<QueryResponse> => {
    const deadlineMs = clock.nowMs() + request.timeoutMs
    await pauses.wait(database, context.signal, WAIT_RATIO * request.timeoutMs)
    context.signal.throwIfAborted()
    // Fail if the database is still paused. Also fail a request with `outwaitsPause`: the client
    // resends it, and so gets a fresh timeout.
    if (pauses.has(database) || request.outwaitsPause === true) throw pausedError(database)
    const timeoutMs = Math.max(1, Math.floor(deadlineMs - clock.nowMs()))
    return await handle({ ...request, timeoutMs }, context)
  }
  return handle
}

function pausedOf(request: QueryRequest, pauses: Pauses): string | undefined {
  const { database, visited, transaction } = request
  if (visited.length > 0 || (transaction?.step ?? 'begin') !== 'begin') return undefined
  if (transaction?.scope === 'across')
    return readParts(request).find((part) => pauses.has(part.database))?.database
  return pauses.has(database) ? database : undefined
}
