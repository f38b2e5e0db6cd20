/**
 * Forwards a query to a list of peers in failover order. All attempts share one deadline and the
 * node's retry budget. A slow read may also be hedged: sent to a second peer in parallel. Failover
 * is possible only until the first row has gone to the client.
 *
 * A read also fails over from a peer that hangs, although that peer's answer is still used if it
 * arrives first. A write fails over only if the peer confirms that it did not start.
 */
import type { Hedging } from '../routing/core/hedging.ts'
import { background } from '../../base/background.ts'
import { BREAKS_MAX } from '../routing/core/reconnect-tries.ts'
import type { RetryBudget } from '../routing/core/retry-budget.ts'
import { ERRORS, toError, MeshError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import { SilentPeers, type SilentPeersDeps } from '../../query-protocol/client/silent-peers.ts'
import type { QueryWatch } from '../../query-protocol/types.ts'
import type { FailedAttempt, QueryRequest } from '../../query-protocol/wire/types.ts'
import { copyBehind } from './own-writes.ts'
import { describeFailed, type Exhausted, isBreak } from './exhausted-error.ts'
import type { PeerTarget } from './peer-attempt.ts'
import { isStatement, type Routable } from './routable.ts'
import { loggedError } from '../../query-protocol/logged-error.ts'
import { explainStrictRefusal } from '../strict.ts'
import { isFoundToWrite } from './found-writes.ts'
import { isForCoordinator } from './writer-choice.ts'

export interface ForwardingDeps extends SilentPeersDeps {
  readonly peerName: (peerId: string) => string
  /**
   * Returns the relay node through which to reach a peer; null if the direct connection is better.
   */
  readonly routeTo: (peerId: string) => { readonly via: string } | null
  readonly retryBudget: RetryBudget
  readonly hedging: Hedging
}

/**
 * The two ways to cancel an attempt: `signal` cancels the whole query, `controller` only this
 * attempt.
 */
export interface AttemptSignals {
  readonly signal: AbortSignal
  readonly controller: AbortController
}

export interface ForwardInput<R = Routable, A = unknown> {
  /** PeerIds in failover order, at least one. */
  readonly chain: readonly string[]
  readonly request: R
  readonly signal: AbortSignal
  readonly deadlineMs: number
  /** Whether to retry the peers that refused for overload, once all other peers have failed. */
  readonly asksAgain: boolean
  /** True if no better node exists, so that the peers must take the query even if overloaded. */
  readonly hasNoBetter: boolean
  /** True if the query can fall back to the local node when no peer answers. */
  readonly mayStay: boolean
  readonly watch?: QueryWatch | undefined
  ask(target: PeerTarget, request: R, signals: AttemptSignals): Promise<A>
}

export type Forwarded<A> =
  | (PeerTarget & {
      readonly kind: 'answered'
      readonly response: A
      readonly failed: readonly FailedAttempt[]
      readonly isHedge: boolean
    })
  /** No peer answered. The query is safe to run again, because it only reads or never started. */
  | ({ readonly kind: 'exhausted' } & Exhausted)

/**
 * Error codes after which a query fails over to the next peer, if no row has been delivered yet.
 */
const movesOn: ReadonlySet<string> = new Set([
  'ERR_PEER_UNREACHABLE',
  'ERR_QUERY_BROKEN',
  'ERR_OVERLOADED',
  'ERR_NOT_SERVING',
  'ERR_NOT_PRIMARY',
  'ERR_DRAINING',
  'ERR_QUORUM_LOST',
  'ERR_HOP_LIMIT',
  'ERR_TOO_STALE',
  'ERR_FORBIDDEN',
  'ERR_PROTOCOL',
  'ERR_INTERNAL',
  'ERR_TRANSACTION_UNSUPPORTED',
])
/** Error codes that cause failover, but are also real faults that an operator must see. */
const faults: ReadonlySet<string> = new Set(['ERR_FORBIDDEN', 'ERR_PROTOCOL', 'ERR_INTERNAL'])

/**
 * Whether this node turned down a peer's query without starting it, for a routine reason such as
 * overload. The peer then tries a different node.
 */
export function isDeclined({ visited, transaction }: QueryRequest, error: unknown): boolean {
  if (visited.length === 0 || transaction !== undefined || !(error instanceof MeshError))
    return false
  return error.details['started'] === 'no' && movesOn.has(error.code) && !faults.has(error.code)
}

interface Step {
  readonly peerId: string
  readonly lastResort: boolean
}

interface Attempt extends Step, PeerTarget {
  readonly isHedge: boolean
  readonly controller: AbortController
  readonly settled: Promise<Settled>
  /**
   * True once this attempt's peer was found to hang, and the query has moved on to the next peer.
   */
  isSilent: boolean
}

interface Settled {
  readonly attempt: Attempt
  /** The peer's response, or an `Error` if the attempt failed. */
  readonly result: unknown
}

interface Walk {
  readonly input: ForwardInput
  readonly steps: Step[]
  readonly running: Set<Attempt>
  readonly failed: FailedAttempt[]
  /** Attempts whose peer was just found to hang, and for which failover has not started yet. */
  readonly silenced: Attempt[]
  /** Wakes the forwarding loop while it waits for a response, to hedge or to leave a hung peer. */
  wake: (() => void) | null
  breaks: number
  /** Advice from a primary that refused the write, for the final error. */
  nextStep: string | undefined
  /** Delay before the read is also sent to a second peer; null if no hedge is pending. */
  hedgeDelayMs: number | null
}

export class Forwarding {
  readonly #deps: ForwardingDeps
  /**
   * For each peer, the attempts that wait for their first row, each with its database name. They
   * are aborted if the peer fails.
   */
  readonly #waiting = new Map<string, Map<AbortController, string>>()
  readonly #silent: SilentPeers
  readonly counters = {
    failovers: 0,
    /** Number of reads that failed over because their peer hung. */
    silences: 0,
    retryBudgetExhausted: 0,
    hedges: 0,
    /** Number of hedged reads for which the second peer answered first. */
    hedgesWon: 0,
    hedgesThrottled: 0,
    /** Number of attempts that were sent through a relay node. */
    twoHop: 0,
  }

  constructor(deps: ForwardingDeps) {
    this.#deps = deps
    this.#silent = new SilentPeers(deps)
  }

  /**
   * Fails over the queries that are still waiting for their first row from a peer that has failed.
   */
  handlePeerDown(peerId: string, only?: string): void {
    for (const [attempt, database] of this.#waiting.get(peerId) ?? []) {
      if (only !== undefined && database !== only) continue
      attempt.abort(
        new MeshError(
          'ERR_PEER_UNREACHABLE',
          `${this.#deps.peerName(peerId)} failed while the query waited for its first row`,
          { details: { started: 'unknown' } },
        ),
      )
    }
  }

  /**
   * Sends the request to the peers in `input.chain` in turn, until one answers or all have failed.
   * @throws MeshError ERR_QUERY_TIMEOUT, ERR_QUERY_AMBIGUOUS, ERR_NO_HEALTHY_PEER, or the engine's
   * error
   */
  async along<R extends Routable, A>(input: ForwardInput<R, A>): Promise<Forwarded<A>> {
    const { clock, retryBudget, hedging } = this.#deps
    const { request, hasNoBetter: lastResort } = input
    const chain = request.access === 'read' ? this.#silentLast(input.chain) : input.chain
    const isHedged = request.access === 'read' && isStatement(request)
    const walk: Walk = {
      input,
      steps: chain.map((peerId) => ({ peerId, lastResort })),
      running: new Set(),
      failed: [],
      silenced: [],
      wake: null,
      breaks: 0,
      nextStep: undefined,
      hedgeDelayMs: isHedged ? hedging.delayMs : null,
    }
    const { running, failed } = walk
    const startedMs = clock.nowMs()
    retryBudget.recordRequest(startedMs)
    if (walk.hedgeDelayMs !== null) hedging.handleRequest()
    try {
      for (;;) {
        if (running.size === 0) {
          const step = this.#nextStep(walk)
          if (step === undefined)
            return { kind: 'exhausted', failed, breaks: breaksOf(walk), nextStep: walk.nextStep }
          this.#start(walk, step, false)
        }
        const settled = await this.#nextSettled(walk)
        if (settled === null) {
          if (walk.silenced.length === 0) this.#hedge(walk)
          else if (!this.#leaveSilent(walk)) return { kind: 'exhausted', failed, breaks: null }
          continue
        }
        const { attempt, result: response } = settled
        running.delete(attempt)
        if (response instanceof Error) {
          this.#handleFailure(walk, attempt, response)
          continue
        }
        if (isHedged) hedging.handleAnswer(clock.nowMs() - startedMs)
        const { peerId, via, isHedge } = attempt
        if (isHedge) this.counters.hedgesWon++
        const others = failed.filter((attempted) => attempted.peerId !== peerId)
        return { kind: 'answered', peerId, via, response: response as A, failed: others, isHedge }
      }
    } finally {
      for (const { controller } of running)
        controller.abort(new MeshError('ERR_QUERY_CANCELLED', 'another node answered first'))
    }
  }

  #nextStep({ steps, failed }: Walk): Step | undefined {
    let step = steps.shift()
    // Failing over from a hung peer does not use the retry budget.
    if (step?.lastResort === false && this.#silent.isSilent(failed.at(-1)?.peerId ?? '')) {
      this.counters.failovers++
      return step
    }
    // If the retry budget is spent, skip the untried peers, and go back to one that refused only
    // for overload. Waiting in that peer's queue is better than failing the query.
    if (step !== undefined && failed.length > 0 && !step.lastResort && !this.#mayRetry())
      step = steps.find(({ lastResort }) => lastResort)
    if (step?.lastResort === true) steps.splice(0, steps.indexOf(step) + 1)
    return step
  }

  #mayRetry(): boolean {
    const mayRetry = this.#deps.retryBudget.tryRetry(this.#deps.clock.nowMs())
    this.counters[mayRetry ? 'failovers' : 'retryBudgetExhausted']++
    return mayRetry
  }

  #silentLast(chain: readonly string[]): readonly string[] {
    const isSilent = (peerId: string): boolean =>
      this.#silent.isSilent(this.#deps.routeTo(peerId)?.via ?? peerId)
    return chain.some(isSilent)
      ? [...chain.filter((peerId) => !isSilent(peerId)), ...chain.filter(isSilent)]
      : chain
  }

  /**
   * Starts an attempt at the next peer while the attempt at a hung peer stays open. This does not
   * use the retry budget, because later queries avoid the hung peer. Returns false if no peer is
   * left and the query should run locally.
   */
  #leaveSilent(walk: Walk): boolean {
    const { silenced, running, steps, failed, input } = walk
    for (const { peerId } of silenced) {
      const name = this.#deps.peerName(peerId)
      failed.push({ peerId, name, code: 'ERR_PEER_UNREACHABLE', message: silenceOf(name) })
    }
    for (const attempt of silenced.splice(0)) attempt.isSilent = true
    if ([...running].some(({ isSilent }) => !isSilent)) return true
    this.counters.silences++
    const next = steps.shift()
    if (next !== undefined) this.#start(walk, next, false)
    return next !== undefined || !input.mayStay
  }

  #hedge(walk: Walk): void {
    walk.hedgeDelayMs = null
    const [next] = walk.steps
    if (next === undefined || next.lastResort) return
    if (!this.#deps.hedging.tryHedge()) {
      this.counters.hedgesThrottled++
      return
    }
    this.counters.hedges++
    walk.steps.shift()
    this.#start(walk, next, true)
  }

  /**
   * Records a failed attempt. Throws the error if the query must not fail over to a different peer.
   */
  #handleFailure(walk: Walk, attempt: Attempt, error: Error): void {
    const { input, steps, failed } = walk
    const { request, signal, asksAgain } = input
    const { peerId, lastResort } = attempt
    const name = this.#deps.peerName(peerId)
    const isFinal = signal.aborted || copyBehind(error) !== null || isForCoordinator(error)
    if (!(error instanceof MeshError) || !movesOn.has(error.code) || isFinal) throw error
    const { code, message, details } = error
    // Do not fail over a writing branch of a cross-database transaction: only the primary can run
    // it, and the primary's error tells the user what to do.
    const isRefusedPart =
      request.transaction?.scope === 'part' &&
      request.access === 'write' &&
      (code === 'ERR_TRANSACTION_UNSUPPORTED' || code === 'ERR_FORBIDDEN')
    if (isRefusedPart || isFoundToWrite(request, error)) throw error
    failed.push({ peerId, name, code, message })
    if (code === 'ERR_NOT_PRIMARY' && error.nextStep !== ERRORS[code].nextStep)
      walk.nextStep = error.nextStep
    if (code === 'ERR_OVERLOADED' && !lastResort && asksAgain)
      steps.push({ peerId, lastResort: true })
    // Failover is safe if the request never started, or was only a BEGIN or a connection attempt.
    if (details['started'] === 'no' || !isStatement(request)) return
    if (request.access !== 'read')
      throw new MeshError(
        'ERR_QUERY_AMBIGUOUS',
        `the connection to ${name} broke while the write was under way: ${message}`,
        { cause: error },
      )
    if (isBreak(error) && ++walk.breaks === BREAKS_MAX)
      throw new MeshError(
        'ERR_NO_HEALTHY_PEER',
        `the connections to ${BREAKS_MAX} nodes broke while they had the query, so no other node gets it: ${describeFailed(failed)}`,
        {
          details: { attempts: failed.length },
          nextStep: 'Check the logs of those nodes before you send this query again.',
        },
      )
  }

  /**
   * Waits for the first attempt to succeed or fail. Returns null earlier if it is time to hedge, or
   * if a peer is found to hang.
   */
  async #nextSettled(walk: Walk): Promise<Settled | null> {
    const { running, hedgeDelayMs, silenced } = walk
    if (silenced.length > 0) return null
    let timer: Timer | null = null
    try {
      return await new Promise<Settled | null>((resolve) => {
        walk.wake = () => {
          resolve(null)
        }
        for (const { settled } of running) background(settled.then(resolve))
        if (hedgeDelayMs !== null) timer = this.#deps.clock.setTimer(hedgeDelayMs, walk.wake)
      })
    } finally {
      ;(timer as Timer | null)?.cancel()
    }
  }

  /** @throws MeshError ERR_QUERY_TIMEOUT */
  #start(walk: Walk, step: Step, isHedge: boolean): void {
    const { input, running, failed } = walk
    const { clock, peerName, routeTo } = this.#deps
    const { peerId, lastResort } = step
    const timeoutMs = Math.floor(input.deadlineMs - clock.nowMs())
    if (timeoutMs <= 0)
      throw new MeshError('ERR_QUERY_TIMEOUT', 'the deadline passed before a node answered', {
        details: { attempts: failed.length },
      })
    const via = routeTo(peerId)?.via ?? null
    if (via !== null) this.counters.twoHop++
    input.watch?.handleAttempt(peerId)
    const span =
      input.watch?.startSpan('forward', 'client', {
        'reedbase.peer.id': peerId,
        'reedbase.peer.name': peerName(peerId),
        'reedbase.hedge': isHedge,
        ...(via === null ? {} : { 'reedbase.via': peerName(via) }),
      }) ?? null
    const controller = new AbortController()
    const request = {
      ...input.request,
      timeoutMs,
      lastResort,
      ...(span === null ? {} : { traceparent: span.traceparent }),
    }
    const attempt: Attempt = {
      ...step,
      isHedge,
      via,
      isSilent: false,
      controller,
      settled: this.#ask(input, { peerId, via }, request, controller).then(
        (result) => {
          // End the trace span at the first batch, because the remaining time depends on the
          // client.
          span?.end()
          return { attempt, result }
        },
        (error: unknown) => {
          span?.end(loggedError(error, { ...request, sql: request.sql ?? '' }))
          return { attempt, result: toError(error) }
        },
      ),
    }
    running.add(attempt)
    this.#watch(walk, attempt)
  }

  /**
   * Watches the attempt's peer, and fails over if it hangs. A statement that may write is not
   * watched.
   */
  #watch(walk: Walk, attempt: Attempt): void {
    const { request } = walk.input
    if (request.access !== 'read' && isStatement(request)) return
    const { peerId, via, controller, settled } = attempt
    const unwatch = this.#silent.watch(via ?? peerId, () => {
      if (isStatement(request)) {
        walk.silenced.push(attempt)
        walk.wake?.()
      } else if (walk.steps.length > 0 || walk.input.mayStay)
        // Abort this attempt before trying the next peer, so that two peers never begin the same
        // transaction.
        controller.abort(
          new MeshError('ERR_PEER_UNREACHABLE', silenceOf(this.#deps.peerName(peerId)), {
            details: { started: 'unknown' },
          }),
        )
    })
    background(
      settled.then(({ result }) => {
        unwatch(!(result instanceof Error))
      }),
    )
  }

  async #ask(
    input: ForwardInput,
    target: PeerTarget,
    request: Routable,
    controller: AbortController,
  ): Promise<unknown> {
    const { peerId } = target
    const waiting = this.#waiting.get(peerId) ?? new Map<AbortController, string>()
    this.#waiting.set(peerId, waiting.set(controller, request.database))
    try {
      return await input.ask(target, request, { signal: input.signal, controller })
    } catch (error) {
      // If the replica was given up as behind or hung, also cancel the session's pending connection
      // to it.
      if (!isStatement(request) && copyBehind(error) !== null) controller.abort(error)
      throw explainStrictRefusal(error, this.#deps.peerName(peerId))
    } finally {
      waiting.delete(controller)
      if (waiting.size === 0) this.#waiting.delete(peerId)
    }
  }
}

/**
 * Returns how many connections broke, if a retry after reconnecting is allowed; otherwise null. A
 * BEGIN is never retried, because the peer may still hold a transaction with the same id.
 */
const breaksOf = ({ input: { request }, failed, breaks }: Walk): number | null =>
  isStatement(request) && failed.some(isBreak) ? breaks : null

const silenceOf = (name: string): string => `${name} does not answer pings`
