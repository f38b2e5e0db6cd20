/**
 * The one loop around core/next-step.ts. It carries out the steps of a request until a copy has
 * answered, which a query does with its first batch. After that, nothing runs again.
 */
import { MeshError, toMeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import { faultOf, isOfDataFile } from '../../engines/copy-faults.ts'
import type { Departure } from '../routing/core/record/read-record.ts'
import { Attempt, type Finding, type News, type Errand } from './attempt.ts'
import {
  isDetour,
  isGone,
  isRun,
  nextStep,
  RUNS_MAX,
  type Awaited,
  type Failure,
  type Prospects,
  type Step,
} from './core/next-step.ts'
import type { Dispatch } from './dispatch.ts'
import { failureOf, type History } from './failure.ts'
import { kindOfCode, outcomeOf, type Setback } from './outcomes.ts'
import { faultAt } from './rescues.ts'
import { isStatement, type Routable } from './routable.ts'
import type { Answer, Route } from './types.ts'
import { ANSWER_MS } from './waits.ts'
import { isForCoordinator, type WriterChoice } from './writer-choice.ts'

const LOCK_TIMEOUT = '55P03'

export class Attempts<R extends Routable, A extends Answer> implements History {
  readonly #dispatch: Dispatch
  readonly errand: Errand<R, A>
  request: R
  owner: Database
  readonly earlier: Setback[] = []
  round: Setback[] = []
  readonly startedMs: number
  roundStartedMs: number
  /** The refusal after which the request last waited for a primary. */
  blockedBy: MeshError | null = null
  /** The copies that the router passes over, because they lack commits or have failed since. */
  readonly lacking = new Set<string>()
  /** The copies that the read has given up. Later requests of a session report on their own. */
  readonly left: Departure[]
  isDownHere = false
  choice: WriterChoice | null = null
  /** Null when an outcome has changed what the router knows. */
  #route: Route | null = null
  readonly #open = new Set<Attempt<R, A>>()
  readonly #news: Array<News<R, A>> = []
  #wake: (() => void) | null = null
  #reconnects: Prospects['reconnects'] = null
  #forwardedMs: number | null = null
  #hasHedged = false

  constructor(dispatch: Dispatch, errand: Errand<R, A>, request: R) {
    this.#dispatch = dispatch
    this.errand = errand
    this.request = request
    this.owner = dispatch.deps.databases.get(request.database)
    this.left = errand.left?.slice() ?? []
    this.startedMs = this.roundStartedMs = dispatch.deps.clock.nowMs()
  }

  /** @throws MeshError if no copy takes the request, or the error of the copy that ran it */
  async run(): Promise<A> {
    const dispatch = this.#dispatch
    try {
      for (;;) {
        // While a request waits, the node may learn that several servers take the writes.
        if (this.owner.cluster !== null) this.choice ??= await dispatch.choiceFor(this)
        const route = (this.#route ??= this.#plan())
        const step = this.#choose(route)
        if (step.kind === 'fail') throw await this.#fail(step.why, route)
        if (step.kind === 'try') this.#start(step, route)
        else if (step.for !== 'answer') {
          await this.#wait(step.for, step.untilMs, route)
          continue
        }
        if (this.#news.length === 0) await new Promise<void>((wake) => (this.#wake = wake))
        const news = this.#news.shift() as News<R, A>
        if (!this.#open.has(news.attempt)) continue
        if (news.kind === 'answered') return this.#answered(news.attempt, news.answer)
        await this.#record(news)
      }
    } finally {
      if (this.#open.size > 0) this.#giveUpOpen()
    }
  }

  get #isEntry(): boolean {
    return this.request.visited.length === 0
  }

  /** A BEGIN and a connection leave nothing behind. */
  get #mayRepeat(): boolean {
    return this.request.access === 'read' || !isStatement(this.request)
  }

  /** A read that must see its session's last write needs the primary as much as a write does. */
  get needsPrimary(): boolean {
    const [{ access }, { pinnedTo, localOnly }] = [this.request, this.errand.hints]
    const mayWrite = access === 'write' || (access === 'unknown' && this.lacking.size === 0)
    return (
      (mayWrite || pinnedTo !== null) && !localOnly && this.#isEntry && this.owner.primary !== null
    )
  }

  #plan(): Route {
    const route = this.#dispatch.routeFor(this)
    const { plan } = route
    if (plan.kind === 'refuse' && this.round.length === 0)
      this.round.push({ kind: kindOfCode(plan.code), peerId: '' })
    return route
  }

  #choose({ copies, hasNoBetter }: Route, isThrottled = false): Step {
    const { self, clock, waits } = this.#dispatch.deps
    const { earlier, round } = this
    const step = nextStep({
      earlier,
      round,
      mayRepeat: this.#mayRepeat,
      copies,
      isPrimary: (peerId) => this.owner.isPrimaryAt(peerId),
      here: self.peerId,
      hasNoBetter,
      open: this.#open.size === 0 ? undefined : this.#hasRunning ? 'running' : 'silent',
      isOverdue: round.length > 0 && clock.nowMs() >= this.errand.deadlineMs,
      isThrottled,
      prospects: waits !== undefined && this.#isEntry ? () => this.#prospects() : undefined,
    })
    if (step.cost === undefined || this.#dispatch.pay(step)) return step
    return this.#choose(this.#route as Route, true)
  }

  get #hasRunning(): boolean {
    return [...this.#open].some(({ isSilent }) => !isSilent)
  }

  #prospects(): Prospects {
    const { clock, waits } = this.#dispatch.deps
    const [{ startedMs, request }, nowMs] = [this, clock.nowMs()]
    // A peer may still hold the transaction of a BEGIN whose connection has broken.
    if (isStatement(request)) this.#reconnects ??= { count: 0, sinceMs: nowMs }
    return {
      nowMs,
      startedMs,
      untilMs: this.errand.deadlineMs - ANSWER_MS,
      stopsAtMs: startedMs + (waits?.stoppingWaitMs ?? Infinity),
      roundMs: nowMs - this.roundStartedMs,
      needsPrimary: this.needsPrimary,
      isReturning: this.owner.isReturning(request.access === 'write'),
      mayCatchUp: !this.errand.hints.localOnly,
      reconnects: this.#reconnects,
    }
  }

  #start({ peerId, isLastResort, cost }: Extract<Step, { kind: 'try' }>, route: Route): void {
    const [dispatch, { request }] = [this.#dispatch, this]
    const { hedging, retryBudget, clock } = dispatch.deps
    if (this.round.at(-1)?.kind === 'silent') dispatch.counts.counters.silences++
    // Two copies must never begin the same transaction.
    if (!isStatement(request)) this.#giveUpOpen()
    this.choice?.handlePlaced(peerId)
    const attempt = new Attempt(dispatch, this.errand, {
      request,
      visit: dispatch.visitOf(this.owner, route, peerId),
      route: dispatch.beginReport(this, route, peerId),
      isLastResort,
      isHedge: cost === 'hedge',
      mayLeave: this.#mayLeave,
      left: this.left,
      report: (news) => {
        this.#news.push(news)
        this.#wake?.()
      },
    })
    this.#open.add(attempt)
    attempt.start()
    if (attempt.isHere) return
    const { delayMs } = hedging
    const mayHedge = delayMs !== null && request.access === 'read' && isStatement(request)
    if (mayHedge && !this.#hasHedged) attempt.hedgeAfter(delayMs)
    if (this.#forwardedMs !== null) return
    retryBudget.recordRequest((this.#forwardedMs = clock.nowMs()))
    if (mayHedge) hedging.handleRequest()
  }

  /** A client's read needs a second copy and a run left. A peer's read goes back to that peer. */
  get #mayLeave(): boolean {
    const { request, owner } = this
    if (request.access !== 'read' || request.transaction !== undefined) return false
    if (this.#dispatch.rescues === null || owner.local?.isPrivate === true) return false
    if (!this.#isEntry) return !request.lastResort && owner.local?.engine.stall !== undefined
    const runs = this.earlier.length + this.round.filter(isRun).length
    return owner.hasOtherCopies && owner.cluster === null && runs + 1 < RUNS_MAX
  }

  async #record(news: Exclude<News<R, A>, { kind: 'answered' }>): Promise<void> {
    const { attempt } = news
    const { peerId, isHere, terms } = attempt
    const found = news.kind === 'threw' ? this.#judge(attempt, news.error) : news
    const { kind, error, departure, mayHaveRun = false } = found
    const setback: Setback = { kind, error, mayHaveRun, peerId, isLastResort: terms.isLastResort }
    this.#hasHedged ||= kind === 'slow'
    attempt.isSilent ||= kind === 'silent'
    if (kind !== 'slow' && kind !== 'silent') this.#open.delete(attempt)
    if (news.kind === 'threw' && (await this.#correct(setback, news.error))) return
    // A silent copy has answered after all, so the client hears only that answer.
    if (attempt.isSilent)
      this.round = this.round.filter((one) => one.kind !== 'silent' || one.peerId !== peerId)
    this.round.push(setback)
    if (!this.#isEntry || error === undefined || kind === 'failed') return
    if (departure !== undefined) this.#dispatch.rescues?.handleLeft(attempt, departure)
    if (isDetour(setback)) this.#dispatch.counts.counters.copiesBehind++
    const isLacking = isDetour(setback) || this.lacking.size > 0
    if (isLacking) this.lacking.add(peerId)
    // A node that knew of its overload has already found no better copy.
    const isFull = kind === 'busy' && terms.mayLeave && terms.route.decision === 'local'
    const isDownHere = isHere && (isGone(setback) || isFull) && this.#mayRepeat
    this.isDownHere ||= isDownHere
    const leavesWriter = isGone(setback) && this.choice?.handleGone(peerId) === true
    if (departure !== undefined || isLacking || isDownHere || leavesWriter) this.#route = null
  }

  #judge(attempt: Attempt<R, A>, error: Error): Finding {
    const { peerId, isHere, terms, durationMs } = attempt
    const [{ rescues, deps }, cause] = [this.#dispatch, toMeshError(error)]
    const { kind, sqlState = kind } = cause.details
    this.#dispatch.handleFailed(this, attempt, error)
    if (durationMs !== null && this.#isEntry && this.#hasTimedOut(cause))
      rescues?.handleTimedOut(attempt, durationMs)
    if (this.errand.signal.aborted) return { kind: 'failed', error }
    const [outcome, code] = [{ ...outcomeOf(error, terms.request, isHere), error }, faultOf(error)]
    if (code === null || durationMs === null) return outcome
    if (cause.code === 'ERR_NOT_SERVING' || (outcome.kind === 'busy' && !isHere)) return outcome
    // A follower would hide a damaged data file of its source behind an older version.
    if (this.owner.primary?.peerId === peerId && code === 'damaged' && isOfDataFile(cause))
      return outcome
    const departure = faultAt(peerId, code, sqlState)
    if (rescues?.mayLeaveAfter(attempt, departure) !== true) return outcome
    // If another copy answers, nobody else hears of the exception.
    if (isHere && code === 'failing')
      deps.log?.error({ err: error }, `The engine of ${this.owner.name} has failed a read.`)
    return { kind: 'faulty', error, departure }
  }

  /** The client's stream may end the request a moment before its deadline here. */
  #hasTimedOut({ code, details }: MeshError): boolean {
    const leftMs = this.errand.deadlineMs - this.#dispatch.deps.clock.nowMs()
    const isStopped = this.errand.signal.aborted && leftMs < ANSWER_MS
    return isStopped || code === 'ERR_QUERY_TIMEOUT' || details['kind'] === LOCK_TIMEOUT
  }

  /** Begins a new round if the error shows that the request was misjudged. Returns whether so. */
  async #correct({ mayHaveRun = false }: Setback, error: Error): Promise<boolean> {
    if (this.errand.signal.aborted || !(error instanceof MeshError)) return false
    const { choice } = this
    const request =
      this.#isEntry && isForCoordinator(error) && choice?.requireCoordinator() === true
        ? this.request
        : ((await this.errand.correct?.(this.request, error, mayHaveRun)) ?? null)
    if (request === null) return false
    this.request = request
    this.#route = null
    if (mayHaveRun) return false
    this.#giveUpOpen()
    this.#beginRound()
    this.choice = isForCoordinator(error) ? choice : null
    return true
  }

  async #wait(awaited: Awaited, untilMs: number, route: Route): Promise<void> {
    const { waits } = this.#dispatch.deps
    const { signal } = this.errand
    if (awaited === 'primary') {
      this.blockedBy = toMeshError(await failureOf(this.#dispatch.deps, this, route, 'blocked'))
      this.request.onBlocked?.(this.blockedBy)
    }
    if (awaited === 'connection' && this.#reconnects !== null)
      this.#reconnects = { ...this.#reconnects, count: this.#reconnects.count + 1 }
    const hasWaited = await waits?.until(this.owner, awaited, untilMs, signal)
    if (awaited === 'commits') signal.throwIfAborted()
    if (hasWaited !== true || signal.aborted) throw await this.#fail('nowhere', route)
    this.#beginRound()
  }

  #beginRound(): void {
    const { databases, clock } = this.#dispatch.deps
    this.earlier.push(...this.round.filter(isRun))
    this.round = []
    this.roundStartedMs = clock.nowMs()
    this.owner = databases.get(this.request.database)
    this.lacking.clear()
    this.isDownHere = false
    this.choice = this.#route = null
  }

  #giveUpOpen(): void {
    for (const attempt of this.#open)
      attempt.giveUp(new MeshError('ERR_QUERY_CANCELLED', 'another node takes the request'))
    this.#open.clear()
  }

  async #fail(why: Failure, route: Route): Promise<Error> {
    const { counts, deps } = this.#dispatch
    const isRefused = why === 'nowhere' && this.round.at(-1)?.peerId !== deps.self.peerId
    if (isRefused || why === 'stopping') counts.countDecision(this.request, 'refused')
    return await failureOf(deps, this, route, why)
  }

  #answered(attempt: Attempt<R, A>, answer: A): A {
    const { rescues, deps } = this.#dispatch
    const { request } = attempt.terms
    this.#open.delete(attempt)
    const own = this.left.slice(this.errand.left?.length ?? 0)
    if (own.length > 0) rescues?.handleAnswered(attempt, attempt.durationMs ?? 0, own)
    if (!attempt.isHere && request.access === 'read' && isStatement(request))
      deps.hedging.handleAnswer(deps.clock.nowMs() - (this.#forwardedMs as number))
    return this.#dispatch.handleAnswered(this, attempt, answer)
  }
}
