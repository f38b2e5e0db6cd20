/**
 * Gets the routes of requests from the router, and reports where they ran. It also holds what the
 * attempts of all requests share.
 */
import type { PeerTarget } from './peer-attempt.ts'
import { shownLevel } from '../../base/core/consistency.ts'
import { MeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import { SilentPeers } from '../../query-protocol/client/silent-peers.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { namesPlace, type RouteHints } from '../../sql/hints.ts'
import type { Plan } from '../routing/core/plan-route.ts'
import { withoutPrice } from '../routing/price-routing.ts'
import type { Router } from '../routing/router.ts'
import { isDetour, type Step } from './core/next-step.ts'
import { failedAttemptsIn, type History, nameOf } from './failure.ts'
import { isAfterWrite } from './own-writes.ts'
import { PlacementCounts } from './placement-counts.ts'
import { withoutTransactions } from './refusal-error.ts'
import { Rescues } from './rescues.ts'
import { isStatement, type Routable } from './routable.ts'
import type { Answer, PlacementDeps, Visit, Route } from './types.ts'
import { WriterChoice, type Narrowed, type WriterRequest } from './writer-choice.ts'
import { Homes } from './writer-wishes.ts'

/** The fields of an attempt that its route report needs. */
interface Tried extends PeerTarget {
  readonly isHere: boolean
  readonly terms: { request: Routable; route: RouteReport; isHedge: boolean }
}

export class Dispatch {
  readonly deps: PlacementDeps
  readonly #router: Router
  readonly #homes = new Homes()
  readonly counts = new PlacementCounts()
  /** Finds the reads that are late; null if read times are not being recorded. */
  readonly rescues: Rescues | null
  readonly silent: SilentPeers
  /** The attempts that wait for their first row from a peer. */
  readonly atPeers = new Set<{ peerId: string; owner: Database; controller: AbortController }>()

  constructor(deps: PlacementDeps, router: Router) {
    const { readTimes } = deps
    this.deps = deps
    this.#router = router
    this.rescues = readTimes ? new Rescues({ ...deps, readTimes }, router) : null
    this.silent = new SilentPeers(deps)
  }

  /** Ends the attempts that wait for a peer that has failed, or only those of one database. */
  handlePeerDown(peerId: string, only?: string): void {
    const message = `${nameOf(this.deps, peerId)} failed while the query waited for its first row`
    for (const attempt of this.atPeers)
      if (attempt.peerId === peerId && (only === undefined || attempt.owner.name === only))
        attempt.controller.abort(
          new MeshError('ERR_PEER_UNREACHABLE', message, { details: { started: 'unknown' } }),
        )
  }

  /**
   * For a database with several writable servers, returns the copies that may take a query.
   * @throws MeshError
   */
  async narrow(request: WriterRequest, hints: RouteHints): Promise<Narrowed> {
    const { databases, localView, peerViews } = this.deps
    const { database } = request
    const owner = databases.get(database)
    const wishes = await this.#homes.wishesOf(owner, request, hints, null)
    const choice = new WriterChoice(owner, request, hints, wishes)
    return choice.narrow(localView(database), peerViews(database))
  }

  /** For a database with several writable servers. @throws MeshError */
  async choiceFor(history: History): Promise<WriterChoice> {
    const { owner, request, errand } = history
    const { hints, remote, writers } = errand
    // Positions of different writable servers cannot be compared. Keep a peer's: that peer believes
    // that there is a single primary.
    if (request.visited.length === 0) history.request = { ...request, after: undefined }
    const wishes = writers ?? (await this.#homes.wishesOf(owner, request, hints, remote))
    return new WriterChoice(owner, request, hints, wishes)
  }

  /** @throws MeshError if this node must not run the request at all */
  routeFor(history: History): Route {
    const { localView, peerViews, clock, self } = this.deps
    const { request, errand, lacking, left, choice, owner } = history
    const [isForwarded, startedMs] = [request.visited.length > 0, clock.nowMs()]
    const view = localView(request.database, isForwarded)
    const among = choice?.narrow(view, peerViews(request.database))
    // A peer's engine may have the transactions that the local one lacks.
    const isElsewhere =
      lacking.has(self.peerId) || (!isForwarded && withoutTransactions(this.deps, request) !== null)
    const shown = among?.local ?? (isElsewhere ? { ...view, role: null } : view)
    const local = history.isDownHere ? { ...shown, ready: false } : shown
    let hints = among?.hints ?? errand.hints
    // If the session wrote on the old primary, its read goes to the present one.
    if (among === undefined && hints.pinnedTo !== null && history.needsPrimary)
      hints = { ...hints, pinnedTo: (request.access !== 'write' && owner.primary?.peerId) || null }
    const question = { ...errand, request, hints, lacking, left, among }
    const plan = this.#router.plan(question, local, errand.claim)
    const { lastResort, explanation } = plan
    const decisionUs = Math.round((clock.nowMs() - startedMs) * 1000)
    if (lastResort !== null)
      this.counts.count(request, lastResort === 'all-ejected' ? 'allEjected' : 'allOverloaded')
    errand.watch?.handleDecision(plan.kind, decisionUs, explanation)
    this.#checkPartition(plan, history)
    const report: RouteReport = {
      decision: plan.kind === 'refuse' ? 'local' : plan.kind,
      executedBy: self,
      latencyMs: null,
      reason: this.#describe(history, among?.reason ?? explanation.reason),
      strategy: explanation.strategy,
      failedAttempts: [],
      candidates: explanation.candidates,
      decisionUs,
      ...(explanation.price && { price: explanation.price }),
    }
    const route = { plan, hints, among, report, hasNoBetter: false }
    if (plan.kind !== 'forward')
      return { ...route, copies: plan.kind === 'refuse' ? [] : [self.peerId] }
    const { chain, isRelief, ifNobody } = plan
    const peers = request.access === 'read' ? this.#silentLast(chain) : chain
    const isLast = ifNobody === null && (chain.length === 1 || lastResort === 'all-overloaded')
    return {
      ...route,
      copies: ifNobody === null ? peers : [...peers, self.peerId],
      hasNoBetter: hints.pinnedTo !== null || isRelief || isLast,
    }
  }

  #silentLast(chain: readonly string[]): readonly string[] {
    const isSilent = (peerId: string): boolean =>
      this.silent.isSilent(this.deps.routeTo(peerId)?.via ?? peerId)
    return chain.some(isSilent)
      ? [...chain.filter((peerId) => !isSilent(peerId)), ...chain.filter(isSilent)]
      : chain
  }

  /** Takes a token for a retry or a hedge. Returns false if there is none. */
  pay({ kind, cost }: Step): boolean {
    const [{ retryBudget, hedging, clock }, { counters }] = [this.deps, this.counts]
    const isPaid = cost === 'hedge' ? hedging.tryHedge() : retryBudget.tryRetry(clock.nowMs())
    if (cost === 'hedge') counters[isPaid ? 'hedges' : 'hedgesThrottled']++
    else if (kind === 'try') counters[isPaid ? 'failovers' : 'retryBudgetExhausted']++
    return isPaid
  }

  visitOf(database: Database, { plan, hints }: Route, peerId: string): Visit {
    const { maxStalenessMs } = hints
    const mayLeave = !namesPlace(hints)
    return { database, peerId, hints, consistency: plan.level, maxStalenessMs, mayLeave }
  }

  /** Returns the report of an attempt that begins, and counts it if it is local. */
  beginReport(history: History, { plan, report }: Route, peerId: string): RouteReport {
    const isChosen = plan.kind !== 'forward' || peerId === plan.chain[0]
    let begun = isChosen ? report : withoutPrice(report)
    if (peerId !== this.deps.self.peerId) return begun
    if (plan.kind === 'forward' && plan.ifNobody !== null)
      begun = {
        ...begun,
        decision: plan.ifNobody,
        reason: `${report.reason}; no peer could answer`,
      }
    if (begun.decision !== 'forward')
      this.counts.countLocal(history.request, begun.decision, isPrivate(history))
    const failedAttempts = failedAttemptsIn(this.deps, history, peerId)
    return failedAttempts.length === 0 ? begun : { ...begun, failedAttempts }
  }

  /**
   * Records that a session wrote, or may have written, and drops the database's cached results. The
   * caller must report the write to the `Database` object separately.
   */
  handleSessionWrite(database: string, session: string | null, peerId: string): void {
    this.deps.sessions.handleQuery({ database, access: 'write' }, session, peerId)
    this.deps.sharedReads?.handleWrite(database)
  }

  handleFailed(history: History, attempt: Tried, error: Error): void {
    const { request } = attempt.terms
    const isUndone = error instanceof MeshError && error.details['started'] === 'no'
    if (!attempt.isHere && isWrite(request) && !isUndone)
      this.handleSessionWrite(request.database, sessionOf(history), attempt.peerId)
  }

  handleAnswered<A extends Answer>(
    history: History,
    { peerId, via, isHere, terms }: Tried,
    response: A,
  ): A {
    const { sessions, latencyTo, peerName, pricing } = this.deps
    const [{ request, route: report, isHedge }, session] = [terms, sessionOf(history)]
    const { database } = request
    pricing?.handleAnswered(database, report)
    history.choice?.handlePlaced(peerId)
    if (isHere) return response
    this.counts.countDecision(request, 'forwarded')
    if (isHedge) this.counts.counters.hedgesWon++
    if (isWrite(request)) this.handleSessionWrite(database, session, peerId)
    else if (isStatement(request)) {
      // Do not bind the session to this peer if it came here only because its usual copy was
      // behind.
      if (history.lacking.size === 0) sessions.handleQuery(request, session, peerId)
      if (request.access === 'read')
        sessions.handleTables(database, history.errand.tables, peerId, session)
    }
    const hedged = isHedge ? '; the first peer was slow, and this one answered first' : ''
    const relayed = via === null ? '' : `; by way of ${peerName(via)}, a two-hop route`
    const route: RouteReport = {
      ...report,
      executedBy: { peerId, name: peerName(peerId) },
      latencyMs: latencyTo(peerId),
      reason: report.reason + hedged + relayed,
      failedAttempts: failedAttemptsIn(this.deps, history, peerId),
      ...(response.transport && { transport: response.transport }),
    }
    return { ...response, route }
  }

  /**
   * Returns the route's explanation, amended if the read's consistency level affected the route.
   */
  #describe({ request, errand, owner, round, lacking }: History, reason: string): string {
    if (request.access === 'write') return reason
    const consistency = owner.consistencyOf(errand.reportedHints ?? errand.hints)
    const isUsual = consistency === 'latest' || !owner.isReplicated
    const suffix = isUsual ? '' : `; consistency=${consistency}`
    if (lacking.size === 0) return reason + suffix
    const behind = round.filter(isDetour).map(({ peerId }) => this.deps.peerName(peerId))
    const names = behind.join(', ')
    return isAfterWrite(request.after)
      ? `The last write of the session is not at ${names} yet${suffix}`
      : `The commits that consistency=${shownLevel(consistency)} requires are not known to be at ${names} yet`
  }

  /** @throws MeshError when this node is in a minority partition that must not run the request */
  #checkPartition({ kind }: Plan, history: History): void {
    const { request } = history
    // Queries on the node's own monitoring tables are allowed even in a minority partition.
    const refusal = isPrivate(history) ? null : this.deps.refusalOf(request.access)
    // If a peer's request is refused anyway, such as a write at a replica, keep that error. The
    // peer then tries the primary, whose own partition policy decides.
    if (refusal === null || (kind === 'refuse' && request.visited.length > 0)) return
    this.counts.countDecision(request, 'refused')
    throw refusal
  }
}

/** Only the node that the client asked tracks its session. Several writers have homes instead. */
function sessionOf({ request, errand, choice }: History): string | null {
  return request.visited.length === 0 && choice === null ? errand.hints.session : null
}

function isPrivate({ owner }: History): boolean {
  return owner.local?.engine.isPrivate === true
}

function isWrite(request: Routable): boolean {
  return request.access === 'write' && isStatement(request)
}
