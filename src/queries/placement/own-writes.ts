/**
 * Lets a session read its own writes on any copy. Each query of the session carries the position of
 * its last write. A copy that does not have the write within a moment passes the query on, to the
 * primary if there is one. If a failover lost the write, the session gets one error that says so.
 *
 * A read that must see other commits, because of its consistency, is passed on in the same way.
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
  /** Whether a copy may refuse the query for its consistency, even without a session. */
  readonly mayBeRefused: boolean
  readonly signal: AbortSignal
  readonly deadlineMs: number
  /** `lacking`: PeerIds of the copies that do not have the write. */
  readonly place: (request: R, lacking: ReadonlySet<string>) => Promise<A>
}

export const NONE_LACKING: ReadonlySet<string> = new Set()
/**
 * Pause between two rounds over the copies: during a failover one may be about to become the
 * primary.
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
    /** Attempts at a copy that did not have the session's last write. */
    copiesBehind: 0,
    /** Lost writes that were reported to their session. */
    writesLost: 0,
  }

  constructor(deps: OwnWritesDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_WRITE_LOST, ERR_TOO_STALE, and what `place` throws */
  run(query: SessionQuery): Promise<QueryResponse> {
    const { request, hints, place } = query
    // For a forwarded query the entry node does the rest.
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

  /** Remembers the position that the answer ends with. */
  learning(response: QueryResponse, database: string, session: string | null): QueryResponse {
    if (session === null) return response
    // The client may go on without reading the result of its write.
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

  /** Returns the position to go on with if another query of the session has reported the loss. */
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

  /** Places the request again without each copy that lacks what it must see. */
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
    /** Time that the copies of this round took to refuse, without waits for one that restarts. */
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
        // The next round takes as long as this one, because each copy waits for the write.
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

/** PeerId of the copy that refused the query because it does not have the session's write. */
export function copyBehind(error: unknown): string | null {
  if (!(error instanceof MeshError) || error.code !== 'ERR_TOO_STALE') return null
  const { reason, copy } = error.details
  return reason === 'position' && typeof copy === 'string' ? copy : null
}

/** Whether a query must see a write. An empty position only asks for that of the next write. */
export function isAfterWrite(after: string | undefined): after is string {
  return after !== undefined && after !== ''
}

/**
 * The copies that may have what the query must see. After some turned out to lack it, this is the
 * primary if there is one.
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

/** The refusal of a copy that lacks commits which a read must see because of its consistency. */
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
