/**
 * Decides where a request runs, and brings it there. Queries, transactions and the sessions of
 * PostgreSQL clients all take the same steps, and differ only in what they do at the target:
 *
 * 1. The request's session names the node that it prefers, and the write that it must see.
 * 2. The router decides, from the copies that the owner of the database knows.
 * 3. The request runs on the local node, or goes along the chain of peers until one takes it.
 *    A replica takes a read only if it has what the read must see (consistent-reads.ts).
 * 4. If no node takes it, it waits for a primary or a returning copy (waits.ts), or is refused.
 */
import { anySignal } from '../../base/any-signal.ts'
import { DEFAULT_CONSISTENCY } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import { shownLevel } from '../../databases/copies/read-positions.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { namesPlace, NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import type { Decision, LocalView } from '../routing/core/types.ts'
import { forPeer } from '../routing/forwarded-hints.ts'
import { withoutPrice } from '../routing/price-routing.ts'
import { atPrimary, checkPrimary, withPosition } from './consistent-reads.ts'
import { decideRound } from './decide-round.ts'
import { exhaustedError } from './exhausted-error.ts'
import { sendRecorded } from './forwarded-writes.ts'
import { Forwarding, type Forwarded } from './forwarding.ts'
import { OpenSessions, beginOf } from './open-sessions.ts'
import { behindError, isAfterWrite, OwnWrites } from './own-writes.ts'
import { askPeer } from './peer-attempt.ts'
import { PlacementCounts, type PlacementCounters } from './placement-counts.ts'
import { refusalError, withoutTransactions } from './refusal-error.ts'
import { withTarget } from './sessions.ts'
import type { Connected, ConnectRequest, PlacedRequest, PlacementDeps, Round } from './types.ts'
import {
  WriterChoice,
  type Narrowed,
  type WriterRequest,
  type WriterWishes,
} from './writer-choice.ts'
import { Homes } from './writer-wishes.ts'

/** Stands for the answer of a target that has given a connection. */
const CONNECTED: Omit<QueryResponse, 'route'> = {
  format: 'raw',
  header: new Uint8Array(0),
  batches: (async function* () {
    // A connection has no rows.
  })(),
  trailer: () => null,
}

const ANY_WRITER: WriterWishes = { home: null, isSession: true, coordinator: null }

export class Placement {
  readonly #deps: PlacementDeps
  readonly #forwarding: Forwarding
  readonly #ownWrites: OwnWrites
  readonly #homes = new Homes()
  readonly #counts = new PlacementCounts()
  readonly openSessions: OpenSessions

  constructor(deps: PlacementDeps) {
    this.#deps = deps
    this.#forwarding = new Forwarding(deps)
    this.#ownWrites = new OwnWrites(deps)
    this.openSessions = new OpenSessions(deps)
  }

  get counters(): Readonly<PlacementCounters & Forwarding['counters'] & OwnWrites['counters']> {
    return { ...this.#counts.counters, ...this.#forwarding.counters, ...this.#ownWrites.counters }
  }

  /** Moves the queries that wait for this peer's first row on to the next peer. */
  handlePeerDown(peerId: string, only?: string): void {
    this.#forwarding.handlePeerDown(peerId, only)
  }

  /**
   * Places a query or the begin of a transaction, on a copy that has the session's last write.
   * @throws MeshError the refusal, and whatever the node that runs the request answers
   */
  place(placed: PlacedRequest): Promise<QueryResponse> {
    const { access, visited, transaction } = placed.request
    const mayBeOwnRead = access !== 'write' && visited.length === 0 && transaction === undefined
    return mayBeOwnRead && !this.#isPrivate(placed.request)
      ? this.#placeRead(placed)
      : this.#place(placed)
  }

  /** Places a read of this node's client by the balance of reads, and learns from its answer. */
  async #placeRead(placed: PlacedRequest): Promise<QueryResponse> {
    const { balance, readTimes, readShares, databases, clock } = this.#deps
    const { database, access, sql } = placed.request
    const owner = databases.get(database)
    const claim = access === 'read' && owner.isReplicated ? balance?.claim() : undefined
    const isCheap = readTimes?.areCheap(database, () => [sql]) === true
    const startedMs = clock.nowMs()
    try {
      const response = await this.#place({ ...placed, revise: claim?.revise, isCheap })
      if (response.route === null) return response
      const {
        executedBy: { peerId },
        failedAttempts,
      } = response.route
      const durationMs = clock.nowMs() - startedMs
      const running = Math.max(1, balance?.at(peerId).count ?? 1)
      if (failedAttempts.length === 0)
        readTimes?.handleEnd({ database, peerId, sql, isRead: true, durationMs, running })
      // A statement that no parser here knew may have written at the primary.
      if (access === 'read' || !owner.isPrimaryAt(peerId))
        readShares?.count(
          database,
          peerId,
          this.openSessions.whyStays(database, peerId, placed.hints, isCheap),
        )
      return response
    } finally {
      claim?.end(clock.nowMs() - startedMs)
    }
  }

  /** Counts a statement that a session has sent on its connection. */
  countRelayed(decision: RouteReport['decision']): void {
    this.#counts.countRelayed(decision)
  }

  #place(placed: PlacedRequest): Promise<QueryResponse> {
    const { request, signal, deadlineMs } = placed
    const hints = this.#withSession(placed)
    return this.#ownWrites.run({
      request,
      hints,
      mayBeRefused:
        request.access !== 'write' && this.#deps.databases.get(request.database).isReplicated,
      signal,
      deadlineMs,
      place: (covered, lacking) => this.#placeWaiting(placed, covered, hints, lacking),
    })
  }

  /**
   * Places a connection like the begin of a transaction. The node does not see the writes on it, so
   * the caller reports them to the owner of the database.
   * @throws MeshError as the begin of a transaction
   */
  async connect<Connection>(asked: ConnectRequest<Connection>): Promise<Connected<Connection>> {
    const { signal, connectHere, connectAt } = asked
    const database = this.#deps.databases.get(asked.database)
    let connection: Connection | undefined
    let isDetour = false
    const placed: PlacedRequest = {
      request: beginOf(asked),
      hints: { ...NO_HINTS, ...asked.hints },
      tables: [],
      remote: null,
      writers: asked.writers ?? ANY_WRITER,
      revise: asked.revise,
      isCheap: asked.isCheap,
      random: asked.random,
      reportedHints: asked.reportedHints,
      signal,
      deadlineMs: this.#deps.clock.nowMs() + asked.timeoutMs,
      ask: async ({ peerId }, { after = '' }, { controller }) => {
        if (!(await database.reads.reaches(peerId, after)))
          throw behindError(database.name, peerId, database.consistencyOf(asked.hints))
        // The peer may have been given up meanwhile. That reason lets the next one try.
        controller.signal.throwIfAborted()
        try {
          connection = await connectAt(peerId, anySignal([signal, controller.signal]))
        } catch (error) {
          if (!signal.aborted) controller.signal.throwIfAborted()
          throw error
        }
        return { ...CONNECTED, route: null }
      },
      runHere: async (_request, route) => {
        connection = await connectHere()
        return { ...CONNECTED, route }
      },
    }
    const hints = this.#withSession(placed)
    const { route } = await this.#ownWrites.run({
      ...placed,
      // A connection has no position of its own.
      hints: { ...hints, session: null },
      mayBeRefused: asked.access === 'read',
      place: (request, lacking) => {
        isDetour = lacking.size > 0
        return this.#placeWaiting(placed, request, hints, lacking)
      },
    })
    if (connection === undefined || route === null)
      throw new Error('a placed session has no connection')
    return { connection, route, isDetour }
  }

  /** Returns the router's input for a query where several servers take writes. @throws MeshError */
  async narrow(request: WriterRequest, hints: RouteHints): Promise<Narrowed> {
    const { databases, localView, peerViews } = this.#deps
    const { database } = request
    const owner = databases.get(database)
    const wishes = await this.#homes.wishesOf(owner, request, hints, null)
    const choice = new WriterChoice(owner, request, hints, wishes)
    return choice.narrow(localView(database), peerViews(database))
  }

  /** Remembers for the session the position that the answer to a commit ends with. */
  learning(response: QueryResponse, database: string, session: string | null): QueryResponse {
    return this.#ownWrites.learning(response, database, session)
  }

  /** Adds the node that the session or its tables prefer. Only the entry node knows them. */
  #withSession({ request: { database, visited }, hints, tables }: PlacedRequest): RouteHints {
    if (visited.length > 0) return hints
    return withTarget(hints, this.#deps.sessions.targetOf(database, hints.session, tables))
  }

  #placeWaiting(
    placed: PlacedRequest,
    request: QueryRequest,
    hints: RouteHints,
    lacking: ReadonlySet<string>,
  ): Promise<QueryResponse> {
    const { waits } = this.#deps
    const session = request.visited.length === 0 ? hints.session : null
    const round: Round = { ...placed, request, hints, session, lacking, isLast: true }
    if (waits === undefined) return this.#placeOnce(round)
    return waits.run(round, (changed, isLast) =>
      this.#placeOnce(changed === hints && isLast ? round : { ...round, hints: changed, isLast }),
    )
  }

  async #placeAmongWriters(given: Round): Promise<QueryResponse> {
    const { databases, localView, peerViews } = this.#deps
    const { hints, remote, signal } = given
    const { database, visited } = given.request
    const isForwarded = visited.length > 0
    // Positions mean nothing on another server. A peer that sends one knows only a single primary.
    const request = isForwarded ? given.request : { ...given.request, after: undefined }
    const owner = databases.get(database)
    const wishes = given.writers ?? (await this.#homes.wishesOf(owner, request, hints, remote))
    const choice = new WriterChoice(owner, request, hints, wishes)
    for (;;) {
      const among = {
        ...choice.narrow(localView(database, isForwarded), peerViews(database)),
        choice,
      }
      try {
        const round = { ...given, request, session: null, hints: among.hints, among }
        return await this.#run(round, among.local, null)
      } catch (error) {
        if (signal.aborted || !choice.handleFailure(error)) throw error
      }
    }
  }

  async #placeOnce(round: Round): Promise<QueryResponse> {
    const { request } = round
    // The node may learn of the cluster while the request waits.
    if (this.#deps.databases.get(request.database).cluster !== null)
      return await this.#placeAmongWriters(round)
    const isForwarded = request.visited.length > 0
    const view = this.#deps.localView(request.database, isForwarded)
    // A copy in an engine of another kind may support transactions.
    const isElsewhere =
      round.lacking.has(this.#deps.self.peerId) ||
      (!isForwarded && withoutTransactions(this.#deps, request) !== null)
    const local = isElsewhere ? { ...view, role: null } : view
    return await this.#run(round, local, null)
  }

  /** `lost`: why the local copy did not answer; null while it has not been tried. */
  async #run(round: Round, local: LocalView, lost: MeshError | null): Promise<QueryResponse> {
    const { clock, self } = this.#deps
    const { request, watch } = round
    const startedMs = clock.nowMs()
    const decision = decideRound(this.#deps, round, local, startedMs)
    const { lastResort, explanation } = decision
    const decisionUs = Math.round((clock.nowMs() - startedMs) * 1000)
    if (lastResort !== null)
      this.#counts.count(request, lastResort === 'all-ejected' ? 'allEjected' : 'allOverloaded')
    watch?.handleDecision(decision.kind, decisionUs, explanation)
    this.#checkPartition(decision, request)
    if (decision.kind === 'refuse') {
      if (lost !== null) throw lost
      this.#counts.countDecision(request, 'refused')
      throw await refusalError(this.#deps, decision, round)
    }
    const report: RouteReport = {
      decision: decision.kind,
      executedBy: self,
      latencyMs: null,
      reason: this.#describe(round, round.among?.reason ?? explanation.reason),
      strategy: explanation.strategy,
      failedAttempts: lost === null ? [] : [{ ...self, code: lost.code, message: lost.message }],
      candidates: explanation.candidates,
      decisionUs,
      ...(explanation.price && { price: explanation.price }),
    }
    if (decision.kind !== 'forward') {
      this.#counts.countLocal(request, decision.kind, this.#isPrivate(request))
      try {
        const response = await this.#runHere(round, report)
        this.#deps.pricing?.handleAnswered(request.database, report)
        return response
      } catch (error) {
        if (!mayMoveOn(error, round)) throw error
        return await this.#run(round, { ...local, ready: false }, error)
      }
    }
    round.among?.choice.handlePlaced(decision.chain[0] as string)
    const outcome = await this.#forward(decision, round)
    if (outcome.kind === 'answered') {
      const isChosen = outcome.peerId === decision.chain[0]
      if (isChosen) this.#deps.pricing?.handleAnswered(request.database, report)
      return this.#answered(outcome, round, isChosen ? report : withoutPrice(report))
    }
    const failedAttempts = [...report.failedAttempts, ...outcome.failed]
    const { ifNobody } = decision
    if (ifNobody === null) {
      this.#counts.countDecision(request, 'refused')
      const hasTime = Math.floor(round.deadlineMs - clock.nowMs()) > 0
      // The local server has already failed under the query, so it gets no further try.
      const breaks = lost === null ? outcome.breaks : null
      throw exhaustedError(request, { failed: failedAttempts, breaks }, hasTime)
    }
    this.#counts.countLocal(request, ifNobody, this.#isPrivate(request))
    const reason = `${report.reason}; no peer could answer`
    return await this.#runHere(round, {
      ...withoutPrice(report),
      decision: ifNobody,
      reason,
      failedAttempts,
    })
  }

  /** @throws MeshError ERR_FORBIDDEN, ERR_TOO_STALE, ERR_WRITE_LOST, and what the target throws */
  #runHere(round: Round, route: RouteReport): Promise<QueryResponse> {
    const { self, databases, permissions } = this.#deps
    const { request, remote, signal, runHere } = round
    const { database, access, visited } = request
    round.among?.choice.handlePlaced(self.peerId)
    if (access !== 'read' && remote !== null) permissions?.check('writes', { remote, visited })
    return this.#consistently(round, self.peerId, request, (covered) => {
      if (!isAfterWrite(covered.after)) return runHere(covered, route)
      return databases
        .get(database)
        .untilLocalHas(
          covered.after,
          signal,
          covered.transaction === undefined ? covered : undefined,
        )
        .then((position) => runHere(covered, route, position))
    })
  }

  /** Runs a request at a copy. The entry node holds a read to its consistency. */
  #consistently(
    { hints, signal }: Round,
    peerId: string,
    request: QueryRequest,
    run: (request: QueryRequest) => Promise<QueryResponse>,
  ): Promise<QueryResponse> {
    if (request.access === 'write') return run(request)
    const { self, databases } = this.#deps
    const database = databases.get(request.database)
    const isEntry = request.visited.length === 0
    if (!isEntry) checkPrimary(database, peerId, request)
    // The entry node takes this copy for the primary, which it may have ceased to be.
    const isUnchecked =
      hints.consistency === 'strong' &&
      peerId === self.peerId &&
      database.local?.engine.kind === 'duckdb'
    if (!isEntry && !isUnchecked) return run(request)
    const read = {
      database,
      peerId,
      consistency: database.consistencyOf(hints),
      mayLeave: !namesPlace(hints),
    }
    if (read.consistency === 'strong' && database.isSourceAt(peerId))
      return peerId === self.peerId
        ? atPrimary(read, request, signal, run)
        : run({ ...request, hints: { ...request.hints, consistency: 'strong' } })
    return withPosition(read, request, signal, run)
  }

  /** A write ran at this node, or may have run: older results must not answer reads any more. */
  handleWritten(database: string, session: string | null, peerId: string): void {
    this.handleSessionWrite(database, session, peerId)
    this.#deps.databases.get(database).handleWritten()
  }

  /** As `handleWritten`, for a write that the owner of the database hears of in another way. */
  handleSessionWrite(database: string, session: string | null, peerId: string): void {
    this.#deps.sessions.handleQuery({ database, access: 'write' }, session, peerId)
    this.#deps.sharedReads?.handleWrite(database)
  }

  /** Adds to the router's reason what the read had to see, unless that changed nothing. */
  #describe({ request, hints, reportedHints, lacking }: Round, reason: string): string {
    if (request.access === 'write') return reason
    const database = this.#deps.databases.get(request.database)
    const consistency = database.consistencyOf(reportedHints ?? hints)
    const isUsual =
      consistency === DEFAULT_CONSISTENCY || consistency === 'latest' || !database.isReplicated
    const suffix = isUsual ? '' : `; consistency=${consistency}`
    if (lacking.size === 0) return reason + suffix
    const names = [...lacking].map((peerId) => this.#deps.peerName(peerId)).join(', ')
    return isAfterWrite(request.after)
      ? `The last write of the session is not at ${names} yet${suffix}`
      : `The commits that consistency=${shownLevel(consistency)} requires are not known to be at ${names} yet`
  }

  /** @throws MeshError when this node is in a minority partition that must not run the request */
  #checkPartition({ kind }: Decision, request: QueryRequest): void {
    const { refusalOf } = this.#deps
    // A node in a minority partition still answers questions about itself.
    const refusal = this.#isPrivate(request) ? null : refusalOf(request.access)
    // A replica in a minority still refuses a forwarded write as a replica, so that the policy of
    // the primary decides.
    if (refusal === null || (kind === 'refuse' && request.visited.length > 0)) return
    this.#counts.countDecision(request, 'refused')
    throw refusal
  }

  async #forward(
    { chain, isRelief, lastResort, ifNobody }: Extract<Decision, { kind: 'forward' }>,
    round: Round,
  ): Promise<Forwarded> {
    const { request, hints, session, ...input } = round
    try {
      return await this.#forwarding.along({
        ...input,
        request: forPeer(request, hints),
        ask: (target, asked, signals) =>
          this.#consistently(round, target.peerId, asked, (covered) =>
            input.ask === undefined
              ? sendRecorded(
                  this.#deps.databases.get(request.database),
                  target.peerId,
                  covered,
                  (sent) => askPeer(this.#deps, target, sent, signals),
                )
              : input.ask(target, covered, signals),
          ),
        chain,
        // Without a usable copy here, an overloaded copy is better than none.
        asksAgain: ifNobody === null,
        mayStay: ifNobody !== null,
        hasNoBetter:
          hints.pinnedTo !== null ||
          isRelief ||
          (ifNobody === null && (chain.length === 1 || lastResort === 'all-overloaded')),
      })
    } catch (error) {
      const [primary] = chain
      const isUndone = error instanceof MeshError && error.details['started'] === 'no'
      if (primary !== undefined && isWrite(request) && !isUndone)
        this.handleSessionWrite(request.database, session, primary)
      throw error
    }
  }

  #answered(
    { peerId, via, response, failed, isHedge }: Extract<Forwarded, { kind: 'answered' }>,
    { request, session, lacking, tables, among }: Round,
    report: RouteReport,
  ): QueryResponse {
    const { sessions, latencyTo, peerName } = this.#deps
    const { database, transaction } = request
    this.#counts.countDecision(request, 'forwarded')
    if (failed.length > 0 || isHedge) among?.choice.handlePlaced(peerId)
    if (isWrite(request)) this.handleSessionWrite(database, session, peerId)
    else if (transaction === undefined) {
      // The session returns to the copy that lacked its write.
      if (lacking.size === 0) sessions.handleQuery(request, session, peerId)
      if (request.access === 'read') sessions.handleTables(database, tables, peerId, session)
    }
    const hedged = isHedge ? '; the first peer was slow, and this one answered first' : ''
    const relayed = via === null ? '' : `; by way of ${peerName(via)}, a two-hop route`
    const route: RouteReport = {
      ...report,
      executedBy: { peerId, name: peerName(peerId) },
      latencyMs: latencyTo(peerId),
      reason: report.reason + hedged + relayed,
      failedAttempts: [...report.failedAttempts, ...failed],
      ...(response.transport && { transport: response.transport }),
    }
    return { ...response, route }
  }

  #isPrivate({ database }: QueryRequest): boolean {
    return this.#deps.databases.get(database).local?.engine.isPrivate === true
  }
}

/**
 * Whether a query that the local copy did not answer may run on another one: a read, or a begin,
 * that its server dropped before the first row. The sender of a forwarded query moves on by itself.
 */
function mayMoveOn(
  error: unknown,
  { request: { access, visited, transaction }, signal }: Round,
): error is MeshError {
  return (
    error instanceof MeshError &&
    (error.code === 'ERR_NOT_SERVING' || error.code === 'ERR_QUERY_BROKEN') &&
    (access === 'read' || transaction !== undefined) &&
    visited.length === 0 &&
    !signal.aborted
  )
}

function isWrite({ access, transaction }: QueryRequest): boolean {
  return access === 'write' && transaction === undefined
}
