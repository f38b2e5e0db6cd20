/** Gathers what a plan depends on (core/plan-route.ts), and records the plans that are followed. */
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
import { shouldMove, type HeldCopy } from './core/held-copy.ts'
import { isBusy, type Queues } from './core/less-busy.ts'
import type { RoutingOptions } from './core/options.ts'
import { firstOf, planRoute, type Plan, type PlanInput } from './core/plan-route.ts'
import { lowest } from './core/strategies/choices.ts'
import type { StrategySet } from './core/strategies/registry.ts'
import type { RoutingStrategy } from './core/strategies/strategy.ts'
import type { LocalView, PeerView, RouteRequest } from './core/types.ts'
import type { PriceRouting } from './price-routing.ts'
import type { Claim, ReadBalance } from './read-balance.ts'
import type { ReadTimes } from './read-times.ts'

export interface RouterDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly localView: (database: string, isForwarded?: boolean) => LocalView
  /** With `needsNode`, a listed server does not replace the peer beside it. */
  readonly peerViews: (database: string, needsNode?: boolean) => PeerView[]
  /** The relay of the two-hop route to a peer; null when the direct connection is better. */
  readonly routeTo: (peerId: string) => { readonly via: string } | null
  readonly routing: RoutingOptions
  /** The strategy of a database, and those that hints may name. */
  readonly strategies: (database: string) => {
    readonly standard: RoutingStrategy
    readonly byName: StrategySet
  }
  /** Probes a few of the candidates, for a strategy that uses probes. */
  readonly requestProbes: (candidates: readonly PeerView[]) => void
  readonly sessions: Pick<Sessions, 'warmed'>
  /** Without it, prices play no part. */
  readonly pricing?: PriceRouting
  /** Without it, queues play no part. */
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
  /** PeerIds of the copies that do not have what the request must see. */
  readonly lacking?: ReadonlySet<string>
  /** Present where several servers take writes. */
  readonly among?: Narrowed | undefined
  /** Replaces the node's chance, for a session that must get the same answer when it asks again. */
  readonly random?: Random | undefined
}

export class Router {
  readonly #deps: RouterDeps

  constructor(deps: RouterDeps) {
    this.#deps = deps
  }

  /** Plans a request that is about to run. @throws MeshError ERR_OPTION_INVALID */
  plan(question: RouteQuestion, local: LocalView, claim?: Claim): Plan {
    const { databases, balance, pricing, readTimes } = this.#deps
    const { request } = question
    claim?.end()
    const input = this.#inputFor(question, local, false)
    const plan = planRoute(input)
    const first = firstOf(plan, local.peerId)
    if (first === null || input.request.forwarded) return plan
    if (plan.rule === 'price') pricing?.handlePlanned(plan, input, request)
    if (plan.rule === 'local-queue') balance?.handleShared(input)
    if (input.queues !== undefined) claim?.begin(input.queues.at(first))
    if (input.request.access !== 'write')
      readTimes?.handlePlaced(databases.get(request.database), first)
    return plan
  }

  /** Returns the same plan, but takes no turn of a strategy, and records nothing. */
  preview(question: RouteQuestion, local: LocalView): [Plan, readonly PeerView[]] {
    const input = this.#inputFor(question, local, true)
    return [planRoute(input), input.peers()]
  }

  /** Whether a copy has so much to do that its sessions should look for a shorter queue. */
  isBusy(peerId: string): boolean {
    const { balance, self } = this.#deps
    return balance !== undefined && isBusy(balance.at(peerId), peerId === self.peerId)
  }

  /** Whether a session should take a new connection for its next read. */
  shouldMove(question: RouteQuestion, held: HeldCopy): boolean {
    const { self, localView, balance } = this.#deps
    const input = this.#inputFor(question, localView(question.request.database), true)
    const moves = input.queues !== undefined && shouldMove(input, input.queues, held)
    if (moves && held.leavesFor === 'queue' && held.peerId === self.peerId)
      balance?.handleShared(input)
    return moves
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
    // The hint of a forwarded query may name a strategy that only the entry node has.
    const strategy = hints.strategy === null || forwarded ? standard : byName.get(hints.strategy)
    let peers: readonly PeerView[] | null = forwarded ? [] : null
    return {
      nowMs: clock.nowMs(),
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
      local,
      peers: () => {
        if (peers !== null) return peers
        peers = this.#peersFor(question, owner, level)
        if (!isPreview && peers.length > 0 && strategy.usesProbes === true) requestProbes(peers)
        return peers
      },
      random,
      options: routing,
      strategy: isPreview ? withoutTurns(strategy) : strategy,
      pricing: forwarded || request.access === 'write' ? undefined : pricing?.of(request, hints),
      queues: forwarded || among !== undefined ? undefined : this.#queuesFor(request, owner, level),
      explain,
    }
  }

  /** Lists the other copies, and marks the replicas that are known to lack what a read must see. */
  #peersFor(question: RouteQuestion, owner: Database, level: ReadLevel): readonly PeerView[] {
    const { peerViews, sessions } = this.#deps
    const { request, tables, among, lacking = NONE_LACKING } = question
    const { database, access, after, transaction } = request
    if (among !== undefined) return sessions.warmed(among.peers, database, tables)
    // Only the node beside a primary recovers the branches of transactions across databases.
    const peers =
      access === 'write'
        ? peerViews(database, transaction?.scope === 'part')
        : peerViews(database).map((peer) =>
            owner.reads.isRuledOut(peer.peerId, level) ? { ...peer, isLagging: true } : peer,
          )
    return sessions.warmed(copiesWith(peers, after, lacking), database, tables)
  }

  #queuesFor(request: Routable, owner: Database, level: ReadLevel): Queues | undefined {
    const { balance, readTimes, routeTo } = this.#deps
    const isSession = isConnection(request)
    const isCounted =
      isSession || (isStatement(request) && request.access === 'read' && owner.isReplicated)
    if (balance === undefined || !isCounted) return undefined
    const asksPrimary = level === 'strong' || level === 'latest'
    return {
      isSession,
      at: balance.at,
      // Sessions take no detour, so a peer that queries reach by one is not near for them.
      distanceMsTo: (peerId) =>
        routeTo(peerId) === null ? (owner.copyAt(peerId)?.roundTripMs ?? null) : null,
      isSharing: balance.isSharing(owner.name),
      hasQueue: balance.hasQueue(owner.name),
      waitingForPosition: owner.reads.positions.waiting,
      questionMs: asksPrimary ? (readTimes?.questionMsOf(owner) ?? null) : null,
      isPrimaryBusy: readTimes?.isPrimaryBusy(owner) === true,
    }
  }
}

/** The same strategy without side effects: uses `rank` if it has none, otherwise the score. */
function withoutTurns(strategy: RoutingStrategy): RoutingStrategy {
  return {
    name: strategy.name,
    score: (candidates, context) => strategy.score(candidates, context),
    rank: (candidates, context) => {
      if (strategy.isStateless !== true)
        return { order: lowest(strategy.score(candidates, context), context.places, null) }
      // Rank all candidates: a random sample could miss the best.
      const options = { ...context.options, scanMax: candidates.length }
      return strategy.rank(candidates, { ...context, random: () => 0, options })
    },
  }
}
