/**
 * Transactions at the node where they enter the mesh. The begin is placed like a query: at the
 * primary for writing, by the strategy for reading. Every further step goes to the same node over
 * the same route, because one connection of one engine holds the transaction. Steps are never
 * retried, hedged, cached or shared.
 *
 * The begin stays open beside the steps, as a query without rows that lasts as long as the
 * transaction. Through it every node on the way learns at once when the sender is gone, and rolls
 * back, or when the node with the transaction is gone, and reports the loss.
 */
import { anySignal } from '../../base/any-signal.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import { NO_HINTS } from '../../sql/hints.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import { readOnlyError } from '../../engines/engine.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import { withoutPrice } from '../routing/price-routing.ts'
import { refuseHints } from '../../sql/hint-comments.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { transactionLoss } from '../../query-protocol/transaction-loss.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport, TransactionStep } from '../../query-protocol/wire/types.ts'
import { TransactionTable, type TransactionOptions } from './core/transaction-table.ts'
import { OpenTransactions, type OpenTransactionsDeps } from './open-transactions.ts'
import { noSuchTransaction } from './engine-transactions.ts'
import { TransactionReads } from '../placement/transaction-reads.ts'
import { askingPosition, recordCommit } from '../placement/forwarded-writes.ts'
import { type PeerTarget, sendTo } from '../placement/peer-attempt.ts'
import type { Placement } from '../placement/placement.ts'
import type { PlacementDeps } from '../placement/types.ts'
import { workerError } from '../placement/writer-choice.ts'

export interface TransactionsDeps
  extends
    Omit<OpenTransactionsDeps, 'table' | 'onWritten'>,
    Pick<PlacementDeps, 'self' | 'peerName' | 'forward' | 'databases'> {
  readonly placement: Placement
  /** Bounds of the transactions that are open on this node. */
  readonly transactions?: Readonly<Partial<TransactionOptions>>
}

interface Target extends PeerTarget {
  /** Aborts all steps at the target when it is lost. */
  readonly lost: AbortController
}

interface Pinned {
  /** The stream that brought the begin. Requests from other streams don't find the transaction. */
  readonly owner: StreamRemote
  readonly database: string
  readonly access: 'read' | 'write'
  readonly session: string | null
  /** The peer that runs the transaction; null for the local node. */
  readonly target: Target | null
  readonly route: RouteReport | null
  /** Null for a transaction that may write, or that entered the mesh at another node. */
  readonly reads: TransactionReads | null
}

interface Context {
  readonly remote: StreamRemote
  readonly signal: AbortSignal
}

/** Bounds the transactions that entered here. The nodes that run them have bounds of their own. */
const PINNED_MAX = 4_096
const LOSSES_MAX = 256
/** Timeout for a peer's answer to a begin; longer than the peer's own `BEGIN_TIMEOUT_MS`. */
const BEGIN_ANSWER_TIMEOUT_MS = 30_000

export class Transactions {
  readonly #deps: TransactionsDeps
  readonly #open: OpenTransactions
  readonly #pinned = new Map<string, Pinned>()
  /** Why the latest transactions were lost, for steps that were on their way at that time. */
  readonly #losses = new RecentMap<string, { owner: StreamRemote; loss: unknown }>(LOSSES_MAX)

  constructor(deps: TransactionsDeps) {
    this.#deps = deps
    this.#open = new OpenTransactions({
      ...deps,
      table: new TransactionTable(deps.transactions ?? {}),
      onWritten: (database, session) => {
        deps.placement.handleWritten(database, session, deps.self.peerId)
      },
    })
  }

  /** `pinned` counts the transactions that entered here, wherever they run. */
  get counters(): Readonly<Record<string, number>> {
    return { pinned: this.#pinned.size, ...this.#open.counters }
  }

  /**
   * @throws MeshError ERR_TRANSACTION_LOST, ERR_QUERY_AMBIGUOUS for a commit, and whatever an
   * engine answers
   */
  async handle(
    request: QueryRequest,
    { id, step }: TransactionStep,
    context: Context,
  ): Promise<QueryResponse> {
    if (step === 'begin') return await this.#begin(id, request, context)
    const pinned = this.#pinned.get(id)
    if (
      pinned === undefined ||
      pinned.owner !== context.remote ||
      pinned.database !== request.database
    ) {
      const lost = this.#losses.get(id)
      throw lost?.owner === context.remote ? lost.loss : noSuchTransaction()
    }
    refuseHints(request.sql)
    const { reads } = pinned
    const asked = step === 'statement' ? (reads?.admit(request, context.signal) ?? null) : null
    const permit = asked instanceof Promise ? await asked : asked
    const owner = this.#deps.databases.get(request.database)
    const isAtWorker = step === 'statement' && pinned.target === null && owner.isWorker
    if (isAtWorker && (await owner.needsCoordinator(request.sql))) throw workerError(owner.name)
    const run = (): Promise<QueryResponse> => this.#handleStep(id, pinned, step, request, context)
    if (reads !== null && permit !== null) return await reads.run(request, permit, run)
    const response = await run()
    return step === 'commit'
      ? this.#deps.placement.learning(response, pinned.database, pinned.session)
      : response
  }

  async #handleStep(
    id: string,
    pinned: Pinned,
    step: Exclude<TransactionStep['step'], 'begin'>,
    request: QueryRequest,
    context: Context,
  ): Promise<QueryResponse> {
    const { target, route } = pinned
    if (target !== null) return await this.#send(pinned, target, step, request, context.signal)
    const deadlineMs = this.#deps.clock.nowMs() + request.timeoutMs
    const here = { signal: context.signal, deadlineMs, route }
    if (step === 'statement') return await this.#open.execute(id, request, here)
    if (step === 'prepare') return await this.#open.prepare(id, request, here)
    return step === 'commit'
      ? await this.#open.commit(id, here)
      : await this.#open.rollback(id, here)
  }

  /**
   * Ends the transactions that run at a failed peer or go through it. Those that the peer has begun
   * here end with its streams.
   */
  handlePeerDown(peerId: string, only?: string): void {
    for (const { target, database } of [...this.#pinned.values()]) {
      if (only !== undefined && database !== only) continue
      if (target === null || (target.peerId !== peerId && target.via !== peerId)) continue
      target.lost.abort(
        new MeshError('ERR_PEER_UNREACHABLE', `${this.#deps.peerName(peerId)} failed`, {
          details: { started: 'unknown' },
        }),
      )
    }
  }

  stop(): void {
    this.#open.stop()
  }

  async #begin(
    id: string,
    request: QueryRequest,
    { remote, signal }: Context,
  ): Promise<QueryResponse> {
    const { self, clock, databases, engines, placement } = this.#deps
    const deadlineMs = clock.nowMs() + request.timeoutMs
    this.#checkRoom(id)
    const { database } = request
    const access = request.access === 'read' ? 'read' : 'write'
    const engine = engines.get(database)
    if (access === 'write' && engine?.isReadOnly === true) throw readOnlyError(engine)
    const hints = { ...NO_HINTS, ...request.hints }
    const session = request.visited.length > 0 ? null : hints.session
    const begin = { ...request, access, priority: hints.priority ?? request.priority } as const
    const chosen: { target: Target | null } = { target: null }
    const response = await placement.place({
      request: begin,
      hints,
      tables: [],
      remote,
      signal,
      deadlineMs,
      ask: async (peer, asked, controller) => {
        const target = { ...peer, lost: new AbortController() }
        const own = anySignal([signal, controller.signal])
        const sent = askingPosition(databases.get(database), asked)
        const answer = await this.#askToBegin(target, sent, own).catch((error: unknown) => {
          throw controller.signal.aborted ? controller.signal.reason : error
        })
        chosen.target = target
        return answer
      },
      runHere: (covered, route) =>
        this.#open.begin(id, covered, { signal, deadlineMs, session, route }),
    })
    const pinned = { owner: remote, database, access, session, target: chosen.target } as const
    const owner = databases.get(database)
    const peerId = chosen.target?.peerId ?? self.peerId
    const reads =
      access === 'read' && request.visited.length === 0
        ? new TransactionReads({
            database: owner,
            peerId,
            consistency: owner.consistencyOf(hints),
            maxStalenessMs: hints.maxStalenessMs,
          })
        : null
    return this.#pin(id, { ...pinned, reads, route: routeOfStep(response.route) }, response)
  }

  /** @throws MeshError ERR_PROTOCOL, ERR_OVERLOADED */
  #checkRoom(id: string): void {
    if (this.#pinned.has(id))
      throw notStarted('ERR_PROTOCOL', 'a transaction with this id is already open')
    if (this.#pinned.size >= PINNED_MAX)
      throw notStarted(
        'ERR_OVERLOADED',
        `${PINNED_MAX} transactions that entered here are open, which is the limit`,
      )
  }

  /** The request's own timeout is that of the whole transaction: too long to wait for an answer. */
  async #askToBegin(
    target: Target,
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const { lost } = target
    // Without another copy, wait in the peer's queue for as long as that moves.
    const limitMs = request.lastResort ? request.timeoutMs : BEGIN_ANSWER_TIMEOUT_MS
    const timer = this.#deps.clock.setTimer(limitMs, () => {
      lost.abort(
        notStarted(
          'ERR_PEER_UNREACHABLE',
          `${this.#deps.peerName(target.peerId)} did not answer the begin for ${limitMs} ms`,
        ),
      )
    })
    try {
      return await sendTo(this.#deps, target, request, anySignal([signal, lost.signal]))
    } catch (error) {
      throw lost.signal.aborted ? lost.signal.reason : error
    } finally {
      timer.cancel()
    }
  }

  /** Remembers the transaction until its begin ends. */
  #pin(id: string, pinned: Pinned, response: QueryResponse): QueryResponse {
    const { target, owner } = pinned
    this.#pinned.set(id, pinned)
    const batches = new PassedBatches(response.batches, {
      explain: (error) => {
        const loss = target === null ? error : this.#lossAt(target, error, 'begin')
        target?.lost.abort(error)
        this.#losses.set(id, { owner, loss })
        return loss
      },
      handleEnded: () => {
        this.#pinned.delete(id)
      },
    })
    return { ...response, batches }
  }

  async #send(
    { database, access, session, route }: Pinned,
    target: Target,
    step: TransactionStep['step'],
    request: QueryRequest,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const noteCommit = (response?: QueryResponse): void => {
      if (step !== 'commit' || access !== 'write') return
      this.#deps.placement.dispatch.handleSessionWrite(database, session, target.peerId)
      recordCommit(this.#deps.databases.get(database), response)
    }
    const explain = (error: unknown): unknown => this.#lossAt(target, error, step)
    try {
      const lifetime = anySignal([signal, target.lost.signal])
      const response = await sendTo(this.#deps, target, request, lifetime)
      noteCommit(response)
      const batches = new PassedBatches(response.batches, { explain })
      const { transport } = response
      return { ...response, route: route && transport ? { ...route, transport } : route, batches }
    } catch (error) {
      const loss = explain(error)
      if (loss instanceof MeshError && loss.code === 'ERR_QUERY_AMBIGUOUS') noteCommit()
      throw loss
    }
  }

  /** Explains the error of one step. If the route to the node is lost, all steps there end. */
  #lossAt({ peerId, lost }: Target, error: unknown, step: TransactionStep['step']): unknown {
    // The caller must learn why the step was aborted, whatever the stream made of it.
    const { aborted, reason } = lost.signal
    const cause: unknown = aborted && reason instanceof MeshError ? reason : error
    const loss = transactionLoss(cause, step)
    if (loss === error || !(loss instanceof MeshError)) return loss
    lost.abort(error)
    const node = this.#deps.peerName(peerId)
    return new MeshError(loss.code, `${node} had the transaction: ${loss.message}`, {
      nextStep: loss.nextStep,
      details: { ...loss.details, node },
    })
  }
}

/** The begin has reported why the transaction runs where it does. */
function routeOfStep(route: RouteReport | null): RouteReport | null {
  if (route === null) return null
  const reason = 'The transaction began there'
  return { ...withoutPrice(route), reason, failedAttempts: [], candidates: [], decisionUs: 0 }
}
