/**
 * A session on a database of PostgreSQL servers: relays messages to the server that fits. The
 * client keeps its session when the server behind it changes.
 */
import {
  IN_HOT_STANDBY,
  type LinkLoss,
  type LinkReceiver,
} from '../../../engines/postgres/links/server-link.ts'
import type { StatementKind } from '../../../engines/postgres/statements/statement-kinds.ts'
import { FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { writeForbidden } from '../../../query-protocol/core/client-rights.ts'
import type { RouteHints } from '../../../sql/hints.ts'
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import type { ClientSession, SessionDeps } from '../session.ts'
import { background, guarded, reportUnexpected } from '../../../base/background.ts'
import { cancelledError } from '../../../engines/engine-errors.ts'
import { guardedReceiver, UNEXPECTED } from '../unexpected.ts'
import { Listening } from './listening/listening.ts'
import { sharedListenerOf } from './listening/shared-listener.ts'
import { greet } from './greetings.ts'
import type { LinkSource } from './link-source.ts'
import type { LostBatches } from './batches.ts'
import { cancelledBatch, isCancellable, QUERY_CANCELLED } from './failures/cancelled-batch.ts'
import {
  BEGUN_ON_WORKER,
  FAILED_ON_PURPOSE,
  MovableBlock,
  type ReopenedBlock,
  REPLICA_BEHIND,
  SNAPSHOT_ON_REPLICA,
} from './failures/client-block.ts'
import { DeliveryMachine } from './failures/delivery-machine.ts'
import { endOfSession, isInBlockAfter, lostWith } from './failures/lost-work.ts'
import { type Need, SessionAccess } from './session-access.ts'
import { isIgnored, Refusals } from './failures/refusals.ts'
import { ReadOnlyGuard } from './read-only-guard.ts'
import { RelayMachine } from './relay-machine.ts'
import { SessionLink } from './session-link.ts'
import type { Kinds } from './statement-access.ts'
import { CONFLICT_CODES, isReplicaRefusal, ReplicaAnswer } from './failures/replica-answer.ts'
import { asFatal, isFatal, reportOf, ServerRefusal } from './failures/report.ts'
import {
  deferredFrom,
  endsBatch,
  firstBatch,
  lastTypeIn,
  type MessageTexts,
  opensPortal,
  textsIn,
  typesIn,
} from './client-batches.ts'
import { SentMessages } from './failures/sent-messages.ts'
import { startSettingsOf } from './state/start-settings.ts'
import { type StatementObserver, StatementRuns } from './statement-runs.ts'

/** Beyond this size, a batch is placed before its end has arrived. */
const DEFERRED_BYTES_MAX = 256 << 10
/** A read-only block waits this long for its replica before it moves to the primary. */
const MOVE_BLOCK_AFTER_MS = 1_000
const NO_BYTES = Buffer.alloc(0)
/** The classes of SQLSTATEs for a wrong value, a missing right or a missing object. */
const WRONG_SETTING = /^(?:22|42)/

type Hints = Partial<RouteHints> | null

export class RelaySession implements ClientSession, LinkReceiver {
  readonly #deps: SessionDeps
  readonly #source: LinkSource
  readonly #runs: StatementRuns
  readonly #machine: RelayMachine
  readonly #access: SessionAccess
  /** Null if the user may write. */
  readonly #guard: ReadOnlyGuard | null
  readonly #sent = new SentMessages()
  readonly #delivery = new DeliveryMachine()
  readonly #refusals = new Refusals()
  readonly #replicaAnswer = new ReplicaAnswer()
  readonly #replicaBlock = new MovableBlock()
  readonly #fail = (): void => this.#end(UNEXPECTED)
  readonly #listening: Listening
  readonly #link: SessionLink
  #isClosed = false
  /** The start of a batch. It waits for the rest, which may need another server. */
  #deferred: Buffer = NO_BYTES
  /** Messages that cannot be sent yet. */
  readonly #waiting: Array<{ readonly messages: Buffer; readonly hints: Hints }> = []
  /** The hints that came with the messages of the current transaction. */
  hints: Hints = null
  /** True while the link is being prepared for messages, so it must not be parked. */
  #isPumping = false
  /** Settles once the work that a lost server left unfinished is dealt with. */
  #judging: Promise<void> | null = null
  /** Called when the link is ready for the client's messages, or lost. */
  #wake: (() => void) | null = null
  #whenIdle: (() => void) | null = null
  #isClientPaused = false
  #hasBegun = false
  #losses = 0

  /** `observer` receives the client's statements when they end. */
  constructor(deps: SessionDeps, source: LinkSource, observer: StatementObserver | null = null) {
    this.#deps = deps
    this.#source = source
    this.#access = new SessionAccess({
      source,
      rights: deps.rights,
      textsOf: (messages) => this.#textsOf(messages),
    })
    const { clock } = deps.inspection
    this.#runs = new StatementRuns(observer === null ? null : { clock, observer })
    const settings = startSettingsOf(deps.login.settings)
    this.#access.handleSettings(settings)
    const textOf = (name: string): string | undefined => this.#machine.textOf(name)
    const { statements } = source
    this.#guard =
      deps.rights?.writes === false ? new ReadOnlyGuard({ statements, textOf, settings }) : null
    this.#listening = new Listening({
      shared: sharedListenerOf(source.statements),
      channels: () => this.#machine.channels,
      clock,
      write: (messages) => this.#isClosed || deps.output.write(messages),
      resume: guarded(() => {
        if (this.#listening.isMoving) this.#settleIfQuiet()
      }, this.#fail),
      takeLink: (receiver) => this.#link.handOver(receiver),
      fail: () => this.#end(lostWith('LISTEN')),
    })
    this.#machine = new RelayMachine(this.#guard?.settings ?? settings, this.#runs, {
      code: source.statements.code,
      mayPin: () => this.#link.isPinned || this.#link.current?.mayPin() !== false,
      onSettings: (settings) => {
        this.#access.handleSettings(settings)
        source.handleSettings?.(settings)
      },
      processId: deps.processId,
      pin: () => this.#link.pinIfAllowed(),
      listening: this.#listening,
    })
    this.#link = new SessionLink({
      inspection: deps.inspection,
      login: deps.login,
      source,
      machine: this.#machine,
      listening: this.#listening,
      receiver: guardedReceiver(this, this.#fail),
    })
    if (deps.rights?.writes === false)
      this.#machine.errors.forbidden = reportOf(writeForbidden(deps.rights, 'write'))
  }

  /** The client's `application_name`. */
  get application(): string {
    return this.#machine.reportedSettings.application
  }

  async begin(): Promise<Readonly<Record<string, string>>> {
    this.#isPumping = true
    const reported = await greet(this.#deps, this.#source.statements, {
      reportedSettings: this.#machine.reportedSettings,
      connect: async () => this.#connect(await this.#access.find(Buffer.alloc(0), true)),
      giveUp: () => this.#link.cancelWaits(),
    })
    this.#hasBegun = true
    this.#isPumping = false
    this.#settleIfQuiet()
    return reported
  }

  /** `hints` are those in the comments of these messages. */
  receive(received: Buffer, hints: Hints = null): void {
    const messages = this.#takeDue(received)
    if (messages.length === 0) return
    const link = this.#link
    if (!this.#isPumping) this.#useHints(hints)
    const fits = link.unpark(this.#machine.isIdle)
    const isReady = fits && !this.#isPumping && this.#delivery.block === null && !this.#isBusy()
    const isWhole = !link.isOnReplica || firstBatch(messages).length === messages.length
    if (isReady && isWhole && this.#access.fits(messages, this.#machine.isIdle))
      this.#forward(messages)
    else {
      this.#waiting.push({ messages, hints })
      if (!this.#isPumping) background(this.#pump(), this.#fail)
    }
  }

  #useHints(hints: Hints): void {
    if (this.#machine.isIdle && this.#delivery.block === null) this.hints = hints
  }

  /** Returns the messages to send now. */
  #takeDue(received: Buffer): Buffer {
    const deferred = this.#deferred
    const all = deferred.length === 0 ? received : Buffer.concat([deferred, received])
    const end = deferredFrom(all)
    const isDue = end === all.length || all.length > DEFERRED_BYTES_MAX || !this.#source.isSplit()
    this.#deferred = isDue ? NO_BYTES : all.subarray(end)
    return isDue ? all : all.subarray(0, end)
  }

  /** Whether the client's messages have to wait for the server's answer, or for its end. */
  #isBusy(): boolean {
    const machine = this.#machine
    const { isOnReplica } = this.#link
    if (!machine.isReady || machine.isHolding || machine.errors.fatal !== null) return true
    if (machine.isBatchOpen)
      return isOnReplica && !this.#sent.isAnswered && this.#sent.isPreparation
    return (
      (isOnReplica || this.#delivery.block !== null || this.#guard !== null) && !machine.isQuiet
    )
  }

  letGo(): boolean {
    return this.#link.letGo()
  }

  #forward(messages: Buffer): void {
    this.#sent.add(messages, this.#machine.isInTransaction)
    this.#write(this.#machine.toServer(messages))
    this.#settleIfQuiet()
  }

  #write(messages: Buffer): void {
    if (this.#link.current?.write(messages) !== false) return
    this.#isClientPaused = true
    this.#deps.output.setReading(false)
  }

  handleData(chunk: Buffer): void {
    const sent = this.#sent
    if (!this.#link.isOnReplica || sent.isEmpty || sent.isAnswered) {
      this.#pass(chunk)
      return
    }
    const { isBatchOpen, isHolding } = this.#machine
    const answer = this.#replicaAnswer.push(chunk, isBatchOpen || isHolding)
    if (!Buffer.isBuffer(answer)) this.#handleRefusal(answer)
    else if (sent.isPreparation) this.#passDescription(answer)
    else this.#pass(answer)
  }

  #pass(chunk: Buffer): void {
    if (chunk.length === 0) return
    const messages = this.#machine.toClient(chunk)
    if (messages.length > 0) {
      this.#sent.isAnswered = true
      if (!this.#deps.output.write(messages)) this.#link.current?.pause()
    }
    const due = this.#machine.takeDue()
    if (due !== null) {
      this.#write(due)
      this.#wake?.()
    }
    this.#settleIfQuiet()
  }

  /** A prepared statement follows the session, so the rest of its batch can run elsewhere. */
  #passDescription(chunk: Buffer): void {
    this.#pass(chunk)
    if (chunk.length > 0 && this.#replicaAnswer.isDescription)
      this.#link.current?.write(this.#machine.endPreparation())
    this.#wake?.()
  }

  /** Sends messages that a replica has refused to the primary, or fails them where they are. */
  #handleRefusal(report: ReportFields): void {
    const { messages, wasInBlock } = this.#sent
    const { statements } = this.#source
    if (this.#link.isOnWorker) return this.#passRefusal()
    // The session's default isolation level is no property of its statements.
    if (report['R'] === 'GetSerializableTransactionSnapshot') this.#access.staysAtPrimary = true
    else if (messages !== null && !wasInBlock && !CONFLICT_CODES.has(report['C']))
      for (const sql of this.#textsOf(messages).named ?? []) statements.handleRefused(sql)
    const texts = this.#sentTexts()
    const kinds = statements.known(texts)
    const canMove = wasInBlock
      ? texts !== null && this.#mayMoveBlock(kinds)
      : this.#mayLeaveReplica()
    if (!canMove || messages === null) return this.#passRefusal()
    const block = wasInBlock ? this.#replicaBlock.reopen(report, kinds) : null
    this.#delivery.handleRefused(report, messages, block)
    this.#abandon()
    this.#runs.handleLost(undefined)
    this.#resume()
  }

  #passRefusal(): void {
    this.#sent.isAnswered = true
    this.#pass(this.#replicaAnswer.take())
  }

  #mayLeaveReplica(): boolean {
    return this.#link.isOnReplica && !this.#link.isPinned && this.#delivery.block === null
  }

  #mayMoveBlock(next: Kinds): boolean {
    return this.#mayLeaveReplica() && this.#replicaBlock.canMove(next)
  }

  /** Records that the server has answered the client's messages. */
  #handleAnswered(): void {
    const { isFailed, isInTransaction, completed } = this.#machine
    this.#delivery.handleAnswered(isFailed)
    if (this.#link.isOnReplica && isInTransaction)
      this.#replicaBlock.add({
        texts: this.#sentTexts(),
        kindsOf: (sql) => this.#source.statements.known([sql]),
        completed,
        opensPortal: opensPortal(this.#sent.messages ?? NO_BYTES),
        isFailed,
      })
    else if (this.#link.isOnReplica) this.#replicaBlock.clear()
    this.#sent.clear()
  }

  /** Decides what comes next if the server has answered everything. */
  #settleIfQuiet(): void {
    const machine = this.#machine
    const link = this.#link
    if (link.current === null || !machine.isQuiet) return
    if (!this.#sent.isEmpty) this.#handleAnswered()
    if (machine.isTerminated) this.#deps.output.end()
    if (machine.isTerminated) return
    const next = machine.next()
    if (next !== null) link.current.write(next)
    if (!machine.isReady) return
    this.#wake?.()
    if (!machine.isIdle) return
    this.#whenIdle?.()
    // The caller that waits comes before the client's next messages.
    if (!this.#isPumping || link.isWanted) link.park()
    if (this.#isPumping) link.unpark(false)
  }

  /** Sends the queued messages one chunk at a time, and pauses the client meanwhile. */
  async #pump(): Promise<void> {
    const { output } = this.#deps
    this.#isPumping = true
    output.setReading(false)
    while (this.#waiting.length > 0 || this.#delivery.state !== 'sending') {
      await this.#untilReady()
      await this.#judging
      const again = this.#delivery.takeResend()
      const next = again === null ? this.#waiting.shift() : { messages: again, hints: this.hints }
      if (next === undefined || this.#isClosed) break
      const { answer, rest } = this.#refusals.skip(next.messages)
      if (answer.length > 0) output.write(answer)
      this.#useHints(next.hints)
      const unsent = rest.length > 0 ? await this.#send(rest) : NO_BYTES
      if (unsent.length > 0) this.#waiting.unshift({ messages: unsent, hints: next.hints })
    }
    this.#isPumping = false
    this.#link.isCancelled = false
    output.setReading(!this.#isClientPaused)
    this.#settleIfQuiet()
  }

  /** Sends or answers the messages, or their first batch. Returns the rest. */
  async #send(received: Buffer): Promise<Buffer> {
    const hasLink = this.#link.current !== null
    if (!hasLink && received[0] === FrontendMessage.terminate) this.#end(null)
    if (!hasLink && typesIn(received).every(isIgnored)) return NO_BYTES
    const losses = this.#delivery.losses
    const isIdle = this.#machine.isIdle && this.#delivery.block === null
    const reported = this.#link.current?.state.reported
    const messages = (await this.#guard?.screen(received, isIdle, reported)) ?? received
    let done = firstBatch(messages)
    if (!this.#delivery.isBlockLost || !(await this.#answersLostBlock(done))) {
      const failure = await this.#prepare(messages).then(() => null, reportOf)
      if (this.#isClosed) return NO_BYTES
      // A loss may have ended the batch or the block that these messages belong to.
      if (this.#delivery.losses > losses) done = NO_BYTES
      else if (failure !== null && isFatal(failure)) this.#end(failure)
      else if (this.#link.isCancelled && isCancellable(done)) await this.#failAsCancelled(done)
      else if (failure !== null) {
        // Without a primary, the replica's own error says more.
        await this.#refuse(done, this.#delivery.refusal ?? failure)
      } else {
        if (!this.#link.isOnReplica && this.#delivery.block === null && this.#guard === null)
          done = messages
        this.#delivery.handleSent()
        this.#forward(done)
      }
    }
    if (done.length > 0) this.#link.isCancelled = false
    return messages.subarray(done.length)
  }

  /** Within a transaction the server fails the batch, so that savepoints and cursors remain. */
  async #failAsCancelled(batch: Buffer): Promise<void> {
    await this.#untilReady()
    if (this.#machine.isIdle) return await this.#refuse(batch, QUERY_CANCELLED)
    this.#delivery.handleSent()
    this.#forward(cancelledBatch(batch))
  }

  /** Gets a connection that fits the messages, with the client's block open. @throws MeshError */
  async #prepare(messages: Buffer): Promise<void> {
    const machine = this.#machine
    const isIdle = machine.isIdle && (this.#delivery.block === null || this.#delivery.isBlockLost)
    if (this.#link.isOnReplica && (!isIdle || this.#link.isPinned)) await this.#catchUp(messages)
    const need = await this.#access.find(messages, isIdle, this.#delivery.refusal !== null)
    // The loss of earlier messages is dealt with first.
    if (this.#delivery.state !== 'sending') return
    if (need === 'write' && this.#link.isOnReplica && machine.isInTransaction && machine.isQuiet) {
      const kinds = this.#source.statements.known(this.#textsOf(firstBatch(messages)).run)
      const { isOnWorker } = this.#link
      const refusal = isOnWorker ? BEGUN_ON_WORKER : SNAPSHOT_ON_REPLICA
      // A failed block refuses a single statement, but runs what follows a ROLLBACK.
      const mustNotRun = machine.isFailed
        ? isOnWorker && (kinds?.length ?? 0) > 1
        : isOnWorker || kinds?.some(needsPrimary) === true
      if (this.#mayMoveBlock(kinds)) this.#moveBlock(refusal, kinds)
      else if (mustNotRun) {
        this.#access.staysAtPrimary = true
        throw new ServerRefusal(refusal)
      }
    }
    await this.#connect(need)
    if (this.#delivery.block !== null && machine.isIdle) await this.#reopen(this.#delivery.block)
  }

  #moveBlock(refusal: ReportFields, next: Kinds, cause: ReportFields | null = null): void {
    this.#delivery.handleMoved(this.#replicaBlock.reopen(refusal, next), cause)
    this.#abandon()
  }

  /** Opens the client's block on the new connection. @throws MeshError if it cannot continue */
  async #reopen({ sql, refusal }: ReopenedBlock): Promise<void> {
    const outcome = { isRefused: false }
    const query = this.#machine.reopenBlock(sql, (error) => {
      outcome.isRefused = error !== null && error['C'] !== FAILED_ON_PURPOSE
    })
    this.#link.current?.write(query)
    await this.#untilReady()
    if (refusal === null || !outcome.isRefused) return
    this.#access.staysAtPrimary = true
    throw new ServerRefusal(refusal)
  }

  /**
   * Waits until the replica that holds the session has what the messages must see. If that takes
   * long, the session's block continues at the primary where it can. @throws MeshError
   */
  async #catchUp(messages: Buffer): Promise<void> {
    const { consistency, statements } = this.#source
    const { current: link, signal } = this.#link
    if (link === null || consistency?.isConfirmed() !== false) return
    const kinds = await statements.find(this.#textsOf(firstBatch(messages)).run)
    if (!this.#replicaBlock.takesSnapshot(kinds)) return
    const canMove =
      this.#machine.isInTransaction && this.#machine.isQuiet && this.#mayMoveBlock(kinds)
    const limits = canMove ? { signal, withinMs: MOVE_BLOCK_AFTER_MS } : { signal }
    if ((await consistency.catchUp(limits)) || this.#link.current !== link) return
    if (signal.aborted) throw cancelledError()
    if (!canMove) throw new ServerRefusal(REPLICA_BEHIND)
    this.#moveBlock(REPLICA_BEHIND, kinds, REPLICA_BEHIND)
  }

  /** Answers a batch of a lost block that needs no server. Returns false for any other. */
  async #answersLostBlock(batch: Buffer): Promise<boolean> {
    if (this.#machine.isBatchOpen) return false
    // The stand-in is opened anew for each batch, on a server that fits what follows its end.
    if (!this.#machine.isIdle) this.#abandon()
    const { statements } = this.#source
    const { run, named } = this.#textsOf(batch)
    const answer = this.#delivery.handleInLostBlock(
      await statements.find(run),
      await statements.find(named),
      batch[0] === FrontendMessage.query,
    )
    if (answer.kind === 'end') this.#end(answer.report)
    else if (answer.kind === 'refuse') await this.#refuse(batch, answer.report)
    else if (answer.kind === 'roll-back')
      this.#deps.output.write(
        new ServerMessages().commandComplete('ROLLBACK').readyForQuery('I').take(),
      )
    return answer.kind !== 'send'
  }

  /** Fails a batch that no server has got. */
  async #refuse(batch: Buffer, report: ReportFields): Promise<void> {
    const kinds = await this.#source.statements.find(this.#textsOf(batch).run)
    const isOpen = !endsBatch(lastTypeIn(batch))
    const wasInBlock = this.#delivery.block !== null || this.#machine.isInTransaction
    this.#answerWith(report, isOpen, isInBlockAfter(kinds, wasInBlock))
  }

  /** Sends an error of the node. A block that the client has begun fails, too. */
  #answerWith(report: ReportFields, isOpen: boolean, isInBlock: boolean): void {
    if (!this.#machine.isIdle) this.#abandon()
    this.#delivery.handleFailed(isInBlock)
    this.#deps.output.write(this.#refusals.refuse(report, isOpen, isInBlock))
  }

  #textsOf(messages: Buffer): MessageTexts {
    return textsIn(messages, (name) => this.#machine.textOf(name))
  }

  /** The SQL that the server has got since it was last quiet; null if it is not known. */
  #sentTexts(): readonly string[] | null {
    const { messages } = this.#sent
    return messages === null ? null : this.#textsOf(messages).run
  }

  /** Waits until the connection takes messages, or is lost. */
  async #untilReady(): Promise<void> {
    while (this.#link.current !== null && this.#isBusy()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      this.#wake = null
    }
  }

  /** Makes a connection ready for the next messages. @throws MeshError */
  async #connect(asked: Need): Promise<void> {
    const machine = this.#machine
    const link = this.#link
    // Only the primary has notifications. The server may reveal a LISTEN, or a search path, as the
    // session leaves.
    const need = (): Need =>
      machine.channels.length > 0 || this.#access.needsCoordinator ? 'write' : asked
    if (link.current !== null && machine.isIdle && !link.updatePin()) {
      const isUnfit = need() !== this.#access.current || link.current.fits?.() === false
      if (isUnfit || (await this.#source.consistency?.confirm()) === false) await this.#leave()
    }
    // No placement checks a session that stays where it is.
    const isStaying = link.isPinned && machine.isIdle
    const refusal = isStaying ? this.#source.refusalOf?.(asked === 'write' ? asked : 'read') : null
    if (refusal instanceof Error) throw refusal
    while (link.current === null || this.#isBusy()) {
      if (link.current !== null) await this.#untilReady()
      else {
        this.#access.current = need()
        this.#replicaBlock.clear()
        await link.take(this.#access.current)
      }
    }
    const { setUpError } = machine
    if (setUpError !== null) {
      link.release('dirty')
      // Such settings would fail each statement, also the one that resets them.
      if (!link.isOnReplica && WRONG_SETTING.test(setUpError['C'] ?? ''))
        throw new ServerRefusal(asFatal(setUpError))
      if (!link.isOnReplica || !isReplicaRefusal(setUpError)) throw new ServerRefusal(setUpError)
      await this.#connect('write')
    } else if (this.#hasBegun && machine.isIdle) this.#report()
  }

  /** Releases the connection, unless the server shows state there that cannot move. */
  async #leave(): Promise<void> {
    const link = this.#link
    await this.#untilReady()
    if (link.current !== null && link.askBeforeLeaving()) await this.#untilReady()
    if (link.updatePin()) return
    link.release('clean')
    this.#resumeClient()
  }

  /** Reports to the client the settings that differ on its new connection, but not its role. */
  #report(): void {
    const reports = this.#machine.reportedSettings
      .takeReports()
      .filter(([name]) => name !== IN_HOT_STANDBY)
    if (reports.length === 0) return
    const messages = new ServerMessages()
    for (const [name, value] of reports) messages.parameterStatus(name, value)
    this.#deps.output.write(messages.take())
  }

  handleLost(loss: LinkLoss): void {
    if (loss === 'taken') this.#detach()
    else this.#handleFailure(loss)
    if (loss !== 'taken' || this.#isPumping) this.#resume()
  }

  #handleFailure(loss: LinkLoss): void {
    const pin = this.#link.pin ?? (this.#listening.needsLink ? 'LISTEN' : null)
    const { isInTransaction, isStateUnknown, isWithinMessage, errors } = this.#machine
    const { messages, isEmpty, wasInBlock } = this.#sent
    const isAnswered = !isEmpty && this.#sent.isAnswered
    const lostState = isStateUnknown && (isAnswered || isEmpty) ? 'its last settings' : null
    const end = endOfSession(loss, errors.fatal, pin ?? lostState)
    const texts = this.#sentTexts()
    const lost = {
      messages,
      isInTransaction,
      wasInBlock: isEmpty ? isInTransaction : wasInBlock,
      isAnswered,
      isReadOnly:
        (this.#link.isOnReplica && !this.#link.isOnWorker) || this.#deps.rights?.writes === false,
    }
    const next = this.#delivery.handleLost({ ...lost, batches: this.#detach() })
    this.#link.handleFailed(isWithinMessage || end !== null)
    // No error can follow a part of a message.
    if (isWithinMessage) this.#end(null)
    else if (end !== null) this.#end(end)
    else if (next.kind === 'end') this.#end(next.report)
    else if (next.kind === 'judge')
      this.#judging = this.#judge(texts).catch((error: unknown) =>
        reportUnexpected(error, this.#fail),
      )
  }

  /** Forgets the connection. Returns the batches that the client still waits for. */
  #detach(): LostBatches {
    this.#link.forget()
    this.#resumeClient()
    this.#sent.clear()
    this.#replicaAnswer.clear()
    return this.#machine.handleLost()
  }

  #abandon(): void {
    if (this.#listening.needsLink) this.#end(lostWith('LISTEN'))
    this.#link.release('broken')
    this.#detach()
  }

  #resume(): void {
    if (!this.#isPumping) background(this.#pump(), this.#fail)
    this.#wake?.()
  }

  /** Finds out what the lost statements do, and carries out the verdict on them. */
  async #judge(texts: readonly string[] | null): Promise<void> {
    const verdict = this.#delivery.handleKinds(await this.#source.statements.find(texts))
    this.#runs.handleLost(verdict.kind === 'resend' ? undefined : verdict.report['C'])
    if (verdict.kind === 'end') this.#end(verdict.report)
    else if (verdict.kind === 'fail')
      this.#answerWith(verdict.report, verdict.isOpen, verdict.isInBlock)
  }

  /** Closes the client's connection, after the error if there is one. */
  #end(report: ReportFields | null): void {
    this.#isClosed = true
    this.#link.stop()
    this.#runs.handleLost(report?.['C'] ?? null)
    this.#deps.output.end(report === null ? undefined : new ServerMessages().error(report).take())
  }

  isQuiet(): boolean {
    return this.#machine.isQuiet
  }

  handleDrained(): void {
    this.#listening.handleDrained()
    this.#resumeClient()
    this.#link.current?.resume()
  }

  /** Reads the client again, because the connection that was full has room, or is gone. */
  #resumeClient(): void {
    if (this.#isClientPaused && !this.#isPumping) this.#deps.output.setReading(true)
    this.#isClientPaused = false
  }

  cancel(): void {
    const isRunning = !this.#machine.isQuiet && this.#machine.isReady
    this.#link.isCancelled = this.#isPumping && (!isRunning || this.#machine.isBatchOpen)
    this.#link.cancelWaits()
    if (isRunning) this.#link.current?.cancel()
  }

  async drain(signal: AbortSignal): Promise<void> {
    if (this.#machine.isIdle && !this.#isPumping) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#whenIdle = resolve
    signal.addEventListener('abort', () => resolve(), { once: true })
    await promise
  }

  close(): void {
    this.#isClosed = true
    this.#link.stop()
    this.#runs.handleLost(null)
    this.#listening.close()
    const isClean = !this.#link.isPinned && this.#machine.leavesNothing
    this.#link.release(this.#machine.isIdle ? (isClean ? 'clean' : 'dirty') : 'broken')
    this.#wake?.()
  }
}

/** Whether a replica would give a wrong answer, or an error that no application expects. */
function needsPrimary({ isGrantedByReplica, server, effect }: StatementKind): boolean {
  return isGrantedByReplica === true || (server === 'primary' && effect === 'read')
}
