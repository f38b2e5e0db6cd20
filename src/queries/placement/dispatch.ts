/**
 * Gets the routing decision for a request from the router, and carries it out:
 *
 * 1. The request runs on the local node, or is sent to the chosen peers in turn until one takes it.
 * 2. If no node takes it, it waits for a new primary or a restarting copy (waits.ts), or is
 *    refused.
 */
import { DEFAULT_CONSISTENCY } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import { shownLevel } from '../../databases/copies/read-positions.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { namesPlace, type RouteHints } from '../../sql/hints.ts'
import type { Plan } from '../routing/core/plan-route.ts'
import type { LocalView } from '../routing/core/types.ts'
import { withoutPrice } from '../routing/price-routing.ts'
import type { Router } from '../routing/router.ts'
import { exhaustedError } from './exhausted-error.ts'
import { Forwarding, type Forwarded } from './forwarding.ts'
import { isAfterWrite } from './own-writes.ts'
import { PlacementCounts, type PlacementCounters } from './placement-counts.ts'
import { refusalError, withoutTransactions } from './refusal-error.ts'
import { isStatement, type Routable } from './routable.ts'
import type { Answer, Attempted, Errand, PlacementDeps, Round, Visit } from './types.ts'
import { WriterChoice, type Narrowed, type WriterRequest } from './writer-choice.ts'
import { Homes } from './writer-wishes.ts'

export class Dispatch {
  readonly #deps: PlacementDeps
  readonly #router: Router
  readonly #forwarding: Forwarding
  readonly #homes = new Homes()
  readonly counts = new PlacementCounts()

  constructor(deps: PlacementDeps, router: Router) {
    this.#deps = deps
    this.#router = router
    this.#forwarding = new Forwarding(deps)
  }

  get counters(): Readonly<PlacementCounters & Forwarding['counters']> {
    return { ...this.counts.counters, ...this.#forwarding.counters }
  }

  /**
   * Fails over the queries that are still waiting for their first row from a peer that has failed.
   */
  handlePeerDown(peerId: string, only?: string): void {
    this.#forwarding.handlePeerDown(peerId, only)
  }

  /**
   * For a database with several writable servers, returns the copies that may take a query.
   * @throws MeshError
   */
  async narrow(request: WriterRequest, hints: RouteHints): Promise<Narrowed> {
    const { databases, localView, peerViews } = this.#deps
    const { database } = request
    const owner = databases.get(database)
    const wishes = await this.#homes.wishesOf(owner, request, hints, null)
    const choice = new WriterChoice(owner, request, hints, wishes)
    return choice.narrow(localView(database), peerViews(database))
  }

  /**
   * Routes a request and runs it. `lacking` holds the PeerIds of the copies to skip, because they
   * lack commits that the request must see.
   * @throws MeshError
   */
  run<R extends Routable, A extends Answer>(
    errand: Errand<R, A>,
    request: R,
    lacking: ReadonlySet<string>,
  ): Promise<A> {
    const { waits } = this.#deps
    const { hints } = errand
    const session = request.visited.length === 0 ? hints.session : null
    const round: Round<R, A> = { request, session, lacking, isLast: true, ...errand }
    if (waits === undefined) return this.#placeOnce(round)
    return waits.run(round, (changed, isLast) =>
      this.#placeOnce(changed === hints && isLast ? round : { ...round, hints: changed, isLast }),
    )
  }

  async #placeAmongWriters<R extends Routable, A extends Answer>(given: Round<R, A>): Promise<A> {
    const { databases, localView, peerViews } = this.#deps
    const { hints, remote, signal } = given
    const { database, visited } = given.request
    const isForwarded = visited.length > 0
    // Drop the client's log position, because positions of different writable servers cannot be
    // compared. Keep a peer's: that peer believes that there is a single primary.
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

  async #placeOnce<R extends Routable, A extends Answer>(round: Round<R, A>): Promise<A> {
    const { request } = round
    // Check on every attempt: while the request waits, the node may learn that the database has
    // several writable servers.
    if (this.#deps.databases.get(request.database).cluster !== null)
      return await this.#placeAmongWriters(round)
    const isForwarded = request.visited.length > 0
    const view = this.#deps.localView(request.database, isForwarded)
    // Hide the local copy from the router if it lacks required commits, or if its engine cannot run
    // the requested transaction. A peer's engine may be able to.
    const isElsewhere =
      round.lacking.has(this.#deps.self.peerId) ||
      (!isForwarded && withoutTransactions(this.#deps, request) !== null)
    const local = isElsewhere ? { ...view, role: null } : view
    return await this.#run(round, local, null)
  }

  /**
   * Makes one routing decision and carries it out. `lost` is the error of an earlier attempt at the
   * local copy; null if there was none.
   */
  async #run<R extends Routable, A extends Answer>(
    round: Round<R, A>,
    local: LocalView,
    lost: MeshError | null,
  ): Promise<A> {
    const { clock, self } = this.#deps
    const { request, watch } = round
    const startedMs = clock.nowMs()
    const plan = this.#router.plan(round, local, round.claim)
    const { lastResort, explanation } = plan
    const decisionUs = Math.round((clock.nowMs() - startedMs) * 1000)
    if (lastResort !== null)
      this.counts.count(request, lastResort === 'all-ejected' ? 'allEjected' : 'allOverloaded')
    watch?.handleDecision(plan.kind, decisionUs, explanation)
    this.#checkPartition(plan, request)
    if (plan.kind === 'refuse') {
      if (lost !== null) throw lost
      this.counts.countDecision(request, 'refused')
      throw await refusalError(this.#deps, plan, round)
    }
    const report: RouteReport = {
      decision: plan.kind,
      executedBy: self,
      latencyMs: null,
      reason: this.#describe(round, round.among?.reason ?? explanation.reason),
      strategy: explanation.strategy,
      failedAttempts: lost === null ? [] : [{ ...self, code: lost.code, message: lost.message }],
      candidates: explanation.candidates,
      decisionUs,
      ...(explanation.price && { price: explanation.price }),
    }
    if (plan.kind !== 'forward') {
      this.counts.countLocal(request, plan.kind, this.#isPrivate(request))
      try {
        const response = await this.#runHere(round, plan, report)
        this.#deps.pricing?.handleAnswered(request.database, report)
        return response
      } catch (error) {
        if (!mayMoveOn(error, round)) throw error
        return await this.#run(round, { ...local, ready: false }, error)
      }
    }
    round.among?.choice.handlePlaced(plan.chain[0] as string)
    const outcome = await this.#forward(plan, round)
    if (outcome.kind === 'answered') {
      const isChosen = outcome.peerId === plan.chain[0]
      if (isChosen) this.#deps.pricing?.handleAnswered(request.database, report)
      return this.#answered(outcome, round, isChosen ? report : withoutPrice(report))
    }
    const failedAttempts = [...report.failedAttempts, ...outcome.failed]
    const { ifNobody } = plan
    if (ifNobody === null) {
      this.counts.countDecision(request, 'refused')
      const hasTime = Math.floor(round.deadlineMs - clock.nowMs()) > 0
      // If the local server has already failed during this query, allow no reconnect attempts.
      const breaks = lost === null ? outcome.breaks : null
      throw exhaustedError(request, { ...outcome, failed: failedAttempts, breaks }, hasTime)
    }
    this.counts.countLocal(request, ifNobody, this.#isPrivate(request))
    const reason = `${report.reason}; no peer could answer`
    return await this.#runHere(round, plan, {
      ...withoutPrice(report),
      decision: ifNobody,
      reason,
      failedAttempts,
    })
  }

  /**
   * Runs the request on the local copy, after checking the sender's permission to write.
   * @throws MeshError ERR_FORBIDDEN, ERR_TOO_STALE, ERR_WRITE_LOST, or the engine's error
   */
  #runHere<R extends Routable, A extends Answer>(
    round: Round<R, A>,
    plan: Plan,
    route: RouteReport,
  ): Promise<A> {
    const { self, permissions } = this.#deps
    const { request, remote } = round
    const { access, visited } = request
    round.among?.choice.handlePlaced(self.peerId)
    if (access !== 'read' && remote !== null) permissions?.check('writes', { remote, visited })
    return round.here(request, this.#visit(round, plan, self.peerId), route)
  }

  #visit({ request, hints }: Attempted, { level }: Plan, peerId: string): Visit {
    const database = this.#deps.databases.get(request.database)
    const { maxStalenessMs } = hints
    return {
      database,
      peerId,
      hints,
      consistency: level,
      maxStalenessMs,
      mayLeave: !namesPlace(hints),
    }
  }

  /**
   * Records that a session wrote, or may have written, and drops the database's cached results. The
   * caller must report the write to the `Database` object separately.
   */
  handleSessionWrite(database: string, session: string | null, peerId: string): void {
    this.#deps.sessions.handleQuery({ database, access: 'write' }, session, peerId)
    this.#deps.sharedReads?.handleWrite(database)
  }

  /**
   * Returns the route's explanation, amended if the read's consistency level affected the route.
   */
  #describe({ request, hints, reportedHints, lacking }: Attempted, reason: string): string {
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
  #checkPartition({ kind }: Plan, request: Routable): void {
    const { refusalOf } = this.#deps
    // Queries on the node's own monitoring tables are allowed even in a minority partition.
    const refusal = this.#isPrivate(request) ? null : refusalOf(request.access)
    // If a peer's request is refused anyway, such as a write at a replica, keep that error. The
    // peer then tries the primary, whose own partition policy decides.
    if (refusal === null || (kind === 'refuse' && request.visited.length > 0)) return
    this.counts.countDecision(request, 'refused')
    throw refusal
  }

  async #forward<R extends Routable, A extends Answer>(
    plan: Extract<Plan, { kind: 'forward' }>,
    round: Round<R, A>,
  ): Promise<Forwarded<A>> {
    const { chain, isRelief, lastResort, ifNobody } = plan
    const { request, hints, session, signal, deadlineMs, watch } = round
    try {
      return await this.#forwarding.along<R, A>({
        request,
        signal,
        deadlineMs,
        watch,
        ask: (target, asked, signals) =>
          round.there(asked, this.#visit(round, plan, target.peerId), target, signals),
        chain,
        // If the query cannot run locally, retry the peers that refused it for overload as a last
        // resort.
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

  #answered<A extends Answer>(
    { peerId, via, response, failed, isHedge }: Extract<Forwarded<A>, { kind: 'answered' }>,
    { request, session, lacking, tables, among }: Attempted,
    report: RouteReport,
  ): A {
    const { sessions, latencyTo, peerName } = this.#deps
    const { database } = request
    this.counts.countDecision(request, 'forwarded')
    if (failed.length > 0 || isHedge) among?.choice.handlePlaced(peerId)
    if (isWrite(request)) this.handleSessionWrite(database, session, peerId)
    else if (isStatement(request)) {
      // Do not bind the session to this peer if it came here only because its usual copy was
      // behind.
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

  #isPrivate({ database }: Routable): boolean {
    return this.#deps.databases.get(database).local?.engine.isPrivate === true
  }
}

/**
 * Whether a request that failed at the local copy may be retried on a peer. That holds for a read,
 * a BEGIN or a connection attempt that failed before its first row. A query from a peer is not
 * retried here, because that peer does the failover.
 */
function mayMoveOn(error: unknown, { request, signal }: Attempted): error is MeshError {
  return (
    error instanceof MeshError &&
    (error.code === 'ERR_NOT_SERVING' || error.code === 'ERR_QUERY_BROKEN') &&
    (request.access === 'read' || !isStatement(request)) &&
    request.visited.length === 0 &&
    !signal.aborted
  )
}

function isWrite(request: Routable): boolean {
  return request.access === 'write' && isStatement(request)
}
