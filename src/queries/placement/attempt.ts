/** One attempt of a request at one copy. It watches the copy, and reports what becomes of it. */
import { nameOf } from './failure.ts'
import { background } from '../../base/background.ts'
import { MeshError, notStarted, toError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import { describeTrouble } from '../../databases/copies/core/trouble.ts'
import type { Database } from '../../databases/database.ts'
import { cancelledError } from '../../engines/engine-errors.ts'
import { loggedError } from '../../query-protocol/logged-error.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { isBoundToPlace } from '../../sql/hints.ts'
import type { Departure } from '../routing/core/record/read-record.ts'
import type { RouteQuestion } from '../routing/router.ts'
import type { Dispatch } from './dispatch.ts'
import type { Setback } from './outcomes.ts'
import { behindError } from './own-writes.ts'
import type { WaitingRead } from './rescues.ts'
import { isConnection, isStatement, type Routable } from './routable.ts'
import type { Visit, Correction, Terms } from './types.ts'

/** A request's routing input, and what its attempts do: `here` locally, and `there` at a peer. */
export interface Errand<R extends Routable, A> extends Terms {
  readonly here: (request: R, attempt: Attempt<R, A>) => Promise<A>
  readonly there: (request: R, attempt: Attempt<R, A>) => Promise<A>
  /** Releases an answer that is no longer wanted. */
  readonly drop: (late: A) => void
  /** Returns the router's input for finding the copy to which a late read would go. */
  readonly question: (request: R) => RouteQuestion
  readonly correct?: Correction<R>
}

/** The end of an attempt, or a reason to begin another beside it. */
export interface Finding extends Pick<Setback, 'kind' | 'error' | 'mayHaveRun'> {
  readonly departure?: Departure
}

export type News<R extends Routable, A> = { readonly attempt: Attempt<R, A> } & (
  | { readonly kind: 'answered'; readonly answer: A }
  | { readonly kind: 'threw'; readonly error: Error }
  | Finding
)

export interface AttemptTerms<R extends Routable, A> {
  readonly request: R
  readonly visit: Visit
  /** The report for a client, if the copy is this node's. */
  readonly route: RouteReport
  readonly isLastResort: boolean
  readonly isHedge: boolean
  /** Whether the read is given up if its copy is late. */
  readonly mayLeave: boolean
  readonly left: Departure[]
  readonly report: (news: News<R, A>) => void
}

export class Attempt<R extends Routable, A> implements WaitingRead {
  readonly #dispatch: Dispatch
  readonly #errand: Errand<R, A>
  readonly terms: AttemptTerms<R, A>
  readonly owner: Database
  readonly peerId: string
  readonly left: Departure[]
  readonly isHere: boolean
  /** The node that relays the request; null for a direct way. */
  readonly via: string | null
  /** Ends only this attempt. */
  readonly controller = new AbortController()
  sinceMs: number | null = null
  isWatched = false
  isSilent = false
  /** The time that the copy has had the request; null if it has not got it. */
  durationMs: number | null = null
  #isOver = false
  #isGivenUp = false
  #answer: { readonly value: A } | null = null
  #timer: Timer | null = null
  readonly #unwatches: Array<(hasAnswered: boolean) => void> = []

  constructor(dispatch: Dispatch, errand: Errand<R, A>, terms: AttemptTerms<R, A>) {
    const { self, routeTo } = dispatch.deps
    this.#dispatch = dispatch
    this.#errand = errand
    this.terms = terms
    this.owner = terms.visit.database
    this.peerId = terms.visit.peerId
    this.left = terms.left
    this.isHere = this.peerId === self.peerId
    this.via = this.isHere ? null : (routeTo(this.peerId)?.via ?? null)
  }

  start(): void {
    this.#watchReplica()
    if (this.#isOver) return
    const work = this.isHere ? this.#runHere() : this.#runThere()
    background(
      work.then(
        (answer) => {
          this.#answer = { value: answer }
          if (this.#isGivenUp) this.#errand.drop(answer)
          else this.#end({ kind: 'answered', answer, attempt: this })
        },
        (error: unknown) => this.#end({ kind: 'threw', error: toError(error), attempt: this }),
      ),
    )
  }

  /** Call it when the copy gets the request, after any wait for a permit. */
  handleSent(): void {
    if (this.#isOver || !this.terms.mayLeave) return
    this.sinceMs = this.#dispatch.deps.clock.nowMs()
    this.#dispatch.rescues?.watch(this)
  }

  /** Reports `slow` if there is no answer by then. */
  hedgeAfter(delayMs: number): void {
    if (this.#isOver) return
    const report = (): void => this.terms.report({ kind: 'slow', attempt: this })
    this.#timer = this.#dispatch.deps.clock.setTimer(delayMs, report)
  }

  /** Gives the copy up, for a reason that sends the read to the primary. */
  turnAway(kind: 'long' | 'stalled'): void {
    const error = behindError(this.owner.name, this.peerId, this.terms.visit.consistency)
    this.#leave({ kind, error }, kind === 'long' ? cancelledError() : error)
  }

  /** Stops the attempt, and releases an answer that it has or still gets. */
  giveUp(reason: MeshError): void {
    this.#isGivenUp = true
    this.#end(null)
    this.controller.abort(reason)
    if (this.#answer !== null) this.#errand.drop(this.#answer.value)
  }

  texts(): readonly string[] {
    const { sql } = this.terms.request
    return sql === undefined ? [] : [sql]
  }

  question(): RouteQuestion | null {
    const { request } = this.terms
    return request.visited.length > 0 ? null : this.#errand.question(request)
  }

  onOverdue(departure: Departure): void {
    const trouble = describeTrouble(departure)
    // A peer chooses the next copy for its own read.
    if (this.terms.request.visited.length > 0) {
      const error = notStarted('ERR_OVERLOADED', `the copy of ${this.owner.name} ${trouble}`)
      return this.#leave({ kind: 'failed', error }, cancelledError())
    }
    const error = notStarted(
      'ERR_NOT_SERVING',
      `${nameOf(this.#dispatch.deps, this.peerId)} ${trouble}`,
    )
    this.#leave({ kind: 'late', error, departure }, cancelledError())
  }

  #leave(finding: Finding, reason: MeshError): void {
    if (this.#isOver) return
    this.#end({ ...finding, attempt: this })
    this.giveUp(reason)
  }

  #end(news: News<R, A> | null): void {
    if (this.#isOver) return
    this.#isOver = true
    if (this.sinceMs !== null) this.durationMs = this.#dispatch.deps.clock.nowMs() - this.sinceMs
    this.sinceMs = null
    this.#timer?.cancel()
    for (const unwatch of this.#unwatches) unwatch(news?.kind === 'answered')
    if (news !== null) this.terms.report(news)
  }

  #watchReplica(): void {
    const [{ request, visit }, { silence }] = [this.terms, this.owner.reads]
    const isFree = request.access === 'read' && request.visited.length === 0
    if (!isFree || isBoundToPlace(visit.hints) || !silence.isReplica(this.peerId)) return
    if (silence.isSilent(this.peerId)) return this.turnAway('stalled')
    // A local BEGIN cannot be stopped, and two copies must never begin the same transaction.
    if (this.isHere && request.transaction !== undefined) return
    const unwatch = silence.watch(this.peerId, () => this.turnAway('stalled'))
    // An answer from a cache or a pool is no sign of life.
    const isFromServer = !this.isHere && !isConnection(request)
    this.#unwatches.push((hasAnswered) => unwatch(hasAnswered && isFromServer))
  }

  async #runHere(): Promise<A> {
    const [{ request }, { remote }] = [this.terms, this.#errand]
    if (request.access !== 'read' && remote !== null)
      this.#dispatch.deps.permissions?.check('writes', { remote, visited: request.visited })
    return await this.#errand.here(request, this)
  }

  async #runThere(): Promise<A> {
    const [{ deps, counts, silent, atPeers }, { watch, deadlineMs }] = [
      this.#dispatch,
      this.#errand,
    ]
    const [{ peerId, via }, { request: given, isLastResort, isHedge }] = [this, this.terms]
    const timeoutMs = Math.floor(deadlineMs - deps.clock.nowMs())
    if (timeoutMs <= 0)
      throw notStarted('ERR_QUERY_TIMEOUT', 'the deadline passed before a node answered')
    if (via !== null) counts.counters.twoHop++
    watch?.handleAttempt(peerId)
    const span = watch?.startSpan('forward', 'client', {
      'reedbase.peer.id': peerId,
      'reedbase.peer.name': deps.peerName(peerId),
      'reedbase.hedge': isHedge,
      ...(via === null ? {} : { 'reedbase.via': deps.peerName(via) }),
    })
    const traced = span && { traceparent: span.traceparent }
    const request = { ...given, timeoutMs, lastResort: isLastResort, ...traced }
    atPeers.add(this)
    this.#unwatches.push(() => atPeers.delete(this))
    // A statement that may write is waited for.
    if (request.access === 'read' || !isStatement(request))
      this.#unwatches.push(silent.watch(via ?? peerId, () => this.#handleSilent()))
    try {
      const answer = await this.#errand.there(request, this)
      // The span ends at the first batch, because the remaining time depends on the client.
      span?.end()
      return answer
    } catch (error) {
      span?.end(loggedError(error, { ...request, sql: request.sql ?? '' }))
      throw error
    }
  }

  #handleSilent(): void {
    const message = `${nameOf(this.#dispatch.deps, this.peerId)} does not answer pings`
    const error = new MeshError('ERR_PEER_UNREACHABLE', message, {
      details: { started: 'unknown' },
    })
    this.terms.report({ kind: 'silent', error, attempt: this })
  }
}
