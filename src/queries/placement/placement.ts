/**
 * Routes ("places") queries, transactions and PostgreSQL sessions. All three reach a copy through
 * attempts.ts. This class supplies what each of them does at the copy, and the consistency checks.
 */
import { anySignal } from '../../base/any-signal.ts'
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import { permitAtPrimary, permitIfForwarded } from '../../databases/copies/exemptions.ts'
import { assertPermit, type Permit } from '../../databases/copies/gate.ts'
import { cancelledError } from '../../engines/engine-errors.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { mayCommit } from '../../query-protocol/write-outcome.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import { forPeer } from '../routing/forwarded-hints.ts'
import { Claim } from '../routing/read-balance.ts'
import { Router } from '../routing/router.ts'
import type { Attempt, Errand } from './attempt.ts'
import { Attempts } from './attempts.ts'
import { atPrimary, checkPrimary, withPermit } from './consistent-reads.ts'
import { Dispatch } from './dispatch.ts'
import { sendRecorded } from './forwarded-writes.ts'
import { limitsReads, LongVisits } from './long-visits.ts'
import { connectionFor, OpenSessions, questionOf } from './open-sessions.ts'
import { behindError, isAfterWrite, OwnWrites } from './own-writes.ts'
import { askPeer } from './peer-attempt.ts'
import type { Rescues } from './rescues.ts'
import { isStatement, type Routable } from './routable.ts'
import { withTarget } from './sessions.ts'
import type { Connected, ConnectRequest, PlacedRequest, PlacementDeps, Visit } from './types.ts'
import type { WriterWishes } from './writer-choice.ts'

const ANY_WRITER: WriterWishes = { home: null, isSession: true, coordinator: null }

type Run = (request: QueryRequest) => Promise<QueryResponse>

/** The cost estimate and timing of a read of one of this node's clients. */
interface PlacedRead {
  readonly costMs: number | undefined
  readonly claim: Claim
  /** When the request was sent to its copy, after any wait for the primary's log position. */
  sentMs: number
  /** True if the read proved too long for a replica. */
  isLong: boolean
}

export class Placement {
  readonly #deps: PlacementDeps
  readonly #ownWrites: OwnWrites
  readonly #long: LongVisits
  readonly router: Router
  readonly dispatch: Dispatch
  readonly openSessions: OpenSessions
  readonly rescues: Rescues | null

  constructor(deps: PlacementDeps) {
    this.#deps = deps
    this.#ownWrites = new OwnWrites(deps.sessions)
    this.#long = new LongVisits(deps.clock)
    this.router = new Router(deps)
    this.dispatch = new Dispatch(deps, this.router)
    this.openSessions = new OpenSessions(deps, this.router)
    this.rescues = this.dispatch.rescues
  }

  get counters(): Readonly<Dispatch['counts']['counters'] & OwnWrites['counters']> {
    return { ...this.dispatch.counts.counters, ...this.#ownWrites.counters }
  }

  /**
   * Routes and runs a query or a BEGIN, on a copy that has the session's last write.
   * @throws MeshError if no copy takes the request, or the error of the node that ran it
   */
  async place(placed: PlacedRequest): Promise<QueryResponse> {
    const { readTimes, databases, clock } = this.#deps
    const { request } = placed
    const { database, access, sql, visited } = request
    // The node that the client asked tracks its session.
    const session = visited.length === 0 ? placed.hints.session : null
    const mayRead = access !== 'write' && isStatement(request) && visited.length === 0
    const startedMs = clock.nowMs()
    const read =
      mayRead && databases.get(database).local?.isPrivate !== true
        ? {
            costMs: readTimes?.costMsOf(database, () => [sql]),
            claim: new Claim(),
            sentMs: startedMs,
            isLong: false,
          }
        : null
    const errand = this.#errandOf(placed, session, read)
    const attempts = new Attempts(this.dispatch, errand, this.#ownWrites.covering(request, session))
    try {
      const response = this.#ownWrites.learning(await attempts.run(), database, session)
      const isRead = read !== null && attempts.request.access !== 'write'
      return isRead ? this.#handleRead(attempts, read, response) : response
    } finally {
      read?.claim.end(clock.nowMs() - startedMs)
    }
  }

  /** Records the duration and the place of a client's read. */
  #handleRead(
    { request, owner, left, errand }: Attempts<QueryRequest, QueryResponse>,
    read: PlacedRead,
    response: QueryResponse,
  ): QueryResponse {
    const { balance, readTimes, readShares, clock } = this.#deps
    const [{ database, access, sql, isOfNode }, { route }] = [request, response]
    if (route === null) return response
    const { peerId } = route.executedBy
    const durationMs = clock.nowMs() - read.sentMs
    const running = Math.max(read.claim.runningAtStart, balance?.at(peerId).count ?? 1)
    if (route.failedAttempts.length <= left.length)
      readTimes?.handleEnd({ database, peerId, sql, isRead: true, durationMs, running })
    // An unclassified statement that ran at the primary may have written.
    if (access === 'read' || !owner.isPrimaryAt(peerId)) {
      const stay = read.isLong ? 'long-read' : read.claim.stayAt(peerId)
      if (isOfNode !== true) readShares?.count(database, peerId, stay)
      errand.watch?.handleStay?.(stay)
    }
    return read.isLong ? this.#long.atPrimary(owner, request, read.sentMs, response) : response
  }

  #errandOf(
    placed: PlacedRequest,
    session: string | null,
    read: PlacedRead | null,
  ): Errand<QueryRequest, QueryResponse> {
    const { signal, tables, runHere, ask } = placed
    const hints = this.#withSession(placed.request, placed.hints, tables)
    const handleSent = (attempt: Attempt<QueryRequest, QueryResponse>): void => {
      if (read !== null) read.sentMs = this.#deps.clock.nowMs()
      attempt.handleSent()
    }
    return {
      signal,
      deadlineMs: placed.deadlineMs,
      hints,
      tables,
      remote: placed.remote,
      watch: placed.watch,
      isHot: placed.isHot,
      costMs: read?.costMs,
      claim: read?.claim,
      question: (request) => ({ request, hints, tables }),
      drop: ({ batches }) => background(batches[Symbol.asyncIterator]().return?.()),
      correct: async (request, error, mayHaveRun) =>
        (request.visited.length === 0
          ? this.#ownWrites.handleError(request, session, error)
          : null) ??
        (await placed.correct?.(request, error, mayHaveRun)) ??
        null,
      here: (asked, attempt) => {
        const { visit, route, mayLeave } = attempt.terms
        const run = (own: AbortSignal): Promise<QueryResponse> =>
          this.#consistently(visit, asked, own, (covered) => {
            handleSent(attempt)
            if (!isAfterWrite(covered.after)) return runHere(covered, route, own)
            return visit.database
              .untilLocalHas(covered.after, own, isStatement(covered) ? covered : undefined)
              .then((position) => runHere(covered, route, own, position))
          })
        return mayLeave ? untilFirstBatch(signal, attempt.controller, run) : run(signal)
      },
      there: async (given, attempt) => {
        const { peerId, via, controller, terms } = attempt
        const { visit } = terms
        const isLimited = read !== null && !mayCommit(given) && limitsReads(visit)
        // Mark the statement as a read. The peer then refuses it if it writes, so a retry is safe.
        const asked: QueryRequest = isLimited ? { ...given, access: 'read' } : given
        const send: Run = (sent) => askPeer(this.#deps, attempt, sent, { signal, controller })
        const visitCopy = (): Promise<QueryResponse> =>
          this.#consistently(visit, forPeer(asked, visit.hints), signal, (covered) => {
            handleSent(attempt)
            return (
              ask?.({ peerId, via }, covered, controller) ??
              sendRecorded(visit.database, peerId, covered, send)
            )
          })
        if (!isLimited) return await visitCopy()
        const whole = await this.#long.ifShort(visit, given, visitCopy)
        if (whole !== null) return whole
        read.isLong = true
        attempt.turnAway('long')
        throw cancelledError()
      },
    }
  }

  /**
   * Chooses a copy for a PostgreSQL session and gets a server connection there. This class does not
   * see writes on that connection, so the caller must report them to the `Database` object.
   * @throws MeshError the same errors as `place`
   */
  async connect<Connection>(asked: ConnectRequest<Connection>): Promise<Connected<Connection>> {
    const { access, signal, connectHere, connectAt } = asked
    const request = connectionFor(asked)
    const { clock } = this.#deps
    const [claim, startedMs] = [new Claim('connecting'), clock.nowMs()]
    type Answer = Pick<Connected<Connection>, 'connection' | 'permit'> & {
      route: RouteReport | null
    }
    const connect = async (
      { after = '' }: Routable,
      attempt: Attempt<Routable, Answer>,
      permit: Permit | null,
    ): Promise<Answer> => {
      const { peerId, isHere, controller, terms } = attempt
      const own = isHere && !terms.mayLeave ? signal : anySignal([signal, controller.signal])
      try {
        if (!(await hasWrite(terms.visit, after, isHere, own)))
          throw behindError(request.database, peerId, terms.visit.consistency)
        own.throwIfAborted()
        attempt.handleSent()
        const connection = await (isHere ? connectHere(own) : connectAt(peerId, own))
        return { connection, route: terms.route, permit }
      } catch (error) {
        // The reason for which this node has given the copy up is not the client's cancellation.
        if (!signal.aborted) own.throwIfAborted()
        throw error
      }
    }
    const visit = (sent: Routable, attempt: Attempt<Routable, Answer>): Promise<Answer> =>
      access === 'write'
        ? connect(sent, attempt, null)
        : withPermit(attempt.terms.visit, sent, signal, (covered, permit) =>
            connect(covered, attempt, permit),
          )
    const errand: Errand<Routable, Answer> = {
      signal,
      costMs: asked.costMs,
      statements: asked.statements,
      random: asked.random,
      reportedHints: asked.reportedHints,
      hints: this.#withSession(request, { ...NO_HINTS, ...asked.hints }, []),
      tables: [],
      remote: null,
      writers: asked.writers ?? ANY_WRITER,
      claim,
      left: asked.left,
      deadlineMs: startedMs + asked.timeoutMs,
      question: () => questionOf(asked, access),
      drop: ({ connection }) => asked.release?.(connection),
      here: visit,
      there: visit,
    }
    const attempts = new Attempts(this.dispatch, errand, request)
    try {
      const answer = await attempts.run()
      const route = answer.route as RouteReport
      const stay = claim.stayAt(route.executedBy.peerId)
      const isDetour = attempts.lacking.size > 0
      return { ...answer, route, stay, isShortage: claim.isShortage, isDetour }
    } finally {
      claim.end(clock.nowMs() - startedMs)
    }
  }

  /** Wraps a commit's response, so that its log position is stored as the session's last write. */
  learning(response: QueryResponse, database: string, session: string | null): QueryResponse {
    return this.#ownWrites.learning(response, database, session)
  }

  /**
   * Records that a write ran or may have run, so that later reads do not get older cached results.
   */
  handleWritten(database: string, session: string | null, peerId: string): void {
    this.dispatch.handleSessionWrite(database, session, peerId)
    this.#deps.databases.get(database).handleWritten()
  }

  /**
   * Adds a hint for the node that the session or its tables prefer. Queries from peers are left
   * unchanged, because only the node that the client asked tracks its session.
   */
  #withSession(request: Routable, hints: RouteHints, tables: readonly string[]): RouteHints {
    if (request.visited.length > 0) return hints
    return withTarget(hints, this.#deps.sessions.targetOf(request.database, hints.session, tables))
  }

  /**
   * Runs a request at its chosen copy. Every query goes through here, so that no read reaches a
   * copy without passing the consistency check.
   */
  #consistently(
    visit: Visit,
    request: QueryRequest,
    signal: AbortSignal,
    send: Run,
  ): Promise<QueryResponse> {
    if (request.access === 'write') return send(request)
    const { database, peerId, hints, consistency } = visit
    const isHere = peerId === this.#deps.self.peerId
    const isForwarded = request.visited.length > 0
    if (isForwarded) checkPrimary(database, peerId, request)
    // A peer sends a strong DuckDB read here because it believes this copy is the primary. That may
    // no longer be true, so check the read here as well.
    const isUnchecked =
      hints.consistency === 'strong' && isHere && database.local?.engine.kind === 'duckdb'
    const isOrdered = !isForwarded || isUnchecked
    const wantsLatest = isForwarded ? request.expectsPrimary === true : consistency === 'latest'
    if (wantsLatest && isHere && database.local?.engine.mayBeReplaced === true)
      return atPrimary(visit, request, signal, send)
    const run = (sent: QueryRequest, permit: Permit | null): Promise<QueryResponse> => {
      assertPermit(permit, peerId)
      if (!isHere) database.handleReadAt(peerId)
      return send(sent)
    }
    // Check the staleness limit only for the local copy or a directly connected server. A peer
    // checks its own copy, because it knows that copy's lag best.
    const checksAge =
      hints.maxStalenessMs !== null && (isHere || database.listedAt(peerId) !== undefined)
    const read =
      checksAge || hints.maxStalenessMs === null ? visit : { ...visit, maxStalenessMs: null }
    if (!isOrdered)
      return checksAge
        ? withPermit({ ...read, consistency: 'eventual' }, request, signal, run)
        : run(request, permitIfForwarded(peerId, request))
    if (consistency !== 'strong' || !database.isSourceAt(peerId))
      return withPermit(read, request, signal, run)
    if (isHere) return atPrimary(visit, request, signal, send)
    const strong = { ...request, hints: { ...request.hints, consistency: 'strong' } } as const
    return run(strong, permitAtPrimary(peerId, database.isSourceAt(peerId)))
  }
}

/** Whether a copy has the last write of a PostgreSQL session, or gets it in a moment. */
async function hasWrite(
  { database, peerId }: Visit,
  after: string,
  isHere: boolean,
  signal: AbortSignal,
): Promise<boolean> {
  if (!isHere) return await database.reads.reaches(peerId, after)
  if (!isAfterWrite(after) || database.isPrimaryAt(peerId)) return true
  try {
    await database.untilLocalHas(after, signal)
    return true
  } catch (error) {
    // The session goes to the primary, and checks there whether a failover has lost its write.
    if (error instanceof MeshError && error.code === 'ERR_WRITE_LOST') return false
    throw error
  }
}

/**
 * Runs a local read that `controller` can stop as well as `signal`. Waits for its first batch,
 * because some engines start only when rows are requested.
 */
async function untilFirstBatch(
  signal: AbortSignal,
  controller: AbortController,
  run: (signal: AbortSignal) => Promise<QueryResponse>,
): Promise<QueryResponse> {
  const abort = (): void => controller.abort(signal.reason)
  const handleEnded = (): void => signal.removeEventListener('abort', abort)
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort)
  try {
    const response = await run(controller.signal)
    const batches = new PassedBatches(response.batches, { handleEnded })
    await batches.prefetch()
    return { ...response, batches }
  } catch (error) {
    handleEnded()
    throw error
  }
}
