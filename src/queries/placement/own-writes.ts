/**
 * Implements read-your-writes across copies. Each query of a session carries the log position of
 * the session's last write. If a copy does not reach that position quickly, it refuses the query,
 * which then goes to a different copy, preferably the primary. If a failover lost the write, the
 * session gets one error that says so.
 *
 * A read whose consistency level requires other clients' commits is rerouted in the same way.
 */
import { type ReadLevel, shownLevel } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { PeerView } from '../routing/core/types.ts'
import type { Sessions } from './sessions.ts'

export const NONE_LACKING: ReadonlySet<string> = new Set()

export class OwnWrites {
  readonly #sessions: Pick<Sessions, 'positionOf' | 'handlePosition'>
  /** `writesLost` counts how often a session was told that a failover had lost its write. */
  readonly counters = { writesLost: 0 }

  constructor(sessions: Pick<Sessions, 'positionOf' | 'handlePosition'>) {
    this.#sessions = sessions
  }

  /** Adds the position of the session's last write to its request. */
  covering(request: QueryRequest, session: string | null): QueryRequest {
    if (session === null) return request
    const [known, given] = [this.#sessions.positionOf(request.database, session), request.after]
    return { ...request, after: laterPosition(known ?? '', given ?? '') }
  }

  /**
   * Wraps a response, so that the log position it reports is stored as the session's last write.
   */
  learning(response: QueryResponse, database: string, session: string | null): QueryResponse {
    if (session === null) return response
    // Store the position now if it is known, because the client may never read its write's result.
    const early = response.position?.() ?? null
    if (early !== null) this.#sessions.handlePosition(database, session, early)
    const batches = new PassedBatches(response.batches, {
      handleCompleted: () => {
        const position = response.trailer()?.position
        if (position !== undefined) this.#sessions.handlePosition(database, session, position)
      },
    })
    return { ...response, batches }
  }

  /**
   * Takes the error of a client's request. If it says that a write was lost, and a different query
   * of the session has already reported that, returns the request with the session's new position.
   */
  handleError(
    request: QueryRequest,
    session: string | null,
    error: MeshError,
  ): QueryRequest | null {
    if (error.code !== 'ERR_WRITE_LOST') return null
    const [{ database, after = '' }, { position }] = [request, error.details]
    const known = session === null ? null : this.#sessions.positionOf(database, session)
    if (session !== null && typeof position === 'string')
      this.#sessions.handlePosition(database, session, position)
    if (known !== null && known !== after && laterPosition(after, known) === known)
      return { ...request, after: known }
    this.counters.writesLost++
    return null
  }
}

/**
 * If the error says that a copy lacked commits the query must see, returns its PeerId; else null.
 */
export function copyBehind(error: unknown): string | null {
  if (!(error instanceof MeshError) || error.code !== 'ERR_TOO_STALE') return null
  const { reason, copy } = error.details
  return reason === 'position' && typeof copy === 'string' ? copy : null
}

/**
 * Whether `after` holds a log position that the query must see. An empty string is no position: it
 * only asks the server to report the position of the next write.
 */
export function isAfterWrite(after: string | undefined): after is string {
  return after !== undefined && after !== ''
}

/**
 * Filters the peers to those that may have the commits a query must see. Once any copy has turned
 * out to be behind, only the primary is returned, if it is available.
 */
export function copiesWith(
  peers: readonly PeerView[],
  after: string | undefined,
  lacking: ReadonlySet<string>,
): readonly PeerView[] {
  if (!isAfterWrite(after) && lacking.size === 0) return peers
  const able = peers.filter(
    ({ peerId, role, hasPositions }) =>
      !lacking.has(peerId) && (role === 'primary' || hasPositions !== false),
  )
  if (lacking.size === 0) return able
  const primaries = able.filter(
    ({ role, ready, state, status }) =>
      role === 'primary' && ready && state === 'alive' && status !== 'unhealthy',
  )
  return primaries.length > 0 ? primaries : able
}

/** Returns the error for a copy that lacks commits which the read's consistency level requires. */
export function behindError(database: string, copy: string, level: ReadLevel): MeshError {
  const consistency = shownLevel(level)
  const demand = level === 'latest' ? 'the default consistency' : `consistency=${level}`
  return new MeshError(
    'ERR_TOO_STALE',
    `no copy of ${database} that could take the read is known to have the commits that ${demand} requires`,
    {
      nextStep:
        'Try again when a replica has caught up or the primary is back, or accept older data with consistency=eventual.',
      details: { database, started: 'no', reason: 'position', copy, consistency },
    },
  )
}
