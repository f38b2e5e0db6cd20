/**
 * Decides where a query or a transaction runs, and brings it there: to the local node, or to a peer
 * with failover to the next. Refuses it when no node may run it.
 */
import { decide } from '../routing/core/decide.ts'
import type { RoutingOptions } from '../routing/core/options.ts'
import type { StrategySet } from '../routing/core/strategies/registry.ts'
import type { RoutingStrategy } from '../routing/core/strategies/strategy.ts'
import type { Decision, LocalView, PeerView } from '../routing/core/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import type { Random } from '../../base/core/random.ts'
import { ERRORS, MeshError } from '../../base/errors.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { withoutLabels } from '../routing/forwarded-hints.ts'
import type { QueryResponse, QueryWatch } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { unsupportedError } from '../transactions/engine-transactions.ts'
import { exhaustedError } from './exhausted-error.ts'
import {
  type Forwarded,
  Forwarding,
  type ForwardingParts,
  type ForwardInput,
} from './forwarding.ts'
import { copiesWith } from './own-writes.ts'
import type { Databases } from '../../databases/databases.ts'
import { askWhyUnready } from './peer-attempt.ts'
import type { Sessions } from './sessions.ts'
import type { SharedReads } from '../cache/shared-reads.ts'
import type { Waits } from './waits.ts'

export interface PlacementParts extends ForwardingParts {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly engines: ReadonlyMap<string, QueryEngine>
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
  /** Absent: a request that finds no primary, or no copy, fails at once. */
  readonly waits?: Waits
  /** Absent: every read runs on its own. */
  readonly sharedReads?: SharedReads
  readonly random: Random
}

export interface PlacementCounters {
  local: number
  forwarded: number
  localOverloaded: number
  refused: number
  /** Queries that found only peers ejected for their errors, or only overloaded peers. */
  allEjected: number
  allOverloaded: number
}

export interface PlacedRequest extends Pick<ForwardInput, 'signal' | 'deadlineMs' | 'ask'> {
  /** The request, with the access that the classification found. */
  readonly request: QueryRequest
  readonly hints: RouteHints
  readonly session: string | null
  /** PeerIds of the copies that do not have what the request must see. */
  readonly lacking: ReadonlySet<string>
  readonly watch?: QueryWatch | undefined
  /** False while no client sees a refusal, because the write then waits for a primary. */
  readonly isLast?: boolean
  readonly runHere: (route: RouteReport) => Promise<QueryResponse>
}

/** Refusals that copies which are not ready may explain. */
const blameCopies: ReadonlySet<string> = new Set([
  'ERR_NO_HEALTHY_PEER',
  'ERR_NO_PRIMARY',
  'ERR_NOT_SERVING',
])

export class Placement {
  readonly #parts: PlacementParts
  readonly #forwarding: Forwarding
  readonly #counters: PlacementCounters = {
    local: 0,
    forwarded: 0,
    localOverloaded: 0,
    refused: 0,
    allEjected: 0,
    allOverloaded: 0,
  }

  constructor(parts: PlacementParts) {
    this.#parts = parts
    this.#forwarding = new Forwarding(parts)
  }

  get counters(): Readonly<PlacementCounters & Forwarding['counters']> {
    return { ...this.#counters, ...this.#forwarding.counters }
  }

  /** Moves the queries that wait for this peer's first row on to the next peer. */
  handlePeerDown(peerId: string): void {
    this.#forwarding.handlePeerDown(peerId)
  }

  /** @throws MeshError the refusal, and whatever the node that runs the request answers */
  async place(placed: PlacedRequest): Promise<QueryResponse> {
    const { waits } = this.#parts
    if (waits === undefined) return await this.#placeOnce(placed)
    return await waits.run(placed, (hints, isLast) => this.#placeOnce({ ...placed, hints, isLast }))
  }

  async #placeOnce(placed: PlacedRequest): Promise<QueryResponse> {
    const { request } = placed
    const isForwarded = request.visited.length > 0
    const view = this.#parts.localView(request.database, isForwarded)
    // A copy in an engine of another kind may support transactions.
    const isElsewhere =
      placed.lacking.has(this.#parts.self.peerId) ||
      (!isForwarded && this.#withoutTransactions(request) !== null)
    const local = isElsewhere ? { ...view, role: null } : view
    return await this.#run(placed, local, null)
  }

  /** `lost`: why the local copy did not answer; null while it has not been tried. */
  async #run(
    placed: PlacedRequest,
    local: LocalView,
    lost: MeshError | null,
  ): Promise<QueryResponse> {
    const { clock, self } = this.#parts
    const { request, watch, runHere } = placed
    const startedMs = clock.nowMs()
    const decision = this.#decide(placed, local, startedMs)
    const { lastResort, explanation } = decision
    const decisionUs = Math.round((clock.nowMs() - startedMs) * 1000)
    if (lastResort !== null)
      this.#count(request, lastResort === 'all-ejected' ? 'allEjected' : 'allOverloaded')
    watch?.handleDecision(decision.kind, decisionUs, explanation)
    this.#checkPartition(decision, request)
    if (decision.kind === 'refuse') throw lost ?? (await this.#refusalError(decision, placed))
    const report: RouteReport = {
      decision: decision.kind,
      executedBy: self,
      latencyMs: null,
      reason: this.#describeLacking(placed.lacking) ?? explanation.reason,
      strategy: explanation.strategy,
      failedAttempts: lost === null ? [] : [{ ...self, code: lost.code, message: lost.message }],
      candidates: explanation.candidates,
      decisionUs,
    }
    if (decision.kind !== 'forward') {
      this.#countLocal(request, decision.kind)
      try {
        return await runHere(report)
      } catch (error) {
        if (!mayMoveOn(error, placed)) throw error
        return await this.#run(placed, { ...local, ready: false }, error)
      }
    }
    const outcome = await this.#forward(decision, placed)
    if (outcome.kind === 'answered') return this.#answered(outcome, placed, report)
    const failedAttempts = [...report.failedAttempts, ...outcome.failed]
    const { ifNobody } = decision
    if (ifNobody === null) {
      this.#count(request, 'refused')
      const hasTime = Math.floor(placed.deadlineMs - clock.nowMs()) > 0
      // The local server has already failed under the query, so it gets no further try.
      const breaks = lost === null ? outcome.breaks : null
      throw exhaustedError(request, { failed: failedAttempts, breaks }, hasTime)
    }
    this.#countLocal(request, ifNobody)
    const reason = `${report.reason}; no peer could answer`
    return await runHere({ ...report, decision: ifNobody, reason, failedAttempts })
  }

  /** A write ran at this node, or may have run: older results must not answer reads any more. */
  handleWritten(database: string, session: string | null, peerId: string): void {
    this.#parts.sessions.handleQuery({ database, access: 'write' }, session, peerId)
    this.#parts.sharedReads?.handleWrite(database)
  }

  #describeLacking(lacking: ReadonlySet<string>): string | null {
    if (lacking.size === 0) return null
    const names = [...lacking].map((peerId) => this.#parts.peerName(peerId)).join(', ')
    return `The last write of the session is not at ${names} yet`
  }

  #decide({ request, hints, lacking }: PlacedRequest, local: LocalView, nowMs: number): Decision {
    const { database, access, priority, lastResort, visited, sql, explain } = request
    const { random, routing, sessions, peerViews, requestProbes } = this.#parts
    const forwarded = visited.length > 0
    const strategies = this.#parts.strategies(database)
    let candidates: readonly PeerView[] = []
    const decision = decide({
      nowMs,
      request: { database, access, priority, forwarded, lastResort, hints },
      local,
      peers: () => {
        if (!forwarded)
          candidates = sessions.warmed(
            copiesWith(peerViews(database), request.after, lacking),
            database,
            this.#tablesOf(database, sql),
          )
        return candidates
      },
      random,
      options: routing,
      strategy: strategies.standard,
      strategies: strategies.byName,
      explain,
    })
    if (
      candidates.length > 0 &&
      strategies.byName.get(decision.explanation.strategy).usesProbes === true
    )
      requestProbes(candidates)
    return decision
  }

  /** @throws MeshError when this node is in a minority partition that must not run the request */
  #checkPartition({ kind }: Decision, request: QueryRequest): void {
    const { engines, refusalOf } = this.#parts
    // A node in a minority partition still answers questions about itself.
    const isPrivate = engines.get(request.database)?.isPrivate === true
    const refusal = isPrivate ? null : refusalOf(request.access)
    // A replica there still tells the sender of a write that it is a replica, so that the policy of
    // the primary decides.
    if (refusal === null || (kind === 'refuse' && request.visited.length > 0)) return
    this.#count(request, 'refused')
    throw refusal
  }

  async #refusalError(
    { code, explanation }: Extract<Decision, { kind: 'refuse' }>,
    { request, hints: { localOnly }, isLast = true }: PlacedRequest,
  ): Promise<MeshError> {
    this.#count(request, 'refused')
    const unable = this.#withoutTransactions(request)
    if (unable !== null) return unsupportedError(unable)
    const { database, transaction } = request
    const nextStep = localOnly
      ? 'Leave out the hint local-only, which keeps the query on this node.'
      : transaction !== undefined && code === 'ERR_NO_PRIMARY'
        ? `${ERRORS.ERR_NO_PRIMARY.nextStep} A transaction that only reads can begin on any copy: readOnly, or --read-only.`
        : undefined
    const own = this.#parts.engines.get(database)?.refusal?.() ?? null
    const elsewhere =
      blameCopies.has(code) && !localOnly && request.visited.length === 0 && isLast
        ? await this.#unreadyReasons(request)
        : []
    const why = [...(own === null ? [] : [own.message]), ...elsewhere].map((text) => `. ${text}`)
    const suggestion =
      code === 'ERR_DATABASE_UNKNOWN' ? didYouMean(database, this.#parts.databases.names()) : ''
    return new MeshError(code, `${explanation.reason}${suggestion}${why.join('')}`, {
      ...(nextStep === undefined ? {} : { nextStep }),
      ...(own === null ? {} : { nextStep: own.nextStep }),
      details: { ...own?.details, database, node: this.#parts.self.name, started: 'no' },
    })
  }

  /** `NAME: reason` for the copies at peers that are not ready and say why. */
  #unreadyReasons(request: QueryRequest): Promise<readonly string[]> {
    const { databases, peerName } = this.#parts
    return databases.get(request.database).unreadyReasons(async (peerId) => {
      const reason = await askWhyUnready(this.#parts, peerId, request)
      return reason === null ? null : `${peerName(peerId)}: ${reason}`
    })
  }

  async #forward(
    { chain, isRelief, lastResort, ifNobody }: Extract<Decision, { kind: 'forward' }>,
    { request, hints, session, ...input }: PlacedRequest,
  ): Promise<Forwarded> {
    try {
      return await this.#forwarding.along({
        ...input,
        request: withoutLabels(request, hints),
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
      throw error
    }
  }

  #answered(
    { peerId, via, response, failed, isHedge }: Extract<Forwarded, { kind: 'answered' }>,
    { request, session, lacking }: PlacedRequest,
    report: RouteReport,
  ): QueryResponse {
    const { sessions, latencyTo, peerName } = this.#parts
    const { database, sql, transaction } = request
    this.#count(request, 'forwarded')
    if (isWrite(request)) this.handleWritten(database, session, peerId)
    else if (transaction === undefined) {
      // The session returns to the copy that lacked its write.
      if (lacking.size === 0) sessions.handleQuery(request, session, peerId)
      if (request.access === 'read')
        sessions.handleTables(database, this.#tablesOf(database, sql), peerId, session)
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
    return { ...response, route }
  }

  /** The local engine, if the request begins a transaction and the engine has none. */
  #withoutTransactions({ database, transaction }: QueryRequest): QueryEngine | null {
    const engine = transaction === undefined ? undefined : this.#parts.engines.get(database)
    return engine === undefined || engine.begin !== undefined ? null : engine
  }

  #tablesOf(database: string, sql: string): readonly string[] {
    return this.#parts.engines.get(database)?.tablesOf?.(sql) ?? []
  }

  /** Transactions have counters of their own. */
  #count({ transaction }: QueryRequest, counter: keyof PlacementCounters): void {
    if (transaction === undefined) this.#counters[counter]++
  }

  #countLocal(request: QueryRequest, decision: 'local' | 'local-overloaded'): void {
    if (decision === 'local-overloaded') this.#count(request, 'localOverloaded')
    // A query on a private engine had no choice.
    else if (this.#parts.engines.get(request.database)?.isPrivate !== true)
      this.#count(request, 'local')
  }
}

/**
 * Whether a query that the local copy did not answer may run on another one: a read, or a begin,
 * that its server dropped before the first row. The sender of a forwarded query moves on by itself.
 */
function mayMoveOn(
  error: unknown,
  { request: { access, visited, transaction }, signal }: PlacedRequest,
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
