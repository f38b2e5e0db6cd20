/**
 * Implements read-your-writes across copies. Each query of a session carries the log position of
 * the session's last write. If a copy does not reach that position quickly, it refuses the query,
 * which then goes to a different copy, preferably the primary. If a failover lost the write, the
 * session gets one error that says so.
 *
 * A read whose consistency level requires other clients' commits is rerouted in the same way.
 */
import type { ReadLevel } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import { pause, type Clock } from '../../base/time/clock.ts'
import { shownLevel } from '../../databases/copies/read-positions.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { PeerView } from '../routing/core/types.ts'
import type { Sessions } from './sessions.ts'
import { ANSWER_MS, PRIMARY_WAIT_MS } from './waits.ts'
import type { Routable } from './routable.ts'

export interface OwnWritesDeps {
  readonly sessions: Pick<Sessions, 'positionOf' | 'handlePosition'>
  readonly clock: Clock
}

export interface SessionQuery<R = QueryRequest, A = QueryResponse> {
  readonly request: R
  readonly hints: Pick<RouteHints, 'session' | 'localOnly'>
  /**
   * True if a copy may refuse the query because of its consistency level, even without a session.
   */
  readonly mayBeRefused: boolean
  readonly signal: AbortSignal
  readonly deadlineMs: number
  /**
   * Routes and runs the request, skipping the copies in `lacking`, which are known to be behind.
   */
  readonly place: (request: R, lacking: ReadonlySet<string>) => Promise<A>
}

export const NONE_LACKING: ReadonlySet<string> = new Set()
/**
 * Pause before all copies are tried again, after each was behind. During a failover, one of them
 * may be about to become the primary.
 */
const PAUSE_MS = 100

/** Errors that mean that no further copy can take the query. */
const nobody: ReadonlySet<string> = new Set([
  'ERR_DATABASE_UNKNOWN',
  'ERR_NO_HEALTHY_PEER',
  'ERR_NO_PRIMARY',
  'ERR_NOT_SERVING',
  'ERR_TOO_STALE',
])

export class OwnWrites {
  readonly #deps: OwnWritesDeps
  readonly counters = {
    /** Number of attempts that a copy refused because it lacked commits the query had to see. */
    copiesBehind: 0,
    /** Number of times that a session was told that a failover had lost its write. */
    writesLost: 0,
  }

  constructor(deps: OwnWritesDeps) {
    this.#deps = deps
  }

  /**
   * Runs a query on a copy that has its session's last write.
   * @throws MeshError ERR_WRITE_LOST, ERR_TOO_STALE; or any error that `place` throws
   */
  run(query: SessionQuery): Promise<QueryResponse> {
    const { request, hints, place } = query
    // For a query from a peer, that peer tracks the session and retries on other copies.
    if (request.visited.length > 0) return place(request, NONE_LACKING)
    if (hints.session !== null || request.after !== undefined) return this.#run(query)
    return query.mayBeRefused ? this.onFreshCopy(query) : place(request, NONE_LACKING)
  }

  async #run(query: SessionQuery): Promise<QueryResponse> {
    const { request, hints } = query
    const { database } = request
    const { session } = hints
    const known = session === null ? null : this.#deps.sessions.positionOf(database, session)
    const given = request.after ?? ''
    const after = known === null ? given : laterPosition(known, given)
    try {
      return this.learning(await this.onFreshCopy(query, after), database, session)
    } catch (error) {
      const next = this.#handleLoss(database, session, after, error)
      if (next === null) {
        if (error instanceof MeshError && error.code === 'ERR_WRITE_LOST')
          this.counters.writesLost++
        throw error
      }
      return this.learning(await this.onFreshCopy(query, next), database, session)
    }
  }

  /**
   * Wraps a response, so that the log position it reports is stored as the session's last write.
   */
  learning(response: QueryResponse, database: string, session: string | null): QueryResponse {
    if (session === null) return response
    // Store the position now if it is known, because the client may never read its write's result.
    const early = response.position?.() ?? null
    if (early !== null) this.#deps.sessions.handlePosition(database, session, early)
    const batches = new PassedBatches(response.batches, {
      handleCompleted: () => {
        const position = response.trailer()?.position
        if (position !== undefined) this.#deps.sessions.handlePosition(database, session, position)
      },
    })
    return { ...response, batches }
  }

  /**
   * Handles ERR_WRITE_LOST for a session. If a different query of the session has already reported
   * the loss, returns the position with which to retry. Otherwise returns null.
   */
  #handleLoss(
    database: string,
    session: string | null,
    after: string,
    error: unknown,
  ): string | null {
    if (!(error instanceof MeshError) || error.code !== 'ERR_WRITE_LOST' || session === null)
      return null
    const { sessions } = this.#deps
    const known = sessions.positionOf(database, session)
    const { position } = error.details
    if (typeof position === 'string') sessions.handlePosition(database, session, position)
    return known !== null && known !== after && laterPosition(after, known) === known ? known : null
  }

  /** Routes a request, and retries it on other copies as long as the chosen copy is behind. */
  async onFreshCopy<R extends Routable, A>(
    query: Omit<SessionQuery<R, A>, 'mayBeRefused'>,
    after?: string,
  ): Promise<A> {
    const { clock } = this.#deps
    const { hints, signal, place } = query
    const request = after === undefined ? query.request : { ...query.request, after }
    let roundStartedMs = clock.nowMs()
    const giveUpMs = Math.min(query.deadlineMs - ANSWER_MS, roundStartedMs + PRIMARY_WAIT_MS)
    const lacking = new Set<string>()
    let behind: MeshError | null = null
    /**
     * The time that the copies took to refuse in this round, not counting waits for a restarting
     * copy.
     */
    let tookMs = 0
    for (;;) {
      try {
        return await place(request, lacking)
      } catch (error) {
        const peerId = copyBehind(error)
        if (peerId !== null) this.counters.copiesBehind++
        if (peerId !== null && !lacking.has(peerId) && !hints.localOnly) {
          lacking.add(peerId)
          behind = error as MeshError
          tookMs = clock.nowMs() - roundStartedMs
          continue
        }
        if (behind === null || !(error instanceof MeshError) || !nobody.has(error.code)) throw error
        // Give up unless there is time for another full round, in which each copy again waits for
        // the write.
        if (clock.nowMs() + PAUSE_MS + tookMs >= giveUpMs) throw nowhereError(request, behind)
        await pause(clock, PAUSE_MS, signal)
        signal.throwIfAborted()
        roundStartedMs = clock.nowMs()
        tookMs = 0
        lacking.clear()
      }
    }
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

function nowhereError({ database }: Routable, cause: MeshError): MeshError {
  if ('consistency' in cause.details) return cause
  return new MeshError(
    'ERR_TOO_STALE',
    `no reachable copy of ${database} has the last write of the session`,
    {
      nextStep:
        'Try again when the primary is back, or use another session to read without that write.',
      details: { database, started: 'no', reason: 'position' },
      cause,
    },
  )
}
