/**
 * Collects the inputs of a routing decision (loads, latencies, replica positions, statistics), and
 * passes them to the pure function `planRoute` (core/plan-route.ts). It also records each decision
 * that is acted on, so that later decisions can take it into account.
 */
import type { ReadLevel } from '../../base/core/consistency.ts'
import type { Random } from '../../base/core/random.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { RouteHints } from '../../sql/hints.ts'
import { copiesWith, NONE_LACKING } from '../placement/own-writes.ts'
import { isConnection, isStatement, type Routable } from '../placement/routable.ts'
import type { Sessions } from '../placement/sessions.ts'
import type { Narrowed } from '../placement/writer-choice.ts'
import type { Measured } from './core/estimate/measured.ts'
import { measuredLatencyMs } from './core/explain-candidates.ts'
import { reviewHeld, type HeldCopy, type Review } from './core/held-copy.ts'
import { parseRoutingOptions, ROUTING_OPTIONS, type RoutingOptions } from './core/options.ts'
import { firstOf, planRoute, type Plan, type PlanInput } from './core/plan-route.ts'
import { FIRST_FORWARD_MS } from './core/record/host-costs.ts'
import { ReadRecord, type Departure } from './core/record/read-record.ts'
import { lowest } from './core/strategies/choices.ts'
import { nearest } from './core/strategies/nearest.ts'
import type { StrategySet } from './core/strategies/registry.ts'
import type { RoutingStrategy } from './core/strategies/strategy.ts'
import type { CopyView, LocalView, PeerView, RouteRequest } from './core/types.ts'
import { whyStays } from './core/why-stays.ts'
import type { PriceRouting } from './price-routing.ts'
import type { Claim, ReadBalance } from './read-balance.ts'
import type { ReadTimes } from './read-times.ts'

export interface RouterDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly localView: (database: string, isForwarded?: boolean) => LocalView
  /**
   * Returns the remote copies of a database. With `needsNode`, returns the peers in place of
   * PostgreSQL servers that this node connects to directly.
   */
  readonly peerViews: (database: string, needsNode?: boolean) => PeerView[]
  /**
   * Returns the relay node through which to reach a peer; null if the direct connection is better.
   */
  readonly routeTo: (peerId: string) => { readonly via: string } | null
  readonly routing: RoutingOptions
  /** Returns a database's routing strategy, and all strategies that a hint can select by name. */
  readonly strategies: (database: string) => {
    readonly standard: RoutingStrategy
    readonly byName: StrategySet
  }
  /** Probes a few of the candidates, for a strategy that uses probes. */
  readonly requestProbes: (candidates: readonly PeerView[]) => void
  readonly sessions: Pick<Sessions, 'warmed'>
  /** Routing by price. If absent, prices are ignored. */
  readonly pricing?: PriceRouting
  /**
   * Counts of running statements per copy. If absent, the strategy orders the copies without
   * response-time estimates.
   */
  readonly balance?: ReadBalance
  readonly readTimes?: ReadTimes
  readonly random: Random
  readonly clock: Clock
}

export interface RouteQuestion extends Pick<RouteRequest, 'costMs' | 'statements' | 'isHot'> {
  readonly request: Routable
  readonly hints: RouteHints
  /** The tables that a statement reads, if the local engine knows them. */
  readonly tables: readonly string[]
  /** PeerIds of the copies that are known to lack commits which the request must see. */
  readonly lacking?: ReadonlySet<string>
  /** The copies that this read has already given up on. It returns to one only as a last resort. */
  readonly left?: readonly Departure[] | undefined
  /** The copies that may take the request, if the database has several writable servers. */
  readonly among?: Narrowed | undefined
  /**
   * Overrides the router's random source, so that a session gets the same decision when it asks
   * again.
   */
  readonly random?: Random | undefined
}

const UNMEASURED = new ReadRecord(parseRoutingOptions(), () => false)

export class Router {
  readonly #deps: RouterDeps
  readonly #previewOptions: RoutingOptions

  constructor(deps: RouterDeps) {
    this.#deps = deps
    this.#previewOptions = { ...deps.routing, scanMax: ROUTING_OPTIONS.scanMax.max }
  }

  /**
   * Decides where a request will run, and records that decision. @throws MeshError
   * ERR_OPTION_INVALID
   */
  plan(question: RouteQuestion, local: LocalView, claim?: Claim): Plan {
    const { databases, balance, pricing, clock } = this.#deps
    const { request } = question
    claim?.end()
    const input = this.#inputFor(question, local, false)
    const plan = planRoute(input)
    const first = firstOf(plan, local.peerId)
    if (first === null || input.request.forwarded) return plan
    pricing?.handlePlanned(plan, input, request)
    if (claim !== undefined) {
      if (balance !== undefined && input.measured !== undefined) claim.begin(balance.at(first))
      claim.isShortage = plan.explanation.isShortage
      claim.stayAt = (peerId) =>
        peerId === first
          ? plan.stay
          : whyStays(input.peers().find((peer) => peer.peerId === peerId) ?? input.local, input)
    }
    const { unwell } = this.#recordOf(databases.get(request.database))
    if (unwell.size === 0 || input.request.access === 'write') return plan
    unwell.get(first)?.handlePlaced(clock.nowMs())
    if (plan.kind === 'forward' && plan.obstacle === 'queue')
      unwell.get(local.peerId)?.handleQueue()
    return plan
  }

  /**
   * Like `plan`, but without side effects: it records nothing, and does not advance round-robin.
   */
  preview(question: RouteQuestion, local: LocalView): [Plan, PlanInput['peers']] {
    const input = this.#inputFor(question, local, true)
    return [planRoute(input), input.peers]
  }

  /** Decides whether a session should keep its server connection, or move to a different copy. */
  review(question: RouteQuestion, held: HeldCopy): Review {
    const local = this.#deps.localView(question.request.database)
    return reviewHeld(this.#inputFor(question, local, true), held)
  }

  #recordOf(owner: Database): ReadRecord {
    return this.#deps.readTimes?.recordOf(owner) ?? UNMEASURED
  }

  #inputFor(question: RouteQuestion, local: LocalView, isPreview: boolean): PlanInput {
    const { databases, strategies, pricing, requestProbes, routing, clock } = this.#deps
    const {
      request,
      hints,
      among,
      costMs,
      statements,
      isHot,
      random = this.#deps.random,
    } = question
    const { database, priority, lastResort, explain } = request
    const { access } = among ?? request
    const forwarded = request.visited.length > 0
    const owner = databases.get(database)
    const level = owner.consistencyOf(hints)
    const { standard, byName } = strategies(database)
    // Ignore the strategy hint of a forwarded query: it may name a custom strategy that only the
    // sending node has.
    const strategy = hints.strategy === null || forwarded ? standard : byName.get(hints.strategy)
    let peers: readonly PeerView[] | null = forwarded ? [] : null
    const [nowMs, { left }] = [clock.nowMs(), question]
    return {
      nowMs,
      request: {
        database,
        access,
        priority,
        forwarded,
        lastResort,
        hints,
        costMs,
        statements,
        isHot,
      },
      level,
      local: withDeparture(local, left),
      peers: () => {
        if (peers !== null) return peers
        peers = this.#peersFor(question, owner, level)
        if (left?.length) peers = peers.map((peer) => withDeparture(peer, left))
        if (!isPreview && peers.length > 0 && strategy.usesProbes === true) requestProbes(peers)
        return peers
      },
      random,
      // A preview compares all tied copies instead of a random sample, so that it shows the best
      // one.
      options: isPreview ? this.#previewOptions : routing,
      strategy: isPreview && strategy !== nearest ? withoutTurns(strategy) : strategy,
      pricing: forwarded || request.access === 'write' ? undefined : pricing?.of(request, hints),
      measured: forwarded ? undefined : this.#measuredFor(question, owner, level),
      isBehind: (peerId) => owner.reads.isBehind(peerId),
      isDetour: (question.lacking?.size ?? 0) > 0,
      ...(!forwarded && troublesIn(this.#recordOf(owner), nowMs, local, left)),
      explain,
    }
  }

  /**
   * Returns the remote copies for a request, and marks replicas that lack commits the read must
   * see.
   */
  #peersFor(question: RouteQuestion, owner: Database, level: ReadLevel): readonly PeerView[] {
    const { peerViews, sessions } = this.#deps
    const { request, tables, among, lacking = NONE_LACKING } = question
    const { database, access, after, transaction } = request
    if (among !== undefined) return sessions.warmed(among.peers, database, tables)
    // A branch of a cross-database transaction must go through the primary's node, not straight to
    // the server, because only that node recovers prepared transactions.
    const peers =
      access === 'write'
        ? peerViews(database, transaction?.scope === 'part')
        : peerViews(database).map((peer) =>
            owner.reads.isRuledOut(peer.peerId, level) ? { ...peer, isLagging: true } : peer,
          )
    return sessions.warmed(copiesWith(peers, after, lacking), database, tables)
  }

  #measuredFor(question: RouteQuestion, owner: Database, level: ReadLevel): Measured | undefined {
    const { balance, readTimes, routeTo, clock } = this.#deps
    if (balance === undefined || owner.cluster !== null) return undefined
    const { request, costMs = Infinity } = question
    const { reads, isReplicated } = owner
    const record = this.#recordOf(owner)
    const { shortMs, meanMs } = record.statements
    const { now, mean } = reads.positions.waiting
    const asksPrimary = isReplicated && (level === 'strong' || level === 'latest')
    // A local queue moves a single query only if the copies replicate one primary. Independent
    // copies might hold different data.
    const leavesQueue = isConnection(request) || (isStatement(request) && isReplicated)
    const isLoneInSession = isConnection(request) && question.statements === undefined
    const usualMs = costMs === 0 ? shortMs : costMs === Infinity ? meanMs : costMs
    return {
      usualMs,
      forwardMs: readTimes?.costs.forwardMs ?? FIRST_FORWARD_MS,
      distanceMsTo: (peer) => {
        const directMs = owner.copyAt(peer.peerId)?.roundTripMs
        if (routeTo(peer.peerId) === null) return directMs ?? measuredLatencyMs(peer)
        // PostgreSQL sessions cannot use a route through a relay node, so for them the peer's
        // distance counts as unknown.
        return isConnection(request) ? null : measuredLatencyMs(peer)
      },
      paceAt: (peerId) => record.paceAt(clock.nowMs(), peerId),
      statementsAt: balance.at,
      questionMs: asksPrimary ? owner.roundTripMs : 0,
      starvedWaitMs: reads.starvedWaitMs,
      isCheckedAt: (peerId) => isLoneInSession && reads.mayDelegate(peerId, level),
      // Subtract 1, because the mean number of waiting reads includes the read being routed.
      waitingForPosition: Math.max(now, mean - 1),
      lagWaitMsAt: (peerId) => reads.lagWaitMs(peerId, level),
      fullCores: leavesQueue ? balance.fullCores(owner.name) : null,
    }
  }
}

function troublesIn(
  record: ReadRecord,
  nowMs: number,
  local: LocalView,
  left: RouteQuestion['left'] = [],
): Pick<PlanInput, 'wasSlow' | 'trialAt'> | null {
  if (record.unwell.size + left.length === 0 && local.trouble === undefined) return null
  const here = record.healthOf(nowMs, local.peerId)
  // Do not use a read to test a sick copy if that read has already given up on a different copy.
  const isDue = (peerId: string): boolean =>
    left.length === 0 &&
    peerId !== local.peerId &&
    record.healthOf(nowMs, peerId)?.isTrialDue(nowMs) === true
  return {
    wasSlow: here?.state === 'recovering' && here.isSlow,
    trialAt: [...record.unwell.keys()].find(isDue) ?? null,
  }
}

function withDeparture<View extends CopyView>(view: View, left: RouteQuestion['left']): View {
  const trouble = left?.find(({ peerId }) => peerId === view.peerId)
  return trouble === undefined ? view : { ...view, trouble, isSlowed: false }
}

/**
 * Wraps a strategy so that ranking has no side effects. A stateless strategy ranks as usual, and a
 * stateful one, such as round-robin, ranks by its scores.
 */
function withoutTurns(strategy: RoutingStrategy): RoutingStrategy {
  return {
    name: strategy.name,
    score: (candidates, context) => strategy.score(candidates, context),
    rank: (candidates, context) => {
      if (strategy.isStateless !== true)
        return { order: lowest(strategy.score(candidates, context), context.places, null) }
      return strategy.rank(candidates, { ...context, random: () => 0 })
    },
  }
}
