/**
 * Places queries, transactions and the sessions of PostgreSQL clients. All take the same way to a
 * copy (dispatch.ts), and differ only in what they do there.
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

/** The facts that the placement collects about a read. */
interface PlacedRead {
  readonly costMs?: number | undefined
  readonly claim?: Claim
  /** When the request went to a copy, which is after any question. */
  sentMs: number
  /** Whether it has proved too long for a replica. Only a read of this node's client has it. */
  isLong?: boolean
}

export class Placement {
  readonly #deps: PlacementDeps
  readonly #ownWrites: OwnWrites
  readonly #long: LongVisits
  readonly router: Router
  readonly dispatch: Dispatch
  readonly openSessions: OpenSessions
  /** Null without a record of reads. */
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
   * Places a query or the begin of a transaction, on a copy that has the session's last write.
   * @throws MeshError the refusal, and whatever the node that runs the request answers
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
    // A peer that has sent a read here takes it elsewhere if the local engine stalls.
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

  /** Places a read of this node's client by the balance of reads, and learns from its answer. */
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
      // A statement that no parser here knew may have written at the primary.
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
          // A begin that is under way stays, since two copies must not begin one transaction.
          return isStatement(covered)
            ? dropIfSilent(visit, run, ({ batches }) => batches[Symbol.asyncIterator]().return?.())
            : abortIfSilent(visit, new AbortController(), run)
        }),
      there: (given, visit, target, signals) => {
        const isLimited = read.isLong !== undefined && !mayCommit(given) && limitsReads(visit)
        // The peer refuses a write that is sent as a read, so the statement may safely run again.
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
   * Gets a session its connection. The node does not see the writes on it, so the caller reports
   * them to the owner of the database.
   * @throws MeshError as the begin of a transaction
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
              // The session asks the primary itself whether a failover has lost its write.
              const isLost = error instanceof MeshError && error.code === 'ERR_WRITE_LOST'
              throw isLost ? behindError(database.name, peerId, consistency) : error
            })
          return { connection: await at(peerId, () => connectHere(signal)), route, permit }
        }),
      there: (sent, visit, { peerId }, { controller }) =>
        onceFresh(sent, visit, async ({ after = '' }, permit) => {
          if (!(await visit.database.reads.reaches(peerId, after)))
            throw behindError(request.database, peerId, visit.consistency)
          // The peer may have been given up meanwhile. That reason lets the next one try.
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

  /** Remembers for the session the position that the answer to a commit ends with. */
  learning(response: QueryResponse, database: string, session: string | null): QueryResponse {
    return this.#ownWrites.learning(response, database, session)
  }

  /** A write ran, or may have run: older results must not answer reads any more. */
  handleWritten(database: string, session: string | null, peerId: string): void {
    this.dispatch.handleSessionWrite(database, session, peerId)
    this.#deps.databases.get(database).handleWritten()
  }

  /** Null if the read is not recorded. */
  readerOf(database: Database, { connection }: QueryRequest, hints: RouteHints): Reader | null {
    if (!database.recordsReads) return null
    const record =
      hints.session === null
        ? database.reads.recordOf(connection)
        : this.#deps.sessions.recordOf(database.name, hints.session)
    if (connection === undefined || hints.session !== null) database.reads.inherit(record)
    return { record, isCompared: !namesLevel(hints) }
  }

  /** Adds the node that the session or its tables prefer. Only the entry node knows them. */
  #withSession(request: Routable, hints: RouteHints, tables: readonly string[]): RouteHints {
    if (request.visited.length > 0) return hints
    return withTarget(hints, this.#deps.sessions.targetOf(request.database, hints.session, tables))
  }

  /** Runs a request at a copy. This is the only way there, and a read takes it with a permit. */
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
    // The entry node takes this copy for the primary, which it may have ceased to be.
    const isUnchecked =
      hints.consistency === 'strong' && isHere && database.local?.engine.kind === 'duckdb'
    const isOrdered = !isForwarded || isUnchecked
    const reader = isOrdered ? this.readerOf(database, request, hints) : null
    const run = (sent: QueryRequest, permit: Permit | null): Promise<QueryResponse> => {
      assertPermit(permit, peerId)
      const isPlain = !isOrdered || (isHere && reader === null)
      return isPlain ? send(sent) : inOrder(visit, reader, () => send(sent))
    }
    // The node that runs a read knows the age of its copy best.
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
