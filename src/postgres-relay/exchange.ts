/**
 * Carries requests to the session's connection and their answers to the client, and records what a
 * setback would need. It decides nothing about the place of a request.
 */
import { guarded } from '../base/background.ts'
import { assert } from '../base/core/assert.ts'
import type { Clock } from '../base/time/clock.ts'
import { isDelegated, type Permit } from '../databases/copies/gate.ts'
import {
  IN_HOT_STANDBY,
  type LinkLoss,
  type LinkReceiver,
} from '../engines/postgres/links/server-link.ts'
import { LONG_READ_BYTES } from '../engines/postgres/shape-records.ts'
import { POSITION_VALUE_QUERY } from '../engines/postgres/server-positions.ts'
import type { ClientOutput } from '../postgres-protocol/session.ts'
import { UNEXPECTED } from '../postgres-protocol/unexpected.ts'
import { endsWithReady } from '../postgres-protocol/wire/message-fields.ts'
import { BackendMessage } from '../postgres-protocol/wire/message-types.ts'
import { ServerMessages, type ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import { Backend } from './backend.ts'
import type { LostBatches } from './translation/batches.ts'
import { endOf } from './blocks/batch-end.ts'
import { BlockTies } from './blocks/block-ties.ts'
import { boundCalls } from './blocks/bound-calls.ts'
import { KeptTime } from './blocks/kept-time.ts'
import { readsNow } from './blocks/movable-block.ts'
import { mayLeaveRows, type PortalRest, unnamedPortalUses } from './blocks/unnamed-portal.ts'
import {
  endsBatchOrCopy,
  firstBatch,
  lastTypeIn,
  opensPortal,
  portalSteps,
  TERMINATE,
} from './client-batches.ts'
import type { Setback } from './core/session.ts'
import type { ReopenedBlock } from './failures/client-block.ts'
import { DeliveryMachine } from './failures/delivery-machine.ts'
import { isInBlockAfter, lostWith } from './failures/lost-work.ts'
import { ReadRescue } from './read-rescue.ts'
import { rescuedSession, type RescueOwner } from './rescued-session.ts'
import { isReplicaRefusal, ReplicaAnswer } from './failures/replica-answer.ts'
import { asFatal } from './failures/report.ts'
import { SentMessages } from './failures/sent-messages.ts'
import { ShapeWatch } from './failures/shape-watch.ts'
import type { RelayDeps } from './inspection.ts'
import { guardedReceiver } from '../engines/postgres/links/guarded-receiver.ts'
import { Listening } from './listening/listening.ts'
import { sharedListenerOf } from './listening/shared-listener.ts'
import { needsReplicaTime } from './need.ts'
import { Translator } from './translation/translator.ts'
import type { Request } from './request.ts'
import type { Routes } from './routing/routes.ts'
import type { SessionTraits } from './session-traits.ts'
import { unreadableState } from './state/question-obstacles.ts'
import type { Question } from './state/session-tracker.ts'
import { lastingIn, stepsToRepeat } from './state/unread-settings.ts'
import type { Kinds } from './statement-access.ts'
import type { StatementRuns } from './statement-runs.ts'
import type { Current } from './transaction.ts'
import { standInsOf } from './translation/stand-ins.ts'

/** So much of a replica's answer is held back if a larger one would not leave the replica. */
const HELD_BYTES_MAX = 64 << 10

/** A setback, with the server's error or the way in which the connection has ended. */
export interface Incident {
  readonly setback: Setback
  readonly report?: ReportFields
  readonly loss?: LinkLoss
  /** The statements that a replica had run before it refused one. */
  readonly completed?: number
}

/** The session, as its exchange sees it. */
export interface ExchangeOwner extends RescueOwner {
  /** Takes the server's bytes during a plain read. Returns false if they are for the translator. */
  handlePlainData(chunk: Buffer): boolean
  /** Returns false if the session goes on waiting for the server's answer. */
  handleSetback(incident: Incident): boolean
  /** The server has answered everything, and no transaction is open. */
  handleIdle(): void
  /** Takes the session's settings, as the server has reported them. */
  handleSettings(settings: ReadonlyMap<string, string>): void
  /** The connection has filled up, or has room again. */
  handleFlow(): void
  end(report: ReportFields | null): void
}

export interface ExchangeDeps {
  readonly client: RelayDeps
  /** The settings of the client's startup packet. */
  readonly settings: ReadonlyMap<string, string>
  readonly current: Current
  readonly routes: Routes
  readonly traits: SessionTraits
  readonly runs: StatementRuns
}

export class Exchange implements LinkReceiver {
  readonly #owner: ExchangeOwner
  readonly #output: ClientOutput
  readonly clock: Clock
  readonly current: Current
  readonly routes: Routes
  readonly traits: SessionTraits
  readonly runs: StatementRuns
  readonly listening: Listening
  readonly translator: Translator
  readonly backend: Backend
  readonly delivery: DeliveryMachine
  readonly sent = new SentMessages()
  readonly #replicaAnswer = new ReplicaAnswer()
  readonly watch: ShapeWatch
  /** Null without a record of reads. */
  readonly rescue: ReadRescue | null
  readonly #ties: BlockTies
  /**
   * The named portal of the replica's batch. While it is `watched`, the batch leaves the replica if
   * rows remain. It is `open` unless the whole answer has shown that none do.
   */
  #portal: 'watched' | 'open' | null = null
  /** The calls of `set_config` in the replica's batch. */
  #calls: ReturnType<typeof boundCalls> | undefined
  /** Called when the server has answered, or is lost. */
  #wake: (() => void) | null = null
  #warning: ReportFields | null = null
  #hasWarnedOfState = false
  /** Whether the connection has asked for a pause. */
  isFull = false
  /** Whether the connection has got the client's Terminate, so that its end is no failure. */
  hasTerminated = false

  constructor(owner: ExchangeOwner, deps: ExchangeDeps) {
    const { client, settings, routes, runs } = deps
    const { inspection, login, output, processId } = client
    const [{ clock }, { statements }] = [inspection, routes]
    const fail = (): void => owner.end(UNEXPECTED)
    this.#owner = owner
    this.#output = output
    this.clock = clock
    this.current = deps.current
    this.delivery = new DeliveryMachine(deps.current)
    this.routes = routes
    this.traits = deps.traits
    this.runs = runs
    this.listening = new Listening({
      shared: sharedListenerOf(statements),
      channels: () => this.translator.channels,
      clock,
      write: (messages) => owner.isClosed || this.tell(messages),
      resume: guarded(() => {
        if (this.listening.isMoving) this.settleIfQuiet()
      }, fail),
      takeLink: (receiver) => this.backend.handOver(receiver),
      fail: () => owner.end(lostWith('LISTEN')),
    })
    this.translator = new Translator(settings, runs, {
      code: statements.code,
      mayPin: () => this.backend.isPinned || this.backend.link?.mayPin() !== false,
      pin: () => this.backend.pinIfAllowed(),
      onSettings: (reported) => owner.handleSettings(reported),
      onStateLost: (state) => owner.end(lostWith(state)),
      resume: guarded(() => this.settleIfQuiet(), fail),
      leavesUnread: (refusal) => this.#leavesUnread(refusal),
      processId,
      listening: this.listening,
    })
    this.backend = new Backend({
      inspection,
      database: login.database,
      routes,
      translator: this.translator,
      listening: this.listening,
      receiver: guardedReceiver(this, fail),
      delivery: this.delivery,
      onSilent: guarded(() => owner.handleSetback({ setback: 'silence' }), fail),
    })
    const onLong = guarded(() => owner.handleSetback({ setback: 'long-read' }), fail)
    this.watch = new ShapeWatch(clock, statements.records, onLong)
    this.#ties = new BlockTies(statements)
    const { rescues = null } = inspection.postgresServers
    const pass = (bytes: Buffer): void => this.#pass(bytes)
    this.rescue = rescues && new ReadRescue(rescues, rescuedSession(this, owner, pass, fail))
  }

  /** Whether the client's messages have to wait for the server's answer, or for its end. */
  isBusy(): boolean {
    const { translator, backend, sent } = this
    if (!translator.isReady || translator.isHolding || translator.errors.fatal !== null) return true
    if (backend.reset?.isSent === true || this.rescue?.held) return true
    if (translator.isQuiet) return false
    if (translator.isBatchOpen) return backend.isOnReplica && !sent.isAnswered && sent.isPreparation
    return this.#takesOneBatch || (backend.isShared && !translator.isCopying)
  }

  /** Each batch for a replica must still be able to go to the primary instead. */
  get #takesOneBatch(): boolean {
    return this.backend.isOnReplica || this.delivery.block !== null || this.traits.isReadOnly
  }

  /** Waits until the connection takes messages, or is lost. */
  async untilReady(): Promise<void> {
    while (this.backend.link !== null && this.isBusy())
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
  }

  /**
   * Waits for the next step of the server, whose client has left. A server that would wait for the
   * rest of a batch or of a COPY gets the Terminate, and so keeps or undoes what it would directly.
   */
  finishLastWork(): Promise<void> {
    const { isBatchOpen, isCopying, isHolding } = this.translator
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve
    })
    if ((isBatchOpen || isCopying) && !isHolding && !this.hasTerminated) {
      this.hasTerminated = true
      this.write(TERMINATE)
    }
    return woken
  }

  wake(): void {
    this.#wake?.()
    this.#wake = null
  }

  /** Waits for the replica to have what a new transaction must see. If not, its route ends. */
  confirm(finish: (permit: Permit | null) => void): void {
    const { routes } = this
    const { link } = this.backend
    routes.consistency.confirm((permit) => {
      if (permit === null && this.backend.link === link) routes.handleBehind()
      finish(permit)
    })
  }

  /** Puts a question of the relay's own to the quiet server, and waits for the answer. */
  async ask({
    sql,
    finish = () => undefined,
  }: Pick<Question, 'sql'> & Partial<Question>): Promise<void> {
    if (this.backend.link !== null) this.backend.write(this.translator.ask({ sql, finish }))
    await this.untilReady()
  }

  /** Waits until the server has answered the batches that it has got. */
  async untilAnswered(): Promise<void> {
    if (this.backend.link === null) return
    this.backend.write(this.translator.askAfterBatch({ sql: '', finish: () => undefined }, true))
    await this.untilReady()
  }

  /** Returns those of the messages that the connection may get before it has answered any. */
  portionOf(messages: Buffer): Buffer {
    if (this.backend.isShared) return firstBatch(messages, endsBatchOrCopy)
    if (this.#takesOneBatch || this.backend.reset !== null) return firstBatch(messages)
    return this.translator.portionOf(messages)
  }

  send(request: Request, permit: Permit | null): void {
    const { translator, backend, sent } = this
    const { consistency } = this.routes
    const { transaction } = this.current
    const { reason, keptTime, movable } = transaction
    const [{ messages, terms }, { isInTransaction }] = [request, translator]
    if (this.delivery.losses === 0) this.#ties.handleSent(request, transaction, isInTransaction)
    if (sent.isEmpty) this.runs.outcome = 'done'
    this.delivery.handleSent()
    assert(!isDelegated(permit), 'only a plain read is sent for the peer to check')
    consistency.admit(request, permit)
    const wantsPosition = consistency.wantsPosition && translator.isQuiet && !backend.isShared
    const end = wantsPosition ? endOf(messages, request.texts.run, isInTransaction) : null
    const kinds = backend.isOnReplica ? request.runKinds : null
    if (backend.isOnReplica) {
      this.watch.handleSentToReplica(this.clock.nowMs())
      if (opensPortal(messages)) this.#portal = movable === null ? 'open' : 'watched'
      this.#calls = kinds?.some(({ setsConfig }) => setsConfig)
        ? boundCalls(messages, (name) => translator.parseOf(name))
        : undefined
    } else if ((reason === 'long-read' || reason === 'fetch-size') && sent.isEmpty)
      this.watch.handleSentToPrimary(request)
    if (sent.isEmpty && this.routes.hasOtherCopies)
      this.rescue?.handleSent(this.clock.nowMs(), request)
    sent.add(request, isInTransaction)
    const standIns = terms.standIns?.length ? standInsOf(terms.standIns, keptTime) : keptTime
    this.write(translator.toServer(messages, standIns))
    if (kinds?.some(readsNow) === true) this.#askTime(kinds)
    const warning = translator.takeWarning()
    if (warning !== null) this.warn(warning)
    if (end === 'in-block') consistency.handleCommit('none')
    else if (end === 'idle' && !translator.isHolding) consistency.handleCommit(this.#askPosition())
    this.settleIfQuiet()
  }

  /** Asks for the block's `now()` in the round trip of its first use, so that it cannot be lost. */
  #askTime(kinds: Kinds): void {
    const { isHolding, isBatchOpen, isInTransaction } = this.translator
    if (isHolding || isBatchOpen || !isInBlockAfter(kinds, isInTransaction)) return
    const question = this.backend.block.timeQuestion(kinds)
    if (question !== null) this.write(this.translator.askAfterBatch(question))
  }

  /** Asks for the position of the batch that was just sent, in the same round trip. */
  #askPosition(): Promise<string | null> {
    return new Promise((finish) => {
      this.write(this.translator.askAfterBatch({ sql: POSITION_VALUE_QUERY, finish }))
    })
  }

  write(messages: Buffer): void {
    if (!this.backend.write(messages)) this.#setFull(true)
  }

  #setFull(isFull: boolean): void {
    this.isFull = isFull
    this.#owner.handleFlow()
  }

  /** Sends the client messages. Returns false when it reads too slowly. */
  tell(messages: Buffer): boolean {
    this.routes.consistency.handleAnswer(this.runs.writeCommits)
    return this.#output.write(messages)
  }

  /** Sends the client a warning, as soon as it has no part of another message. */
  warn(report: ReportFields): void {
    this.#warning = this.translator.isWithinMessage ? report : null
    if (this.#warning === null) this.tell(new ServerMessages().notice(report).take())
  }

  /** Tells the client the settings that differ on its connection, but not the server's role. */
  reportSettings(): void {
    if (this.backend.reset !== null) return
    const reports = this.translator.reportedSettings
      .takeReports()
      .filter(([name]) => name !== IN_HOT_STANDBY)
    if (reports.length === 0) return
    const messages = new ServerMessages()
    for (const [name, value] of reports) messages.parameterStatus(name, value)
    this.tell(messages.take())
  }

  handleData(received: Buffer, serverMs?: number): void {
    const { backend, sent } = this
    this.runs.serverMs = serverMs
    const chunk = backend.reset?.isSent === true ? this.#afterReset(received) : received
    if (chunk === null || this.#owner.handlePlainData(chunk)) return
    const isFirst = !sent.isEmpty && !sent.isAnswered
    if (isFirst && backend.isOnReplica) this.#holdBack(chunk)
    else if (!isFirst || !this.routes.hasOtherCopies || this.rescue?.holds(chunk) !== true) {
      this.watch.bytes += chunk.length
      this.#pass(chunk)
    }
    backend.handleHeard()
  }

  /** Takes the answer to the connection's reset. Returns the bytes after a success, or null. */
  #afterReset(chunk: Buffer): Buffer | null {
    const { reset } = this.backend
    const outcome = reset?.push(chunk) ?? null
    if (reset === null || outcome === null) return null
    this.translator.handleReset(Buffer.isBuffer(outcome))
    if (!Buffer.isBuffer(outcome)) {
      this.#owner.handleSetback({ setback: 'failed-reset', report: outcome })
      return null
    }
    this.backend.reset = null
    for (const messages of reset.held) this.write(messages)
    this.wake()
    return outcome
  }

  /** Keeps the start of a replica's answer from the client, so that another server can answer. */
  #holdBack(chunk: Buffer): void {
    const { translator, backend, sent } = this
    const held = this.#replicaAnswer
    const isAwaited = translator.isBatchOpen || translator.isHolding
    let answer = held.push(chunk, isAwaited ? 0 : translator.unanswered)
    if (!Buffer.isBuffer(answer)) {
      backend.handleHeard()
      const { completed } = held
      const hasLeft = isReplicaRefusal(answer)
        ? this.#owner.handleSetback({ setback: 'refusal', report: answer, completed })
        : this.rescue?.handleFault(answer)
      if (hasLeft === true) return
      sent.isAnswered = true
      return this.#pass(held.take())
    }
    if (this.#portal === 'watched' && answer.length > 0 && !isAwaited) {
      if (!held.wasSuspended) this.#portal = null
      else if (this.#owner.handleSetback({ setback: 'long-read' })) return
    }
    if (held.heldBytes > HELD_BYTES_MAX) {
      const isLong = held.heldBytes > LONG_READ_BYTES
      if (isLong ? this.#owner.handleSetback({ setback: 'long-read' }) : this.limitsRead) return
      answer = held.take()
    }
    const isPreparation = translator.isBatchOpen && sent.isPreparation
    this.#pass(answer)
    if (!isPreparation) return
    // A prepared statement follows the session, so the rest of its batch can run elsewhere.
    if (answer.length > 0 && held.isDescription) backend.write(translator.endPreparation())
    this.wake()
  }

  /** Whether a replica that may cancel it runs a batch, of which the client has seen nothing. */
  get limitsRead(): boolean {
    const { backend, sent } = this
    const isLimited = backend.link?.state.allowsLongReads === false || this.#portal === 'watched'
    if (!backend.isOnReplica || !isLimited) return false
    if (this.translator.mayHaveCodeState || needsReplicaTime(this)) return false
    const isMovable = !sent.wasInBlock || this.current.transaction.movable !== null
    return !sent.isEmpty && !sent.isAnswered && isMovable && this.routes.standsForPrimary()
  }

  #pass(chunk: Buffer): void {
    if (chunk.length === 0) return
    const { translator } = this
    const { isWithinMessage } = translator
    const messages = translator.toClient(chunk)
    if (messages.length > 0) {
      this.sent.isAnswered = true
      const mayGoOn = this.runs.unanswered > 0 && !isWithinMessage && this.routes.hasOtherCopies
      const isBetweenBatches =
        mayGoOn && endsWithReady(messages) && lastTypeIn(messages) === BackendMessage.ready
      this.rescue?.handlePassed(isBetweenBatches ? this.clock.nowMs() : null)
      if (!this.tell(messages)) this.backend.link?.pause()
    }
    if (this.#warning !== null) this.warn(this.#warning)
    const due = translator.takeDue()
    if (due !== null) this.write(due)
    if (this.#wake !== null) this.wake()
    this.settleIfQuiet()
  }

  /** Asks the translator's next question, if the server has answered everything. */
  settleIfQuiet(): void {
    const { translator, backend } = this
    const { link } = backend
    if (link === null || !translator.isQuiet) return
    if (!this.sent.isEmpty) this.#handleAnswered()
    const next = translator.next()
    if (backend.link !== link || (backend.isShared && this.#owner.isClosed)) return
    if (next !== null) backend.write(next)
    if (!translator.isReady) return
    this.wake()
    if (translator.isIdle) this.#owner.handleIdle()
  }

  /**
   * A session that is pinned at a replica could not write any more. So one whose state cannot be
   * read there goes on as after the loss of that replica: the primary repeats its last settings.
   */
  #leavesUnread(refusal: ReportFields): boolean {
    const { backend, traits, translator } = this
    const warning = unreadableState(refusal)
    if (!this.#hasWarnedOfState) this.warn(warning)
    this.#hasWarnedOfState = true
    if (!backend.isOnStandby || !backend.mayLeaveReplica) return false
    if (traits.isReadOnly || this.routes.blockObstacle() !== null) return false
    traits.staysAtPrimary = true
    backend.link?.release('broken')
    if (!translator.isStateUnknown) this.#owner.handleSetback({ setback: 'loss', loss: 'failed' })
    else {
      this.#owner.end(asFatal({ ...warning, C: refusal['C'] }))
      this.detach()
    }
    return true
  }

  #handleAnswered(): void {
    const { translator, backend, current } = this
    const [{ transaction }, { isFailed }] = [current, translator]
    this.delivery.handleAnswered(isFailed)
    // The error may have come before the end of the block, or in the next block.
    if (transaction.keptTime?.isOver === true && isFailed)
      current.change({ keptTime: new KeptTime(null) })
    this.watch.handleAnswered(this.runs.outcome)
    this.rescue?.handleAnswered(this.clock, this.runs.outcome === 'failed' ? this.runs.code : null)
    if (backend.isOnReplica && translator.isInTransaction) this.#recordBatch(translator.completed)
    else if (backend.isOnReplica) {
      if (transaction.movable === 'may-write' && backend.block.reads > 0)
        this.traits.habit.handleEndedAtReplica()
      if (translator.isStateUnknown && !backend.isShared && !this.routes.isAtWorker)
        this.#recordSettings()
      backend.block.clear()
    }
    this.#portal = null
    this.sent.clear()
  }

  #recordSettings(): void {
    const { translator } = this
    const { request } = this.sent
    const texts = request?.texts.run ?? []
    const lasting = lastingIn(texts, request?.runKinds ?? null, translator.completed)
    if (lasting !== null) this.#recordBatch(lasting)
    translator.unreadSettings = lasting === null ? null : stepsToRepeat(this.backend.block)
  }

  #recordBatch(completed: number): void {
    const { translator, backend } = this
    const { request, wasInBlock } = this.sent
    const { movable } = this.current.transaction
    const fetchesMore = movable !== null && request?.texts.named?.length === 0
    // A server that was promoted before the BEGIN lets a function write, which a move would undo.
    const mayHaveWritten =
      movable === 'may-write' && !wasInBlock && translator.completed > 1 && !backend.isOnStandby
    backend.block.add({
      texts: mayHaveWritten ? null : fetchesMore ? [] : (request?.texts.run ?? null),
      kindsOf: (sql) => request?.kindsOf([sql]) ?? null,
      calls: this.#calls,
      durationMs: this.watch.elapsedMs,
      completed,
      opensPortal: this.#portal !== null,
      isFailed: translator.isFailed,
    })
    if (!translator.isInTransaction) return
    const use = request === null ? undefined : unnamedPortalUses(request.messages).at(-1)
    if (use !== undefined) backend.block.hasPortalRows = mayLeaveRows(use) && !translator.isFailed
    for (const [name, isBound] of request === null ? [] : portalSteps(request.messages))
      backend.block.handlePortal(name, isBound && this.#portal === null && !translator.isFailed)
    for (const question of [backend.block.question(), backend.block.timeQuestion()])
      if (question !== null) backend.write(translator.askAfterBatch(question, true))
  }

  /** Returns the steps that open the replica's block elsewhere, and keeps its time for that. */
  takeBlock(refusal: ReportFields, next: Kinds, rest?: PortalRest): ReopenedBlock {
    const [{ block }, { current }] = [this.backend, this]
    const keptTime = block.hasReadNow ? new KeptTime(block.time) : null
    current.change({ keptTime })
    return block.reopen(refusal, next, rest)
  }

  /** Sets the connection aside, unless the server shows state there that cannot move. */
  async leave(): Promise<void> {
    const { backend } = this
    await this.untilReady()
    if (backend.link !== null && backend.askBeforeLeaving()) await this.untilReady()
    if (backend.updatePin()) return
    backend.setAside()
    if (this.isFull) this.#setFull(false)
  }

  /** Gives the connection up in the middle of its work, which the server rolls back. */
  abandon(): void {
    if (this.listening.needsLink) this.#owner.end(lostWith('LISTEN'))
    this.backend.release('broken')
    this.detach()
  }

  /** Forgets the connection. Returns the batches that the client still waits for. */
  detach(): LostBatches {
    this.backend.forget()
    this.hasTerminated = false
    if (this.isFull) this.#setFull(false)
    this.sent.clear()
    this.#replicaAnswer.clear()
    this.rescue?.handleDetached()
    this.runs.handleDetached()
    this.#portal = null
    this.wake()
    return this.translator.handleLost()
  }

  handleNotLevel(): void {
    this.routes.consistency.handleNotLevel()
    this.#owner.handleSetback({ setback: 'not-level' })
  }

  /** Forgets the batch that was sent, because it has never reached the server. */
  unsend(): void {
    this.translator.handleSkipped()
    this.sent.clear()
    this.rescue?.handleDetached()
    this.backend.handleHeard()
    this.wake()
  }

  handleLost(loss: LinkLoss): void {
    if (loss === 'taken') this.detach()
    else this.#owner.handleSetback({ setback: 'loss', loss })
  }

  /** The client or the server takes data again. */
  handleDrained(): void {
    this.listening.handleDrained()
    if (this.isFull) this.#setFull(false)
    this.backend.link?.resume()
  }

  letGo(): boolean {
    return this.backend.letGo()
  }

  isQuiet(): boolean {
    return !this.#owner.isPassing && this.translator.isQuiet
  }
}
