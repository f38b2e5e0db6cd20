/**
 * A client's session on PostgreSQL servers, which it keeps when the server behind it changes. This
 * is the driver of core/session.ts: it does the work of each state, and asks for the next.
 */
import { background, guarded } from '../base/background.ts'
import { permitToFail } from '../databases/copies/exemptions.ts'
import type { Permit } from '../databases/copies/gate.ts'
import { cancelledError } from '../engines/engine-errors.ts'
import type { Activity, ClientSession } from '../postgres-protocol/session.ts'
import { UNEXPECTED } from '../postgres-protocol/unexpected.ts'
import { FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import { ServerMessages, type ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import type { RelayedSession } from '../queries/log/relayed-queries.ts'
import type { StayReason } from '../queries/routing/core/stay-reasons.ts'
import { writeForbidden } from '../query-protocol/core/client-rights.ts'
import type { RouteReport } from '../query-protocol/wire/types.ts'
import { Attempt } from './attempt.ts'
import { endsBatch, lastTypeIn, NO_BYTES, replacesUnnamed, typesIn } from './client-batches.ts'
import { nextState, type Session, type State } from './core/session.ts'
import { Exchange, type ExchangeOwner, type Incident } from './exchange.ts'
import { cancelledDuring, failingBatch } from './failures/cancelled-batch.ts'
import { isInBlockAfter } from './failures/lost-work.ts'
import { isIgnored, Refusals } from './failures/refusals.ts'
import { isFatal, reportOf } from './failures/report.ts'
import { FORBIDDEN_TEXT } from './failures/server-errors.ts'
import { couldLeaveAfter, recover } from './failures/setbacks.ts'
import { greet } from './greetings.ts'
import { Inbox, type Arrival } from './inbox.ts'
import type { RelayDeps } from './inspection.ts'
import { PlainRead } from './plain-read.ts'
import { ReadOnlyGuard } from './read-only-guard.ts'
import type { Request } from './request.ts'
import { RequestReader } from './routing/request-reader.ts'
import { Routes } from './routing/routes.ts'
import { SessionTraits } from './session-traits.ts'
import { signal } from './signals.ts'
import { startSettingsOf } from './state/start-settings.ts'
import { StatementRuns } from './statement-runs.ts'
import { Current } from './transaction.ts'
import { Waits } from './waits.ts'

/** During a pause the client is read on up to this limit, so that its leaving is noticed. */
const PAUSED_BYTES_MAX = 64 << 10

/** False means that the work of a state has not succeeded. */
type Outcome = boolean | void
/** The work of a state goes on, and whatever ends it advances the machine. */
const UNDER_WAY = Symbol('under way')

export class RelaySession implements ClientSession, RelayedSession, ExchangeOwner {
  readonly database: string
  readonly rights: RelayDeps['rights']
  readonly #deps: RelayDeps
  readonly #inbox: Inbox
  readonly #reader: RequestReader
  /** Null if the user may write. */
  readonly #guard: ReadOnlyGuard | null
  readonly #exchange: Exchange
  readonly #refusals = new Refusals()
  readonly #waits = new Waits()
  readonly #facts: Session & { plainRead: PlainRead | null }
  #state: State = 'idle'
  #attempt: Attempt | null = null
  /** The messages from which that attempt's request was made; null if it is sent again. */
  #arrival: Arrival | null = null
  /** Whether a setback or new settings have come since that attempt began. */
  #isInterrupted = false
  /** Whether messages have come while others waited. The client is not read meanwhile. */
  #isBackedUp = false
  #pausedMs = 0
  /** Set while the login waits for a connection, as a request without messages. */
  #login: PromiseWithResolvers<void> | null = null
  #whenIdle: (() => void) | null = null
  #hasRoleSettings = false

  /** @throws SettingError */
  constructor(deps: RelayDeps) {
    const { inspection, login, output, rights, role } = deps
    const [{ clock, name: node }, { database }] = [inspection, login]
    const isReadOnly = rights?.writes === false
    this.#deps = deps
    this.database = database
    this.rights = rights
    const current = new Current(() => routes.owner.settings.transactionReads === 'session')
    const notify = (notice: ReportFields): boolean =>
      output.write(new ServerMessages().notice(notice).take())
    const routes: Routes = new Routes({ inspection, database, role, isReadOnly, current, notify })
    const runs = new StatementRuns({ clock, observer: inspection.followRelayed(this) })
    const textOf = (name: string): string | undefined => translator.textOf(name)
    const start = startSettingsOf(login.settings)
    const traits = new SessionTraits(isReadOnly, () => routes.owner.isPrimaryInDrill)
    traits.handleSettings(start)
    this.#inbox = new Inbox((messages) => routes.findSplit() || this.#reader.needsWhole(messages))
    this.#reader = new RequestReader({ login, node, isReadOnly, routes, runs, textOf })
    this.#guard = !isReadOnly
      ? null
      : new ReadOnlyGuard({
          statements: routes.readerStatements,
          codeVersion: () => routes.codeVersion(),
          textOf,
          onRefused: (sql) => runs.handleRewritten(FORBIDDEN_TEXT, sql),
          settings: start,
        })
    const settings = this.#guard?.settings ?? start
    this.#exchange = new Exchange(this, { client: deps, settings, current, routes, traits, runs })
    const { translator, delivery, backend } = this.#exchange
    if (isReadOnly) translator.errors.forbidden = reportOf(writeForbidden(rights, 'write'))
    this.#facts = {
      inbox: this.#inbox,
      delivery,
      backend,
      server: translator,
      isReadOnly,
      plainRead: null,
      isBusy: () => this.#exchange.isBusy(),
      isPaused: () => inspection.pauses.has(database) && this.#mayPause,
    }
  }

  async begin(): Promise<Readonly<Record<string, string>>> {
    const { routes, translator } = this.#exchange
    const reported = await greet(this.#deps, routes.statements, {
      reportedSettings: translator.reportedSettings,
      giveUp: () => this.#waits.abort(),
      connect: () => {
        const { promise } = (this.#login = Promise.withResolvers())
        this.#inbox.putBack({ messages: NO_BYTES, isInBlock: false })
        this.#advance()
        return promise
      },
    })
    routes.hasGreeted = true
    this.#exchange.settleIfQuiet()
    // Report the role of the local copy, even if the first connection leads to a peer: clients
    // choose a node by it. A node without a copy forwards writes, so it is no standby.
    const isStandby = this.#deps.inspection.engineOf(this.database)?.role === 'replica'
    return { ...reported, in_hot_standby: isStandby ? 'on' : 'off' }
  }

  receive(messages: Buffer): void {
    this.leavePlainWay()
    const isAtRest = this.#state === 'idle' && this.#guard === null && this.#inbox.isClear
    if (isAtRest && !this.#refusals.isSkipping) {
      this.#facts.plainRead = PlainRead.begin(messages, this.#exchange, this.#reader)
      if (this.#facts.plainRead !== null) return this.#advance()
    }
    if (this.#state === 'closed' || !this.#inbox.add(messages, this.#isInOpenBlock)) return
    if (this.#state === 'idle') return this.#advance()
    const isFull = this.#state !== 'paused' || this.#inbox.bytes > PAUSED_BYTES_MAX
    // Nothing is kept after a Terminate, so the client is read on until it closes the connection.
    this.#isBackedUp = isFull && !this.#inbox.isTerminated
    this.handleFlow()
  }

  /** Goes from state to state, until one has to wait. */
  readonly #advance = (first?: Outcome): void => {
    for (let outcome = first; ;) {
      if (this.#isInterrupted) this.#takeBack()
      const last = this.#state
      this.#state = nextState(last, outcome !== false, this.#facts, this.#attempt)
      if (this.#state === 'closed') return
      if (this.#state === 'idle') return this.#rest(last)
      try {
        const work = this.#work(this.#state, last)
        if (work === UNDER_WAY) return
        if (work instanceof Promise) return this.#await(work)
        outcome = work
      } catch (error) {
        this.#noteFailure(error)
      }
    }
  }

  #await(work: Promise<Outcome>): void {
    const next = work.then(this.#advance, (error: unknown) => {
      this.#noteFailure(error)
      this.#advance()
    })
    background(next, this.#endByBug)
  }

  #work(
    state: Exclude<State, 'idle' | 'closed'>,
    last: State,
  ): Outcome | Promise<Outcome> | typeof UNDER_WAY {
    const attempt = this.#attempt as Attempt
    switch (state) {
      case 'holding':
        this.#hold(this.#facts.plainRead as PlainRead)
        return UNDER_WAY
      case 'passing':
        this.#facts.plainRead?.send()
        return UNDER_WAY
      case 'paused':
        this.#pausedMs = this.#exchange.clock.nowMs()
        return this.#deps.inspection.pauses.wait(this.database, this.#waits.signal)
      case 'waiting':
        this.#exchange.backend.unpark()
        return this.#exchange.untilReady()
      case 'judging':
        return this.#judge()
      case 'reading':
        return this.#read(last !== 'idle' || this.#guard !== null)
      case 'screening':
        return this.#screen(attempt)
      case 'answering':
        return this.#answerInLostBlock(attempt.request.firstBatch)
      case 'classifying':
        return attempt.classify()
      case 'catching-up':
        return attempt.catchUp()
      case 'moving':
        return attempt.move()
      case 'reviewing':
        return attempt.review()
      case 'confirming':
        return attempt.confirm()
      case 'leaving':
        return attempt.leave()
      case 'returning':
        return attempt.takeAgain()
      case 'acquiring':
        return attempt.acquire()
      case 'preparing':
        return attempt.prepare()
      case 'signalling':
        return this.#signal(attempt)
      case 'sending':
        return this.#send(attempt)
      case 'failing':
        return this.#fail(attempt)
      case 'closing':
        return this.#closeWhenAnswered()
    }
  }

  /** The machine comes back here after each wait, since a setback may have a request sent again. */
  #closeWhenAnswered(): void | Promise<void> {
    const { backend, translator } = this.#exchange
    backend.unpark()
    if (backend.link === null || translator.isQuiet) this.end(null)
    else return this.#exchange.finishLastWork()
  }

  #hold(read: PlainRead): void {
    const finish = (permit: Permit | null): void => {
      if (this.#facts.plainRead !== read) return
      read.permit = permit
      if (permit === null) this.leavePlainWay()
      else this.#advance()
    }
    read.hold(guarded(finish, this.#endByBug))
  }

  handlePlainData(chunk: Buffer): boolean {
    if (this.#state !== 'passing' || this.#facts.plainRead?.handleData(chunk) !== true) {
      this.leavePlainWay()
      return false
    }
    this.#facts.plainRead = null
    this.#state = nextState(this.#state, true, this.#facts, null)
    this.#exchange.backend.park()
    return true
  }

  /** Lets the general way take over a plain read. Whatever else happens calls this first. */
  leavePlainWay(): void {
    const read = this.#facts.plainRead
    if (read === null) return
    this.#facts.plainRead = null
    if (this.#state === 'passing') read.recordLate()
    else {
      this.#exchange.runs.setWaiting(false)
      this.#inbox.putBack({ messages: read.request.messages, isInBlock: false })
    }
    this.#advance()
  }

  readonly #endByBug = (): void => this.end(UNEXPECTED)

  /** @throws the error, unless it is one for the client */
  #noteFailure(error: unknown): void {
    const failure = reportOf(error)
    if (this.#attempt === null || this.#state === 'failing') throw error
    this.#attempt.failure = failure
    if (this.#login === null || this.#isInterrupted) return
    this.#login.reject(error)
    this.#login = this.#attempt = null
  }

  #read(hasWaited: boolean): void {
    const exchange = this.#exchange
    exchange.backend.unpark()
    this.#arrival = null
    const request = exchange.delivery.takeResend() ?? this.#readInbox()
    if (request !== null) this.#attempt = new Attempt(request, exchange, this.#waits, hasWaited)
  }

  /** Returns null for messages that need no server. */
  #readInbox(): Request | null {
    const { backend, translator, delivery, current } = this.#exchange
    const { messages: received, isInBlock } = this.#inbox.take()
    const { answer, rest: all } = this.#refusals.skip(received)
    if (answer.length > 0) this.#exchange.tell(answer)
    const isIdle = translator.isIdle && delivery.block === null
    const isVoid = all.length === 0 || (backend.link === null && typesIn(all).every(isIgnored))
    if (isVoid && this.#login === null) return null
    const { request, bytes } = this.#reader.read(
      all,
      isIdle
        ? null
        : {
            wishes: current.transaction.wishes,
            isBlock: translator.isInTransaction || delivery.block !== null,
            refusesHints: isInBlock && this.#isInOpenBlock,
          },
    )
    this.#arrival = { messages: bytes === all.length ? all : all.subarray(0, bytes), isInBlock }
    if (bytes < all.length) this.#inbox.putBack({ messages: all.subarray(bytes), isInBlock })
    return request
  }

  async #screen(attempt: Attempt): Promise<void> {
    const { translator, delivery, backend } = this.#exchange
    const { request } = attempt
    const isIdle = translator.isIdle && delivery.block === null
    const reported = backend.link === null ? undefined : translator.reportedSettings.current
    const guard = this.#guard as ReadOnlyGuard
    const messages = await guard.screen(request.messages, isIdle, reported)
    // A refusal fails the batch with its settings. The guard refuses each signal, too.
    const { signal: _, settings, ...others } = request.terms
    const isWhole = settings === undefined || messages.equals(request.messages)
    const terms = { ...others, settings: isWhole ? settings : undefined }
    attempt.request = request.withMessages(messages, terms)
  }

  async #signal(attempt: Attempt): Promise<void> {
    attempt.request = await signal(attempt.request, this.#exchange, this.#deps)
  }

  /** Takes the role's `reedbase.…` settings from the first connection. Says whether it has any. */
  #takeRoleSettings(): boolean {
    this.#hasRoleSettings = true
    const settings = this.#exchange.backend.link?.state.meshSettings ?? null
    if (settings === null) return false
    for (const warning of this.#reader.setDefaults(settings))
      this.#deps.output.write(new ServerMessages().notice(warning).take())
    return true
  }

  #send({ request, permit }: Attempt): void {
    // After a login without a connection, the first request was read without those settings.
    if (!this.#hasRoleSettings && this.#takeRoleSettings() && this.#login === null) {
      this.#isInterrupted = true
      return
    }
    if (this.#login !== null) {
      this.#login.resolve()
      this.#login = this.#attempt = null
      return
    }
    const portion = request.withMessages(this.#exchange.portionOf(request.messages))
    this.#finish(portion)
    if (portion.terms.settings !== undefined) this.#reader.handleSent(portion.terms.settings)
    this.#exchange.send(portion, permit)
  }

  /** Ends the attempt, which has dealt with this part of its request. */
  #finish({ messages: { length } }: Request): void {
    const { messages } = (this.#attempt as Attempt).request
    const isInBlock = this.#arrival?.isInBlock ?? false
    if (length < messages.length)
      this.#inbox.putBack({ messages: messages.subarray(length), isInBlock })
    this.#attempt = this.#arrival = null
    this.#waits.isCancelled = false
  }

  /** The setback may have ended the batch or the block that the request belongs to. */
  #takeBack(): void {
    if (this.#attempt !== null && this.#arrival !== null) this.#inbox.putBack(this.#arrival)
    else if (this.#attempt !== null) this.#exchange.delivery.putBack(this.#attempt.request)
    this.#attempt = this.#arrival = null
    this.#isInterrupted = false
  }

  async #fail({ request, failure, isCancelled }: Attempt): Promise<void> {
    const exchange = this.#exchange
    const { doubt, refusal } = exchange.delivery
    const batch = request.firstBatch
    if (failure !== null && isFatal(failure)) return this.end(failure)
    // Without a primary, the replica's own error says more.
    if (failure !== null && !isCancelled)
      return await this.#refuse(batch, doubt ?? refusal ?? failure)
    await exchange.untilReady()
    if (this.#isInterrupted) return
    if (exchange.translator.isIdle) return await this.#refuse(batch, cancelledDuring(failure))
    // Within a transaction the server fails the batch, so that savepoints and cursors remain.
    exchange.runs.handleParse(batch.texts.run?.[0] ?? '')
    this.#finish(batch)
    const failing = batch.withMessages(failingBatch(batch.messages), { wishes: batch.terms.wishes })
    exchange.send(failing, permitToFail(exchange.routes.consistency.peerId))
  }

  /** Fails a batch that no server has got. */
  async #refuse(batch: Request, report: ReportFields): Promise<void> {
    const { translator, routes, delivery, runs } = this.#exchange
    const texts = batch.texts.run
    const kinds = await routes.statements.find(texts)
    // The verdict on an earlier request, which was lost meanwhile, comes first.
    if (delivery.state !== 'sending') return
    if (texts?.[0] !== undefined) runs.handleUnsent(texts[0], report['C'] ?? null)
    const wasInBlock = delivery.block !== null || translator.isInTransaction
    const isOpen = !endsBatch(lastTypeIn(batch.messages))
    this.#finish(batch)
    this.#answerWith(batch, report, isOpen, isInBlockAfter(kinds, wasInBlock))
  }

  /** A block that the client has begun fails, too. */
  #answerWith(
    failed: Request | null,
    report: ReportFields,
    isOpen: boolean,
    isInBlock: boolean,
  ): void {
    const exchange = this.#exchange
    if (!exchange.translator.isIdle) exchange.abandon()
    // A later Bind must not run the statement that the client has meant to replace.
    if (failed === null || replacesUnnamed(failed.messages)) exchange.translator.forgetUnnamed()
    exchange.delivery.handleFailed(isInBlock)
    exchange.routes.left.length = 0
    this.#reader.handleUndone()
    exchange.tell(this.#refusals.refuse(report, isOpen, isInBlock))
  }

  async #judge(): Promise<void> {
    const { delivery, routes, runs } = this.#exchange
    const { request = null, texts = null } = delivery.loss ?? {}
    const verdict = delivery.handleKinds(await routes.statements.find(texts))
    runs.handleLost(verdict.kind === 'resend' ? undefined : verdict.report['C'])
    if (verdict.kind === 'end') this.end(verdict.report)
    else if (verdict.kind === 'fail')
      this.#answerWith(request, verdict.report, verdict.isOpen, verdict.isInBlock)
  }

  /** Leaves a batch that needs a server to the next state. */
  async #answerInLostBlock(batch: Request): Promise<void> {
    const exchange = this.#exchange
    const { translator, routes } = exchange
    if (translator.isBatchOpen) return
    // Reopen the failed block for each batch, on a server that fits what follows its end.
    if (!translator.isIdle) exchange.abandon()
    const answer = exchange.delivery.handleInLostBlock(
      await routes.statements.find(batch.texts.run),
      await routes.statements.find(batch.texts.named),
      batch.messages[0] === FrontendMessage.query,
    )
    if (answer.kind === 'end') this.end(answer.report)
    else if (answer.kind === 'refuse') await this.#refuse(batch, answer.report)
    else if (answer.kind === 'roll-back') {
      this.#finish(batch)
      exchange.tell(new ServerMessages().commandComplete('ROLLBACK').readyForQuery('I').take())
    }
  }

  #rest(last: State): void {
    this.#waits.clear()
    if (this.#isBackedUp) {
      this.#isBackedUp = false
      this.handleFlow()
    }
    if (last !== 'sending' || this.#exchange.sent.isEmpty) this.#exchange.settleIfQuiet()
  }

  handleSetback(incident: Incident): boolean {
    this.leavePlainWay()
    const { sent, delivery, hasTerminated } = this.#exchange
    if (hasTerminated && incident.setback === 'loss') {
      this.end(null)
      this.#exchange.detach()
      return true
    }
    const wasCancelled = !sent.isEmpty && sent.isCancelled && incident.setback !== 'loss'
    const recovery = recover(this.#exchange, incident)
    if (recovery === 'stayed') return false
    if (recovery !== 'left') this.end(recovery.end)
    if (delivery.isBlockLost) this.#reader.handleUndone()
    this.#waits.isCancelled ||= wasCancelled
    this.#isInterrupted = true
    if (this.#state !== 'idle') return true
    // The pool that reports a loss must not be asked for a connection within that call.
    this.#state = 'waiting'
    this.#await(Promise.resolve())
    return true
  }

  couldLeaveAfter(error: ReportFields): boolean {
    // A later request that is on its way could reach the server in between.
    const isAlone = this.#attempt === null && this.#state !== 'closing'
    return isAlone && couldLeaveAfter(this.#exchange, error)
  }

  handleIdle(): void {
    const { backend, routes } = this.#exchange
    const isNeeded = this.#hasRequest || !routes.hasGreeted
    if (!isNeeded && backend.isShared) this.#exchange.reportSettings()
    this.#whenIdle?.()
    backend.handleIdle(isNeeded)
  }

  handleSettings(settings: ReadonlyMap<string, string>): void {
    this.#exchange.traits.handleSettings(settings)
    // The settings of a block that moves are undone only until it is open again.
    if (this.#exchange.delivery.isBlockMoving || !this.#reader.handleReported(settings)) return
    // What a function has set may show only as the session leaves, with its next request in hand.
    if (this.#attempt?.beginsTransaction === true && this.#login === null)
      this.#isInterrupted = true
  }

  handleFlow(): void {
    this.#deps.output.setReading(!this.#isBackedUp && !this.#exchange.isFull)
  }

  handleDrained(): void {
    this.#exchange.handleDrained()
  }

  cancel(): Promise<void> | undefined {
    this.leavePlainWay()
    const { translator, backend, sent } = this.#exchange
    const isRunning = !translator.isQuiet && translator.isReady
    this.#waits.isCancelled = this.#state !== 'idle' && (!isRunning || translator.isBatchOpen)
    this.#waits.abort()
    sent.isCancelled = isRunning
    return isRunning ? backend.link?.cancel() : undefined
  }

  async drain(signal: AbortSignal): Promise<void> {
    this.leavePlainWay()
    const { translator, routes } = this.#exchange
    if (translator.isIdle && !this.#hasRequest && routes.hasGreeted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#whenIdle = resolve
    signal.addEventListener('abort', () => resolve(), { once: true })
    await promise
  }

  /** Closes the client's connection, after the error if there is one. */
  end(report: ReportFields | null): void {
    this.#stop(report?.['C'] ?? null)
    this.#exchange.routes.consistency.handleAnswer()
    // No error can follow a part of a message.
    const isSilent = report === null || this.missingBytes > 0
    this.#deps.output.end(isSilent ? undefined : new ServerMessages().error(report).take())
  }

  close(): void {
    const { listening, backend, routes } = this.#exchange
    this.#stop(null)
    listening.close()
    backend.close()
    routes.close()
    this.#exchange.wake()
  }

  #stop(code: string | null): void {
    const read = this.#state === 'passing' ? this.#facts.plainRead : null
    this.#facts.plainRead = null
    this.#state = 'closed'
    this.#waits.isCancelled = true
    this.#waits.abort()
    this.#login?.reject(cancelledError())
    read?.recordLate()
    this.#exchange.runs.handleLost(code)
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  get isPassing(): boolean {
    return this.#state === 'passing'
  }

  /** Whether a request waits at the node, and needs the connection. */
  get #hasRequest(): boolean {
    return this.#state !== 'idle' && this.#state !== 'paused' && this.#state !== 'closed'
  }

  /** A pinned session goes on during a pause, or it could never give up its connection. */
  get #mayPause(): boolean {
    const { translator, backend } = this.#exchange
    return translator.isIdle && !backend.isPinned && this.#login === null
  }

  get #isInOpenBlock(): boolean {
    const { translator, delivery } = this.#exchange
    return translator.isInTransaction ? !translator.isFailed : delivery.isBlockMoving
  }

  get missingBytes(): number {
    return this.#exchange.translator.missingBytes
  }

  get application(): string {
    return this.#exchange.translator.reportedSettings.application
  }

  get route(): RouteReport | null {
    return this.#exchange.routes.report
  }

  get isShortage(): boolean {
    return this.#exchange.routes.isShortage
  }

  get server(): string | undefined {
    return this.route?.executedBy.name
  }

  get activity(): Activity {
    const { translator, backend } = this.#exchange
    const { link, isPinned, wait } = backend
    if (this.#state === 'paused') return { state: 'paused', sinceMs: this.#pausedMs }
    if (wait !== null) return wait
    const isActive = !translator.isQuiet || this.#hasRequest
    if (!isActive && !translator.isInTransaction) return { state: 'idle', isPinned }
    const state = isActive ? 'active' : 'idle in transaction'
    if (link === null) return { state, isPinned }
    const { processId, isShared } = link.state
    return { state, isPinned, processId: isShared || processId === 0 ? null : processId }
  }

  get stayReason(): StayReason | null {
    const { backend, translator, routes, runs, current } = this.#exchange
    const { unsplitReason } = routes
    if (unsplitReason !== null) return unsplitReason
    if (!backend.isOnReplica && (backend.isPinned || translator.channels.length > 0))
      return 'pinned'
    if (!backend.isOnReplica && runs.hasWritten) return 'after-write'
    return backend.need === 'read' ? routes.stayReason : current.transaction.reason
  }
}
