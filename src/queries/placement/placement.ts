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
import { ALL_WRITERS } from '../../base/core/clusters.ts'
import { decide } from '../routing/core/decide.ts'
import type { RoutingOptions } from '../routing/core/options.ts'
import type { StrategySet } from '../routing/core/strategies/registry.ts'
import type { RoutingStrategy } from '../routing/core/strategies/strategy.ts'
import type { Decision, LocalView, PeerView } from '../routing/core/types.ts'
import { NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import type { Random } from '../../base/core/random.ts'
import { ERRORS, MeshError } from '../../base/errors.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { PeerPermissions } from '../../mesh/membership/access/peer-permissions.ts'
import { findObstacle } from '../routing/core/local-obstacle.ts'
import type { Access, QueryEngine } from '../../engines/engine.ts'
import { forPeer } from '../routing/forwarded-hints.ts'
import { hasPrices, type PriceRouting, withoutPrice } from '../routing/price-routing.ts'
import type { QueryResponse, QueryWatch } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { unsupportedError } from '../transactions/engine-transactions.ts'
import { atPrimary, withPosition } from './consistent-reads.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { DEFAULT_CONSISTENCY } from '../../base/core/consistency.ts'
import { exhaustedError } from './exhausted-error.ts'
import { type Forwarded, Forwarding, type ForwardingDeps, type ForwardInput } from './forwarding.ts'
import { behindError, copiesWith, isAfterWrite, OwnWrites } from './own-writes.ts'
import type { Databases } from '../../databases/databases.ts'
import { askPeer, askWhyUnready } from './peer-attempt.ts'
import { type Sessions, withTarget } from './sessions.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import type { Waits } from './waits.ts'
import {
  type Narrowed,
  WriterChoice,
  type WriterRequest,
  type WriterWishes,
} from './writer-choice.ts'
import { Homes } from './writer-wishes.ts'

export interface PlacementDeps extends ForwardingDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  /** Without permissions, peers may do everything. */
  readonly permissions?: Pick<PeerPermissions, 'check'>
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly localView: (database: string, isForwarded?: boolean) => LocalView
  readonly peerViews: (database: string) => PeerView[]
  /** Why a node in a minority partition must refuse such a query; null when it may run it. */
  readonly refusalOf: (access: QueryRequest['access']) => MeshError | null
  readonly routing: RoutingOptions
  /** The strategy of a database, and those that hints may name. */
  readonly strategies: (database: string) => {
    readonly standard: RoutingStrategy
    readonly byName: StrategySet
  }
  /** Probes a few of the candidates, for a strategy that uses probes. */
  readonly requestProbes: (candidates: readonly PeerView[]) => void
  readonly sessions: Sessions
  /** Without it, prices play no part. */
  readonly pricing?: PriceRouting
  /** Without waits, a request that finds no primary, or no copy, fails at once. */
  readonly waits?: Waits
  /** Without shared reads, every read runs on its own. */
  readonly sharedReads?: SharedReads
  readonly random: Random
}

export interface PlacementCounters {
  /** Decisions about queries that entered the mesh at this node. */
  ofClients: number
  local: number
  forwarded: number
  localOverloaded: number
  refused: number
  /** Queries that found only peers ejected for their errors, or only overloaded peers. */
  allEjected: number
  allOverloaded: number
}

/** A request with a known access, and what to do with it at its target. */
export interface PlacedRequest extends Pick<ForwardInput, 'signal' | 'deadlineMs' | 'ask'> {
  readonly request: QueryRequest
  readonly hints: RouteHints
  /** The tables that a statement reads, if the local engine knows them. */
  readonly tables: readonly string[]
  /** The sender, whose permission to write is checked. Null for a session at this node. */
  readonly remote: StreamRemote | null
  readonly watch?: QueryWatch | undefined
  /** The needs of a connection where several servers take writes. */
  readonly writers?: WriterWishes
  /** `position` is the session's position for the caller, if it has changed. */
  readonly runHere: (
    request: QueryRequest,
    route: RouteReport,
    position?: string,
  ) => Promise<QueryResponse>
}

/** The session of a client that speaks the database's own protocol, and needs a connection. */
export interface ConnectRequest<Connection> {
  readonly database: string
  /** `write`: the next transaction may write. */
  readonly access: Access
  readonly hints: Partial<RouteHints>
  /** Position of the session's own last write, if its consistency does not cover that. */
  readonly after?: string | undefined
  /** The session's needs where several servers take writes. Absent: any of them will do. */
  readonly writers?: WriterWishes | undefined
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly connectHere: () => Promise<Connection>
  readonly connectAt: (peerId: string, signal: AbortSignal) => Promise<Connection>
}

export interface Connected<Connection> {
  readonly connection: Connection
  readonly route: RouteReport
  /** Whether a better copy was passed over because it was behind. */
  readonly isDetour: boolean
}

/** One try to place a request. */
interface Round extends PlacedRequest {
  /** The session that the client named; null except at the entry node. */
  readonly session: string | null
  /** PeerIds of the copies that do not have what the request must see. */
  readonly lacking: ReadonlySet<string>
  /** False while no client sees a refusal, because the write then waits for a primary. */
  readonly isLast: boolean
  /** Present where several servers take writes. */
  readonly among?: Narrowed & { readonly choice: WriterChoice }
}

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

/** Refusals that copies which are not ready may explain. */
const blameCopies: ReadonlySet<string> = new Set([
  'ERR_NO_HEALTHY_PEER',
  'ERR_NO_PRIMARY',
  'ERR_NOT_SERVING',
])

export class Placement {
  readonly #deps: PlacementDeps
  readonly #forwarding: Forwarding
  readonly #ownWrites: OwnWrites
  readonly #homes = new Homes()
  readonly #counters: PlacementCounters = {
    ofClients: 0,
    local: 0,
    forwarded: 0,
    localOverloaded: 0,
    refused: 0,
    allEjected: 0,
    allOverloaded: 0,
  }

  constructor(deps: PlacementDeps) {
    this.#deps = deps
    this.#forwarding = new Forwarding(deps)
    this.#ownWrites = new OwnWrites(deps)
  }

  get counters(): Readonly<PlacementCounters & Forwarding['counters'] & OwnWrites['counters']> {
    return { ...this.#counters, ...this.#forwarding.counters, ...this.#ownWrites.counters }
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
      signal,
      deadlineMs: this.#deps.clock.nowMs() + asked.timeoutMs,
      ask: async ({ peerId }, { after = '' }, { controller }) => {
        if (!(await database.reaches(peerId, after)))
          throw behindError(database.name, peerId, database.consistencyOf(asked.hints))
        connection = await connectAt(peerId, AbortSignal.any([signal, controller.signal]))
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

  /**
   * Whether reads and writes with these hints may need different copies. Otherwise the local one
   * takes everything, and a session need not classify its statements.
   */
  isSplit(database: string, hints: Partial<RouteHints>): boolean {
    const local = this.#deps.localView(database)
    const owner = this.#deps.databases.get(database)
    // A session stays with one server, which takes its reads and writes.
    if (owner.cluster === ALL_WRITERS) return hints.localOnly === true && local.role !== 'primary'
    if (owner.isWorker || (owner.cluster !== null && !local.ready)) return true
    if (local.role !== 'primary') return true
    const read = {
      database,
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: { ...NO_HINTS, ...hints },
    } as const
    const obstacle = findObstacle(read, local)
    const { pricing, peerViews } = this.#deps
    if (pricing?.wantsCheapest(database, hints) && hasPrices(local, peerViews(database)))
      return true
    if (obstacle === null) return false
    const isLoad = ['overload', 'slow', 'forecast'].includes(obstacle.kind)
    return !isLoad || this.#deps.peerViews(database).some(canRelieve)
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
      (!isForwarded && this.#withoutTransactions(request) !== null)
    const local = isElsewhere ? { ...view, role: null } : view
    return await this.#run(round, local, null)
  }

  /** `lost`: why the local copy did not answer; null while it has not been tried. */
  async #run(round: Round, local: LocalView, lost: MeshError | null): Promise<QueryResponse> {
    const { clock, self } = this.#deps
    const { request, watch } = round
    const startedMs = clock.nowMs()
    const decision = this.#decide(round, local, startedMs)
    const { lastResort, explanation } = decision
    const decisionUs = Math.round((clock.nowMs() - startedMs) * 1000)
    if (lastResort !== null)
      this.#count(request, lastResort === 'all-ejected' ? 'allEjected' : 'allOverloaded')
    watch?.handleDecision(decision.kind, decisionUs, explanation)
    this.#checkPartition(decision, request)
    if (decision.kind === 'refuse') throw lost ?? (await this.#refusalError(decision, round))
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
      this.#countLocal(request, decision.kind)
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
      this.#countDecision(request, 'refused')
      const hasTime = Math.floor(round.deadlineMs - clock.nowMs()) > 0
      // The local server has already failed under the query, so it gets no further try.
      const breaks = lost === null ? outcome.breaks : null
      throw exhaustedError(request, { failed: failedAttempts, breaks }, hasTime)
    }
    this.#countLocal(request, ifNobody)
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
        .untilLocalHas(covered.after, signal)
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
    // The entry node takes this copy for the primary, which it may have ceased to be.
    const isUnchecked =
      hints.consistency === 'strong' &&
      peerId === self.peerId &&
      database.local?.engine.kind === 'duckdb'
    if (!isEntry && !isUnchecked) return run(request)
    const read = { database, peerId, consistency: database.consistencyOf(hints) }
    if (read.consistency === 'strong' && database.isSourceAt(peerId))
      return peerId === self.peerId
        ? atPrimary(read, request, signal, run)
        : run({ ...request, hints: { ...request.hints, consistency: 'strong' } })
    return withPosition(read, request, signal, run)
  }

  /** A write ran at this node, or may have run: older results must not answer reads any more. */
  handleWritten(database: string, session: string | null, peerId: string): void {
    this.#deps.sessions.handleQuery({ database, access: 'write' }, session, peerId)
    this.#deps.sharedReads?.handleWrite(database)
    this.#deps.databases.get(database).handleWritten()
  }

  /** Adds to the router's reason what the read had to see, unless that changed nothing. */
  #describe({ request, hints, lacking }: Round, reason: string): string {
    if (request.access === 'write') return reason
    const database = this.#deps.databases.get(request.database)
    const consistency = database.consistencyOf(hints)
    const isUsual = consistency === DEFAULT_CONSISTENCY || !database.isReplicated
    const suffix = isUsual ? '' : `; consistency=${consistency}`
    if (lacking.size === 0) return reason + suffix
    const names = [...lacking].map((peerId) => this.#deps.peerName(peerId)).join(', ')
    return isAfterWrite(request.after)
      ? `The last write of the session is not at ${names} yet${suffix}`
      : `The commits that consistency=${consistency} requires are not known to be at ${names} yet`
  }

  #decide(
    { request, hints, lacking, tables, among }: Round,
    local: LocalView,
    nowMs: number,
  ): Decision {
    const { database, priority, lastResort, visited, explain } = request
    const { access } = among ?? request
    const { random, routing, sessions, peerViews, requestProbes } = this.#deps
    const forwarded = visited.length > 0
    const strategies = this.#deps.strategies(database)
    let candidates: readonly PeerView[] = []
    const input = {
      nowMs,
      request: { database, access, priority, forwarded, lastResort, hints },
      local,
      peers: () => {
        if (!forwarded && candidates.length === 0)
          candidates = sessions.warmed(
            among?.peers ?? copiesWith(peerViews(database), request.after, lacking),
            database,
            tables,
          )
        return candidates
      },
      random,
      options: routing,
      strategy: strategies.standard,
      strategies: strategies.byName,
      explain,
    }
    const usual = decide(input)
    const decision = this.#deps.pricing?.revise(usual, input, request) ?? usual
    if (
      candidates.length > 0 &&
      strategies.byName.get(decision.explanation.strategy).usesProbes === true
    )
      requestProbes(candidates)
    return decision
  }

  /** @throws MeshError when this node is in a minority partition that must not run the request */
  #checkPartition({ kind }: Decision, request: QueryRequest): void {
    const { refusalOf } = this.#deps
    // A node in a minority partition still answers questions about itself.
    const isPrivate = this.#engineOf(request.database)?.isPrivate === true
    const refusal = isPrivate ? null : refusalOf(request.access)
    // A replica in a minority still refuses a forwarded write as a replica, so that the policy of
    // the primary decides.
    if (refusal === null || (kind === 'refuse' && request.visited.length > 0)) return
    this.#countDecision(request, 'refused')
    throw refusal
  }

  async #refusalError(
    { code, explanation }: Extract<Decision, { kind: 'refuse' }>,
    { request, hints: { localOnly }, isLast, among }: Round,
  ): Promise<MeshError> {
    this.#countDecision(request, 'refused')
    const unable = this.#withoutTransactions(request)
    if (unable !== null) return unsupportedError(unable)
    const { database, transaction } = request
    const nextStep = localOnly
      ? 'Leave out the hint local-only, which keeps the query on this node.'
      : transaction !== undefined && code === 'ERR_NO_PRIMARY'
        ? `${ERRORS.ERR_NO_PRIMARY.nextStep} A transaction that only reads can begin on any copy: readOnly, or --read-only.`
        : undefined
    const own = this.#engineOf(database)?.refusal?.() ?? null
    const elsewhere =
      blameCopies.has(code) && !localOnly && request.visited.length === 0 && isLast
        ? await this.#unreadyReasons(request)
        : []
    const why = [...(own === null ? [] : [own.message]), ...elsewhere].map((text) => `. ${text}`)
    const suggestion =
      code === 'ERR_DATABASE_UNKNOWN' ? didYouMean(database, this.#deps.databases.names()) : ''
    if (among !== undefined && among.reason !== null) why.push(`. ${among.reason}`)
    return new MeshError(code, `${explanation.reason}${suggestion}${why.join('')}`, {
      ...(nextStep === undefined ? {} : { nextStep }),
      ...(own === null ? {} : { nextStep: own.nextStep }),
      details: { ...own?.details, database, node: this.#deps.self.name, started: 'no' },
    })
  }

  /** `NAME: reason` for the copies at peers that are not ready and say why. */
  #unreadyReasons(request: QueryRequest): Promise<readonly string[]> {
    const { databases, peerName } = this.#deps
    return databases.get(request.database).unreadyReasons(async (peerId) => {
      const reason = await askWhyUnready(this.#deps, peerId, request)
      return reason === null ? null : `${peerName(peerId)}: ${reason}`
    })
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
              ? askPeer(this.#deps, target, covered, signals)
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
        this.handleWritten(request.database, session, primary)
      else if (!isUndone && chain.some((peerId) => this.#mayWriteAt(peerId, request)))
        this.#deps.databases.get(request.database).handleWritten()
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
    this.#countDecision(request, 'forwarded')
    if (failed.length > 0 || isHedge) among?.choice.handlePlaced(peerId)
    if (isWrite(request)) this.handleWritten(database, session, peerId)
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
    }
    if (!this.#mayWriteAt(peerId, request)) return { ...response, route }
    // A write commits before its first row or after its last one.
    const owner = this.#deps.databases.get(database)
    owner.handleWritten()
    const batches = new PassedBatches(response.batches, {
      handleEnded: () => owner.handleWritten(),
    })
    return { ...response, route, batches }
  }

  /** Whether a statement may commit something at a peer that other copies will follow. */
  #mayWriteAt(peerId: string, { database, access, transaction }: QueryRequest): boolean {
    if (access === 'read' || transaction !== undefined) return false
    const owner = this.#deps.databases.get(database)
    return owner.isReplicated && (access === 'write' || owner.isPrimaryAt(peerId))
  }

  /** The local engine, if the request begins a transaction and the engine has none. */
  #withoutTransactions({ database, transaction }: QueryRequest): QueryEngine | null {
    const engine = transaction === undefined ? undefined : this.#engineOf(database)
    return engine === undefined || engine.begin !== undefined ? null : engine
  }

  #engineOf(database: string): QueryEngine | undefined {
    return this.#deps.databases.get(database).local?.engine
  }

  /** Transactions have counters of their own. */
  #count({ transaction }: QueryRequest, counter: keyof PlacementCounters): void {
    if (transaction === undefined) this.#counters[counter]++
  }

  #countDecision(
    request: QueryRequest,
    decision: 'local' | 'forwarded' | 'localOverloaded' | 'refused',
  ): void {
    this.#count(request, decision)
    if (request.visited.length === 0) this.#count(request, 'ofClients')
  }

  #countLocal(request: QueryRequest, decision: 'local' | 'local-overloaded'): void {
    if (decision === 'local-overloaded') this.#countDecision(request, 'localOverloaded')
    // A query on a private engine had no choice.
    else if (this.#engineOf(request.database)?.isPrivate !== true)
      this.#countDecision(request, 'local')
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

/** Whether a peer could take reads from an overloaded node. */
export function canRelieve({ role, ready, status, overloaded }: PeerView): boolean {
  return role !== null && ready && status === 'healthy' && !overloaded
}

function beginOf({
  database,
  access,
  hints,
  after,
  timeoutMs,
}: ConnectRequest<unknown>): QueryRequest {
  return {
    database,
    sql: '',
    parameters: [],
    access,
    priority: hints.priority ?? 'normal',
    timeoutMs,
    visited: [],
    explain: false,
    lastResort: false,
    finalPeerId: '',
    hints,
    after,
    transaction: { id: '', step: 'begin' },
  }
}
