/**
 * Routes ("places") queries, transactions and PostgreSQL sessions. All three reach a copy through
 * dispatch.ts. This class supplies what each of them does at the copy, and the consistency checks.
 */
import { anySignal } from '../../base/any-signal.ts'
import { MeshError } from '../../base/errors.ts'
import { permitAtPrimary, permitIfForwarded } from '../../databases/copies/exemptions.ts'
import { assertPermit, type Permit } from '../../databases/copies/gate.ts'
import type { Database } from '../../databases/database.ts'
import { mayCommit } from '../../query-protocol/write-outcome.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { namesLevel, NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import { forPeer } from '../routing/forwarded-hints.ts'
import { Claim } from '../routing/read-balance.ts'
import { Router } from '../routing/router.ts'
import { atPrimary, checkPrimary, inOrder, withPermit, type Reader } from './consistent-reads.ts'
import { Dispatch } from './dispatch.ts'
import { sendRecorded } from './forwarded-writes.ts'
import { limitsReads, LongVisits } from './long-visits.ts'
import { connectionFor, OpenSessions, questionOf } from './open-sessions.ts'
import { behindError, isAfterWrite, OwnWrites } from './own-writes.ts'
import { askPeer } from './peer-attempt.ts'
import { onlyTry, runRescued, withDepartures, withFirstBatch, type Try } from './rescued-run.ts'
import { Rescues } from './rescues.ts'
import { isStatement, type Routable } from './routable.ts'
import { withTarget } from './sessions.ts'
import { abortIfSilent, dropIfSilent, mayLeaveReplica } from './silent-visits.ts'
import type {
  Connected,
  ConnectRequest,
  Errand,
  PlacedRequest,
  PlacementDeps,
  Visit,
} from './types.ts'
import type { WriterWishes } from './writer-choice.ts'

const ANY_WRITER: WriterWishes = { home: null, isSession: true, coordinator: null }

type Run = (request: QueryRequest) => Promise<QueryResponse>

/** The cost estimate and timing that are tracked while one read is routed and run. */
interface PlacedRead {
  readonly costMs?: number | undefined
  readonly claim?: Claim
  /** When the request was sent to its copy, after any wait for the primary's log position. */
  sentMs: number
  /**
   * True if the read proved too long for a replica. Defined only for reads of this node's clients.
   */
  isLong?: boolean
}

export class Placement {
  readonly #deps: PlacementDeps
  readonly #ownWrites: OwnWrites
  readonly #long: LongVisits
  readonly router: Router
  readonly dispatch: Dispatch
  readonly openSessions: OpenSessions
  /**
   * Moves stalled or failed reads to a different copy; null if read times are not being recorded.
   */
  readonly rescues: Rescues | null

  constructor(deps: PlacementDeps) {
    this.#deps = deps
    this.#ownWrites = new OwnWrites(deps)
    this.#long = new LongVisits(deps.clock)
    this.router = new Router(deps)
    this.dispatch = new Dispatch(deps, this.router)
    this.openSessions = new OpenSessions(deps, this.router)
    const { readTimes } = deps
    this.rescues = readTimes ? new Rescues({ ...deps, readTimes }, this.router) : null
  }

  get counters(): Readonly<Dispatch['counters'] & OwnWrites['counters']> {
    return { ...this.dispatch.counters, ...this.#ownWrites.counters }
  }

  /**
   * Routes and runs a query or a BEGIN, on a copy that has the session's last write.
   * @throws MeshError if no copy takes the request, or the error of the node that ran it
   */
  place(placed: PlacedRequest): Promise<QueryResponse> {
    const { request, signal, hints, tables } = placed
    const owner = this.#deps.databases.get(request.database)
    const isEntry = request.visited.length === 0
    const mayRead = request.access !== 'write' && isStatement(request) && !owner.local?.isPrivate
    const run = (attempt: Try): Promise<QueryResponse> =>
      mayRead && isEntry
        ? this.#placeRead(placed, attempt)
        : this.#place(placed, { sentMs: 0 }, attempt)
    // Decide whether the read may be abandoned at its copy. A client's read needs a second copy to
    // go to. A peer's read is refused if the local engine stalls, and that peer then retries
    // elsewhere.
    const mayLeave = isEntry
      ? owner.hasOtherCopies && owner.cluster === null
      : !request.lastResort && owner.local?.engine.stall !== undefined
    if (this.rescues === null || !mayRead || request.access !== 'read' || !mayLeave)
      return run(onlyTry(signal))
    return runRescued(this.rescues, this.#deps.clock, {
      ...{ owner, signal, texts: () => [request.sql] },
      question: () =>
        isEntry ? { request, hints: this.#withSession(request, hints, tables), tables } : null,
      run: isEntry ? run : async (attempt) => await withFirstBatch(await run(attempt), attempt),
      drop: ({ batches }) => batches[Symbol.asyncIterator]().return?.(),
    })
  }

  /**
   * Routes and runs a read from one of this node's clients, and records its duration for routing.
   */
  async #placeRead(placed: PlacedRequest, attempt: Try): Promise<QueryResponse> {
    const { balance, readTimes, readShares, databases, clock } = this.#deps
    const { database, access, sql, isOfNode } = placed.request
    const costMs = readTimes?.costMsOf(database, () => [sql])
    const startedMs = clock.nowMs()
    const read = { costMs, claim: new Claim(), sentMs: startedMs, isLong: false }
    try {
      const answer = await this.#place(placed, read, attempt)
      const response = attempt.mayLeave ? await withFirstBatch(answer, attempt) : answer
      if (response.route === null) return response
      const { peerId } = response.route.executedBy
      const durationMs = clock.nowMs() - read.sentMs
      const running = Math.max(read.claim.runningAtStart, balance?.at(peerId).count ?? 1)
      if (response.route.failedAttempts.length === 0)
        readTimes?.handleEnd({ database, peerId, sql, isRead: true, durationMs, running })
      // Do not count an unclassified statement as a read if it ran at the primary: it may have
      // written.
      if (access === 'read' || !databases.get(database).isPrimaryAt(peerId)) {
        const stay = read.isLong ? 'long-read' : read.claim.stayAt(peerId)
        if (isOfNode !== true) readShares?.count(database, peerId, stay)
        placed.watch?.handleStay?.(stay)
      }
      const told = withDepartures(response, attempt.left, this.#deps.peerName)
      return read.isLong
        ? this.#long.atPrimary(databases.get(database), placed.request, read.sentMs, told)
        : told
    } finally {
      read.claim.end(clock.nowMs() - startedMs)
    }
  }

  #place(
    placed: PlacedRequest,
    read: PlacedRead,
    { signal, left, at }: Try,
  ): Promise<QueryResponse> {
    const { databases, clock } = this.#deps
    const { request, deadlineMs, tables, runHere, ask } = placed
    const hints = this.#withSession(request, placed.hints, tables)
    const errand: Errand<QueryRequest, QueryResponse> = {
      signal,
      deadlineMs,
      hints,
      tables,
      remote: placed.remote,
      watch: placed.watch,
      isHot: placed.isHot,
      costMs: read.costMs,
      claim: read.claim,
      left,
      here: (asked, visit, route) =>
        this.#consistently(visit, asked, signal, (covered) => {
          read.sentMs = clock.nowMs()
          const start = (): Promise<QueryResponse> => {
            if (!isAfterWrite(covered.after)) return runHere(covered, route, signal)
            return visit.database
              .untilLocalHas(covered.after, signal, isStatement(covered) ? covered : undefined)
              .then((position) => runHere(covered, route, signal, position))
          }
          const run = (): Promise<QueryResponse> => at(visit.peerId, start)
          if (!mayLeaveReplica(covered, visit)) return run()
          // If the replica hangs, abandon a query. Do not abandon a BEGIN that has started, because
          // two copies must never begin the same transaction.
          return isStatement(covered)
            ? dropIfSilent(visit, run, ({ batches }) => batches[Symbol.asyncIterator]().return?.())
            : abortIfSilent(visit, new AbortController(), run)
        }),
      there: (given, visit, target, signals) => {
        const isLimited = read.isLong !== undefined && !mayCommit(given) && limitsReads(visit)
        // Mark the statement as a read. The peer then refuses it if it writes, so a retry is safe.
        const asked: QueryRequest = isLimited ? { ...given, access: 'read' } : given
        const visitCopy = (): Promise<QueryResponse> =>
          this.#consistently(visit, forPeer(asked, visit.hints), signal, (covered) => {
            read.sentMs = clock.nowMs()
            const send: Run = (sent) => askPeer(this.#deps, target, sent, signals)
            const run = (): Promise<QueryResponse> =>
              ask?.(target, covered, signals) ??
              at(target.peerId, () => sendRecorded(visit.database, target.peerId, covered, send))
            return mayLeaveReplica(covered, visit)
              ? abortIfSilent(visit, signals.controller, run)
              : run()
          })
        if (!isLimited) return visitCopy()
        return this.#long.ifShort(visit, request, signals.controller, visitCopy).then((whole) => {
          if (whole !== null) return whole
          read.isLong = true
          throw behindError(asked.database, target.peerId, visit.consistency)
        })
      },
    }
    return this.#ownWrites.run({
      request,
      hints,
      mayBeRefused: request.access !== 'write' && databases.get(request.database).isReplicated,
      signal,
      deadlineMs,
      place: (covered, lacking) => this.dispatch.run(errand, covered, lacking),
    })
  }

  /**
   * Chooses a copy for a PostgreSQL session and gets a server connection there. This class does not
   * see writes on that connection, so the caller must report them to the `Database` object.
   * @throws MeshError the same errors as `place`
   */
  connect<Connection>(asked: ConnectRequest<Connection>): Promise<Connected<Connection>> {
    const { signal, left, access } = asked
    const owner = this.#deps.databases.get(asked.database)
    const mayLeave = access === 'read' && owner.hasOtherCopies && owner.cluster === null
    if (this.rescues === null || !mayLeave) return this.#connect(asked, onlyTry(signal, left))
    return runRescued(this.rescues, this.#deps.clock, {
      ...{ owner, signal, left, texts: () => [], question: () => questionOf(asked, access) },
      run: (attempt) => this.#connect(asked, attempt).finally(attempt.release),
      drop: ({ connection }) => asked.release?.(connection),
    })
  }

  async #connect<Connection>(
    asked: ConnectRequest<Connection>,
    { signal, left, at }: Try,
  ): Promise<Connected<Connection>> {
    const { access, connectHere, connectAt } = asked
    const request = connectionFor(asked)
    const { clock } = this.#deps
    const [claim, startedMs] = [new Claim('connecting'), clock.nowMs()]
    type Answer = Pick<Connected<Connection>, 'connection' | 'permit'> & {
      route: RouteReport | null
    }
    const onceFresh = (
      sent: Routable,
      visit: Visit,
      run: (covered: Routable, permit: Permit | null) => Promise<Answer>,
    ): Promise<Answer> => {
      if (access === 'write') return run(sent, null)
      const connect = (): Promise<Answer> => withPermit(visit, sent, signal, run)
      return mayLeaveReplica(sent, visit)
        ? dropIfSilent(visit, connect, ({ connection }) => asked.release?.(connection))
        : connect()
    }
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
      left,
      deadlineMs: startedMs + asked.timeoutMs,
      here: (sent, visit, route) =>
        onceFresh(sent, visit, async ({ after }, permit) => {
          const { database, peerId, consistency } = visit
          if (isAfterWrite(after) && !database.isPrimaryAt(peerId))
            await database.untilLocalHas(after, signal).catch((error: unknown) => {
              // Treat a lost write as "this copy is behind". The session then goes to the primary,
              // and checks there whether a failover really lost its write.
              const isLost = error instanceof MeshError && error.code === 'ERR_WRITE_LOST'
              throw isLost ? behindError(database.name, peerId, consistency) : error
            })
          return { connection: await at(peerId, () => connectHere(signal)), route, permit }
        }),
      there: (sent, visit, { peerId }, { controller }) =>
        onceFresh(sent, visit, async ({ after = '' }, permit) => {
          if (!(await visit.database.reads.reaches(peerId, after)))
            throw behindError(request.database, peerId, visit.consistency)
          // If this attempt was aborted during the wait, throw the abort reason, which triggers
          // failover.
          controller.signal.throwIfAborted()
          try {
            const connection = await at(peerId, () =>
              connectAt(peerId, anySignal([signal, controller.signal])),
            )
            return { connection, route: null, permit }
          } catch (error) {
            if (!signal.aborted) controller.signal.throwIfAborted()
            throw error
          }
        }),
    }
    try {
      return await this.#ownWrites.onFreshCopy({
        request,
        hints: errand.hints,
        signal,
        deadlineMs: errand.deadlineMs,
        place: async (covered, lacking) => {
          const answer = await this.dispatch.run(errand, covered, lacking)
          const route = answer.route as RouteReport
          const stay = claim.stayAt(route.executedBy.peerId)
          return {
            ...answer,
            route,
            stay,
            isShortage: claim.isShortage,
            isDetour: lacking.size > 0,
          }
        },
      })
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
   * Returns the record of what this client has read so far, used to warn if a later read sees older
   * data. Returns null if the database does not track that.
   */
  readerOf(database: Database, { connection }: QueryRequest, hints: RouteHints): Reader | null {
    if (!database.recordsReads) return null
    const record =
      hints.session === null
        ? database.reads.recordOf(connection)
        : this.#deps.sessions.recordOf(database.name, hints.session)
    if (connection === undefined || hints.session !== null) database.reads.inherit(record)
    return { record, isCompared: !namesLevel(hints) }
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
    const reader = isOrdered ? this.readerOf(database, request, hints) : null
    const run = (sent: QueryRequest, permit: Permit | null): Promise<QueryResponse> => {
      assertPermit(permit, peerId)
      const isPlain = !isOrdered || (isHere && reader === null)
      return isPlain ? send(sent) : inOrder(visit, reader, () => send(sent))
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
