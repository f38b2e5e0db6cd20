/**
 * A session on a database of PostgreSQL servers: relays messages to the server that fits. The
 * client keeps its session when the server behind it changes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  IN_HOT_STANDBY,
  type LinkLoss,
  type LinkReceiver,
  ReplaceableReceiver,
  type ServerLink,
} from '../../../engines/postgres/links/server-link.ts'
import { FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { writeForbidden } from '../../../query-protocol/core/client-rights.ts'
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import type { ClientSession, SessionDeps } from '../session.ts'
import { background, guarded, reportUnexpected } from '../../../base/background.ts'
import { cancelledError } from '../../../engines/engine-errors.ts'
import { guardedReceiver, UNEXPECTED } from '../unexpected.ts'
import { Listening } from './listening.ts'
import { sharedListenerOf } from './shared-listener.ts'
import { greet } from './greetings.ts'
import type { LinkRequest, LinkSource } from './link-source.ts'
import type { LostBatches } from './batches.ts'
import {
  BLOCK_FAILED,
  FAILED_BLOCK,
  MovableBlock,
  type ReopenedBlock,
  SNAPSHOT_ON_REPLICA,
} from './client-block.ts'
import { FATE_REPORTS, fateOf, isInBlockAfter, type LostWork } from './lost-work.ts'
import { type Need, SessionAccess } from './session-access.ts'
import { isIgnored, Refusals } from './refusals.ts'
import { RelayMachine } from './relay-machine.ts'
import { TOO_MANY_PINS } from './server-errors.ts'
import { storedCodeOf } from './stored-code.ts'
import { CONFLICT_CODES, isReplicaRefusal, ReplicaAnswer } from './replica-answer.ts'
import { fatal, isFatal, reportOf, ServerRefusal, SHUTDOWN_CODES } from './report.ts'
import {
  endsBatch,
  firstBatch,
  type MessageTexts,
  opensPortal,
  SentMessages,
  textsIn,
  typesIn,
} from './sent-messages.ts'
import { startSettingsOf } from './start-settings.ts'
import { type StatementObserver, StatementRuns } from './statement-runs.ts'

/** After a server has failed, a session waits this long for another one. */
const RECOVERY_MS = 10_000
const RETRY_MS = 100
/** Connections that may be lost for one request of the client. */
const LOSSES_MAX = 3
/** Makes the server refuse hidden writes, such as a view that calls a writing function. */
const READ_ONLY = ['default_transaction_read_only', 'on'] as const
const NO_BYTES = Buffer.alloc(0)
const FATAL = { S: 'FATAL', V: 'FATAL' } as const
const ADMIN_SHUTDOWN = '57P01'
const CANCELLED = '57014'

interface LostMessages extends Omit<LostWork, 'kinds' | 'isPipeline'> {
  readonly messages: Buffer | null
  readonly texts: readonly string[] | null
}
/** A read-only block waits this long for its replica before it moves to the primary. */
const MOVE_BLOCK_AFTER_MS = 1_000
const REPLICA_BEHIND: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '40001',
  M: 'the replica of this transaction does not have the commits that the statement must see',
  H: "Run the transaction again, or accept older data: SET reedbase.consistency = 'eventual'.",
}

export class RelaySession implements ClientSession, LinkReceiver {
  readonly #deps: SessionDeps
  readonly #source: LinkSource
  readonly #runs: StatementRuns
  readonly #machine: RelayMachine
  readonly #access: SessionAccess
  readonly #closed = new AbortController()
  readonly #sent = new SentMessages()
  readonly #refusals = new Refusals()
  readonly #replicaAnswer = new ReplicaAnswer()
  readonly #replicaBlock = new MovableBlock()
  readonly #fail = (): void => this.#end(UNEXPECTED)
  readonly #guarded = guardedReceiver(this, this.#fail)
  #receiver = new ReplaceableReceiver(this.#guarded)
  readonly #listening: Listening
  #link: ServerLink | null = null
  /** A replica gets one batch at a time, so that each can still go to the primary instead. */
  #isOnReplica = false
  #isParked = false
  #isPinned = false
  /** Another caller waits for the connection while the server is asked for the session's state. */
  #isLettingGo = false
  /** Messages that cannot be sent yet. */
  readonly #waiting: Buffer[] = []
  /** Messages that a server has lost or refused, and that are sent again before all others. */
  #rerun: Buffer | null = null
  /** True while the link is being prepared for messages, so it must not be parked. */
  #isPumping = false
  /** Settles once the work that a lost server left unfinished is dealt with. */
  #recovery: Promise<void> | null = null
  /** Called when the link is ready for the client's messages, or lost. */
  #wake: (() => void) | null = null
  #whenIdle: (() => void) | null = null
  /** Cancels the search for a connection. */
  #search: AbortController | null = null
  #isClientPaused = false
  #hasBegun = false
  /** When the server of the session failed; null once it has another. */
  #failedAtMs: number | null = null
  #losses = 0
  /** The client's transaction block, if it began on another connection. */
  #block: ReopenedBlock | null = null
  /** Whether the client's block was lost while it was idle, and the client has not been told. */
  #isLossUntold = false
  /** The error with which a replica has refused the next messages. */
  #refusal: ReportFields | null = null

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
    this.#listening = new Listening({
      shared: sharedListenerOf(source.statements),
      channels: () => this.#machine.channels,
      clock,
      write: (messages) => this.#closed.signal.aborted || deps.output.write(messages),
      resume: guarded(() => {
        if (this.#link !== null && this.#listening.isMoving && this.#machine.isQuiet) this.#settle()
      }, this.#fail),
      takeLink: (receiver) => this.#handOver(receiver),
      fail: () => this.#end(lostWith('LISTEN')),
    })
    this.#machine = new RelayMachine(
      deps.rights?.writes === false ? new Map([...settings, READ_ONLY]) : settings,
      this.#runs,
      {
        code: storedCodeOf(source.statements, clock),
        processId: deps.processId,
        pin: () => this.#pinIfAllowed(),
        listening: this.#listening,
      },
    )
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
      giveUp: () => this.#search?.abort(),
    })
    this.#hasBegun = true
    this.#isPumping = false
    if (this.#link !== null) this.#settle()
    return reported
  }

  receive(messages: Buffer): void {
    // Copy the bytes: the connection reuses them, and they may be resent if the server is lost.
    const copy = Buffer.from(messages)
    const fits = !this.#isParked || this.#unpark()
    const isReady =
      fits && this.#link !== null && !this.#isPumping && this.#block === null && !this.#isBusy()
    const isWhole = !this.#isOnReplica || firstBatch(copy).length === copy.length
    if (isReady && isWhole && this.#access.fits(copy, this.#machine.isIdle)) this.#forward(copy)
    else {
      this.#waiting.push(copy)
      if (!this.#isPumping) background(this.#pump(), this.#fail)
    }
  }

  /** Whether the client's messages have to wait for the server's answer, or for its end. */
  #isBusy(): boolean {
    const machine = this.#machine
    if (!machine.isReady || machine.fatalError !== null) return true
    return (this.#isOnReplica || this.#block !== null) && !machine.isQuiet && !machine.isBatchOpen
  }

  /** Takes the parked connection back. Returns whether the next transaction may run on it. */
  #unpark(): boolean {
    this.#isParked = false
    if (this.#link?.unpark() === false) this.#link = null
    return this.#link?.fits?.() !== false
  }

  letGo(): boolean {
    this.#isLettingGo = this.#askBeforeLeaving()
    if (this.#isLettingGo) this.#isParked = false
    return !this.#isLettingGo && this.#link !== null
  }

  /** Gives up the connection without releasing it. Its events go to `receiver` from now on. */
  #handOver(receiver: LinkReceiver = this.#guarded): ServerLink {
    const link = this.#link as ServerLink
    this.#receiver.current = receiver
    this.#receiver = new ReplaceableReceiver(this.#guarded)
    this.handleLost('taken')
    return link
  }

  /** Asks the server what the session has left on its connection. Returns false if known. */
  #askBeforeLeaving(): boolean {
    this.#machine.leave()
    const question = this.#machine.next()
    if (question !== null) this.#link?.write(question)
    return !this.#machine.isReady
  }

  #forward(messages: Buffer): void {
    const link = this.#link as ServerLink
    this.#sent.add(messages, this.#machine.isInTransaction)
    if (!link.write(this.#machine.toServer(messages))) {
      this.#isClientPaused = true
      this.#deps.output.setReading(false)
    }
    if (this.#machine.isQuiet) this.#settle()
  }

  handleData(chunk: Buffer): void {
    const sent = this.#sent
    const isHeld = this.#isOnReplica && !sent.isEmpty && !sent.isAnswered
    const answer = isHeld ? this.#replicaAnswer.push(chunk, this.#machine.isBatchOpen) : chunk
    if (!Buffer.isBuffer(answer)) this.#handleRefusal(answer)
    else if (answer.length > 0) this.#pass(answer)
  }

  #pass(chunk: Buffer): void {
    const messages = this.#machine.toClient(chunk)
    if (messages.length > 0) {
      // A prepared statement follows the session, so the rest of its batch can run elsewhere.
      if (this.#isOnReplica && this.#replicaAnswer.isDescription) this.#sent.clearPreparation()
      this.#sent.isAnswered = true
      if (!this.#deps.output.write(messages)) this.#link?.pause()
    }
    if (this.#machine.isQuiet) this.#settle()
  }

  /** Sends messages that a replica has refused to the primary, or fails them where they are. */
  #handleRefusal(report: ReportFields): void {
    const { messages, wasInBlock } = this.#sent
    const { statements } = this.#source
    // The session's default isolation level is no property of its statements.
    if (report['R'] === 'GetSerializableTransactionSnapshot') this.#access.staysAtPrimary = true
    else if (messages !== null && !wasInBlock && !CONFLICT_CODES.has(report['C']))
      for (const sql of this.#textsOf(messages).named ?? []) statements.handleRefused(sql)
    const canMove = messages !== null && this.#mayLeaveReplica()
    if (!canMove || (wasInBlock && (!this.#replicaBlock.canMove || this.#sentTexts() === null))) {
      this.#sent.isAnswered = true
      this.#pass(this.#replicaAnswer.take())
      return
    }
    if (wasInBlock) this.#block = this.#replicaBlock.reopen(report)
    this.#refusal = report
    this.#abandon()
    this.#losses++
    this.#runs.handleLost(undefined)
    this.#rerun = messages
    this.#resume()
  }

  #mayLeaveReplica(): boolean {
    return this.#isOnReplica && !this.#isPinned && this.#block === null
  }

  /** Records that the server has answered the client's messages. */
  #handleAnswered(): void {
    const machine = this.#machine
    this.#losses = 0
    if (!machine.isFailed || this.#block !== FAILED_BLOCK) this.#block = null
    if (this.#isOnReplica && machine.isInTransaction) {
      const { messages } = this.#sent
      const texts = this.#sentTexts()
      if (messages === null || texts === null || machine.isFailed || opensPortal(messages))
        this.#replicaBlock.fix()
      for (const sql of texts ?? [])
        this.#replicaBlock.add(sql, this.#source.statements.known([sql]))
    } else if (this.#isOnReplica) this.#replicaBlock.clear()
    this.#sent.clear()
  }

  /** Decides what comes next once the server has answered everything. */
  #settle(): void {
    const machine = this.#machine
    if (!this.#sent.isEmpty) this.#handleAnswered()
    if (machine.isTerminated) this.#deps.output.end()
    if (machine.isTerminated) return
    const next = machine.next()
    if (next !== null) {
      this.#link?.write(next)
      return
    }
    if (!machine.isReady) return
    this.#wake?.()
    if (!machine.isIdle) return
    this.#whenIdle?.()
    // The caller that waits comes before the client's next messages.
    const mayPark = !this.#isPumping || this.#isLettingGo
    this.#isLettingGo = false
    if (!mayPark || this.#updatePin()) return
    this.#isParked = true
    this.#link?.park()
    if (this.#isPumping && this.#isParked) this.#unpark()
  }

  /** The reason why the session cannot leave its connection; null if it can. */
  get #pin(): string | null {
    return this.#machine.pin ?? (this.#link?.isForSession === true ? 'all its state' : null)
  }

  /** Pins or unpins the connection. Returns whether the session needs it pinned. */
  #updatePin(): boolean {
    const isNeeded =
      this.#pin !== null || (this.#link !== null && this.#listening.keepsLink(this.#link))
    if (isNeeded && !this.#isPinned) this.#link?.pin()
    if (!isNeeded && this.#isPinned) this.#link?.unpin()
    this.#isPinned = isNeeded
    return isNeeded
  }

  #pinIfAllowed(): boolean {
    if (!this.#isPinned && this.#link?.mayPin() === true) {
      this.#isPinned = true
      this.#link.pin()
    }
    return this.#isPinned
  }

  /** Sends the queued messages one chunk at a time, and pauses the client meanwhile. */
  async #pump(): Promise<void> {
    const { output } = this.#deps
    this.#isPumping = true
    output.setReading(false)
    while (this.#waiting.length > 0 || this.#rerun !== null || this.#recovery !== null) {
      await this.#untilReady()
      await this.#recovery
      const messages = this.#rerun ?? this.#waiting.shift()
      this.#rerun = null
      if (messages === undefined || this.#closed.signal.aborted) break
      const { answer, rest } = this.#refusals.skip(messages)
      if (answer.length > 0) output.write(answer)
      if (rest.length > 0) await this.#send(rest)
    }
    this.#isPumping = false
    output.setReading(!this.#isClientPaused)
    if (this.#link !== null && this.#machine.isQuiet) this.#settle()
  }

  /** Sends or answers the messages, or their first batch. The rest is queued again. */
  async #send(received: Buffer): Promise<void> {
    if (this.#link === null && received[0] === FrontendMessage.terminate) this.#end(null)
    if (this.#link === null && typesIn(received).every(isIgnored)) return
    const losses = this.#losses
    const isLimited = this.#deps.rights?.writes === false
    const messages = isLimited ? await this.#access.withoutWrites(received) : received
    let done = firstBatch(messages)
    if (this.#block !== FAILED_BLOCK || !(await this.#answersLostBlock(done))) {
      const failure = await this.#prepare(messages).then(() => null, reportOf)
      if (this.#closed.signal.aborted) return
      // A loss may have ended the batch or the block that these messages belong to.
      if (this.#losses > losses) done = NO_BYTES
      else if (failure !== null && isFatal(failure)) this.#end(failure)
      else if (failure !== null) {
        // Without a primary, the replica's own error says more.
        await this.#refuse(done, failure['C'] === CANCELLED ? failure : (this.#refusal ?? failure))
      } else {
        if (!this.#isOnReplica && this.#block === null) done = messages
        this.#refusal = null
        this.#forward(done)
      }
    }
    if (done.length < messages.length) this.#waiting.unshift(messages.subarray(done.length))
  }

  /** Gets a connection that fits the messages, with the client's block open. @throws MeshError */
  async #prepare(messages: Buffer): Promise<void> {
    const machine = this.#machine
    const isIdle = machine.isIdle && (this.#block === null || this.#block === FAILED_BLOCK)
    if (this.#isOnReplica && (!isIdle || this.#isPinned)) await this.#catchUp(messages)
    const need = await this.#access.find(messages, isIdle, this.#refusal !== null)
    // The loss of earlier messages is dealt with first.
    if (this.#rerun !== null || this.#recovery !== null) return
    const isInBlock = machine.isInTransaction && machine.isQuiet
    if (need === 'write' && isInBlock && this.#mayLeaveReplica() && this.#replicaBlock.canMove) {
      this.#block = this.#replicaBlock.reopen(SNAPSHOT_ON_REPLICA)
      this.#abandon()
    }
    await this.#connect(need)
    const block = this.#block
    if (block === null || !machine.isIdle) return
    this.#link?.write(machine.reopenBlock(block.sql))
    await this.#untilReady()
    if (block.refusal === null || !machine.isFailed) return
    this.#access.staysAtPrimary = true
    throw new ServerRefusal(block.refusal)
  }

  /**
   * Waits until the replica that holds the session has what the messages must see. If that takes
   * long, the session's block continues at the primary where it can. @throws MeshError
   */
  async #catchUp(messages: Buffer): Promise<void> {
    const machine = this.#machine
    const { consistency, statements } = this.#source
    const link = this.#link
    if (link === null || machine.isFailed || consistency?.isConfirmed() !== false) return
    const kinds = await statements.find(this.#textsOf(firstBatch(messages)).run)
    if (!this.#replicaBlock.takesSnapshot(kinds)) return
    const canMove = this.#replicaBlock.canMove && !this.#isPinned && !machine.isBatchOpen
    this.#search = new AbortController()
    const signal = AbortSignal.any([this.#search.signal, this.#closed.signal])
    const limits = canMove ? { signal, withinMs: MOVE_BLOCK_AFTER_MS } : { signal }
    if ((await consistency.catchUp(limits)) || this.#link !== link) return
    if (signal.aborted) throw cancelledError()
    if (!canMove) throw new ServerRefusal(REPLICA_BEHIND)
    this.#block = this.#replicaBlock.reopen(REPLICA_BEHIND)
    this.#refusal = REPLICA_BEHIND
    this.#abandon()
  }

  /** Answers a batch of a lost block that needs no server. Returns false for any other. */
  async #answersLostBlock(batch: Buffer): Promise<boolean> {
    if (this.#machine.isBatchOpen) return false
    // The stand-in is opened anew for each batch, on a server that fits what follows its end.
    if (!this.#machine.isIdle) this.#abandon()
    const { statements } = this.#source
    const { run, named } = this.#textsOf(batch)
    const kinds = await statements.find(run)
    const used = (await statements.find(named)) ?? []
    const isRefused = used.length > 0 && used.every(({ step }) => step === null || step === 'begin')
    const step = kinds?.[0]?.step
    const isUntold = this.#isLossUntold && step !== 'rollback'
    const isEnd = kinds?.length === 1 && (step === 'rollback' || step === 'commit')
    this.#isLossUntold = false
    // A chained block would not get the modes of the lost one.
    if (kinds?.some(({ isChained }) => isChained) === true)
      this.#end({ ...FATE_REPORTS.undone, ...FATAL })
    else if (isUntold) await this.#refuse(batch, FATE_REPORTS.undone)
    else if (isRefused) await this.#refuse(batch, BLOCK_FAILED)
    else if (isEnd && batch[0] === FrontendMessage.query) {
      this.#block = null
      this.#deps.output.write(
        new ServerMessages().commandComplete('ROLLBACK').readyForQuery('I').take(),
      )
    } else return false
    return true
  }

  /** Fails a batch that no server has got. */
  async #refuse(batch: Buffer, report: ReportFields): Promise<void> {
    const kinds = await this.#source.statements.find(this.#textsOf(batch).run)
    const isOpen = !endsBatch(typesIn(batch).at(-1))
    this.#answerWith(report, isOpen, isInBlockAfter(kinds, this.#block !== null))
  }

  /** Sends an error of the node. A block that the client has begun fails, too. */
  #answerWith(report: ReportFields, isOpen: boolean, isInBlock: boolean): void {
    if (!this.#machine.isIdle) this.#abandon()
    this.#refusal = null
    this.#block = isInBlock ? FAILED_BLOCK : null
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
    while (this.#link !== null && this.#isBusy()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      this.#wake = null
    }
  }

  /** Makes a connection ready for the next messages. @throws MeshError */
  async #connect(asked: Need): Promise<void> {
    const machine = this.#machine
    // Only the primary has notifications.
    const access = machine.channels.length > 0 ? 'write' : asked
    if (machine.isIdle && !this.#updatePin()) {
      const isOther = this.#access.use(access)
      const isUnfit = isOther || this.#link?.fits?.() === false
      if (this.#link !== null && (isUnfit || (await this.#source.consistency?.confirm()) === false))
        await this.#leave()
    }
    while (this.#link === null || this.#isBusy()) {
      if (this.#link === null) await this.#take(access)
      else await this.#untilReady()
    }
    const { setUpError } = machine
    if (setUpError !== null) {
      this.#link.release('dirty')
      this.#link = null
      if (!this.#isOnReplica || !isReplicaRefusal(setUpError)) throw new ServerRefusal(setUpError)
      await this.#connect('write')
    } else if (this.#hasBegun) this.#report()
  }

  /** Releases the connection, unless the server shows state there that cannot move. */
  async #leave(): Promise<void> {
    await this.#untilReady()
    if (this.#link !== null && this.#askBeforeLeaving()) await this.#untilReady()
    if (this.#updatePin()) return
    this.#link?.release('clean')
    this.#link = null
  }

  /** With `pool=session`, a session keeps one connection to the primary. @throws MeshError */
  async #borrow(need: Need, signal: AbortSignal): Promise<ServerLink> {
    const request: Pick<LinkRequest, 'access' | 'about'> =
      need === 'write' || need === 'read' ? { access: need } : { access: 'read', about: need }
    const link = await this.#source.take({ ...request, receiver: this.#receiver, signal })
    if (!link.isForSession || (need === 'write' && link.mayPin())) return link
    link.release('clean')
    if (need === 'write') throw new ServerRefusal(TOO_MANY_PINS)
    return await this.#borrow('write', signal)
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

  /** Takes a connection. After a failure it waits for a server. @throws MeshError */
  async #take(need: Need): Promise<void> {
    this.#search = new AbortController()
    const signal = AbortSignal.any([this.#search.signal, this.#closed.signal])
    for (;;) {
      try {
        this.#link = await this.#borrow(need, signal)
        break
      } catch (error) {
        const { inspection } = this.#deps
        const failedMs = inspection.clock.nowMs() - (this.#failedAtMs ?? -Infinity)
        if (signal.aborted) throw cancelledError()
        if (failedMs > RECOVERY_MS) throw error
      }
      // The next `take` reports an abort.
      await sleep(RETRY_MS, undefined, { signal }).catch(() => undefined)
    }
    this.#search = null
    this.#updatePin()
    this.#replicaBlock.clear()
    this.#isOnReplica = need !== 'write' && this.#link.state.reported.get(IN_HOT_STANDBY) === 'on'
    const first = this.#machine.attach(this.#link.state)
    if (first !== null) this.#link.write(first)
    if (this.#failedAtMs !== null) this.#handleMoved()
    this.#failedAtMs = null
  }

  #handleMoved(): void {
    const { inspection, login } = this.#deps
    inspection.publish({
      type: 'session-moved',
      atWallMs: inspection.clock.wallMs(),
      reason: `A PostgreSQL client's session on ${login.database} continues on another server connection, because the earlier one ended.`,
      peerId: null,
      database: login.database,
      table: null,
    })
  }

  handleLost(loss: LinkLoss): void {
    const pin = this.#pin ?? (this.#listening.needsLink ? 'LISTEN' : null)
    const { isInTransaction, isStateUnknown, isWithinMessage, fatalError } = this.#machine
    const { messages, isEmpty, wasInBlock } = this.#sent
    const isAnswered = !isEmpty && this.#sent.isAnswered
    const lost = {
      messages,
      texts: this.#sentTexts(),
      wasInBlock: isEmpty ? isInTransaction : wasInBlock,
      isAnswered,
      isReadOnly: this.#isOnReplica || this.#deps.rights?.writes === false,
    }
    const batches = this.#detach()
    if (loss === 'taken') return
    const lostState =
      pin ?? (isStateUnknown && (isAnswered || isEmpty) ? 'its last settings' : null)
    // If the server runs on, an administrator has terminated this session.
    const isTerminated = fatalError?.['C'] === ADMIN_SHUTDOWN && loss !== 'stopped'
    if (isWithinMessage) this.#end(null)
    else if (loss === 'idle') this.#end(IDLE)
    else if (fatalError !== null && (isTerminated || !SHUTDOWN_CODES.has(fatalError['C'])))
      this.#end(fatalError)
    else if (lostState !== null) this.#end(lostWith(lostState))
    else {
      this.#failedAtMs ??= this.#deps.inspection.clock.nowMs()
      this.#losses++
      if (batches.ended > 0 || batches.isOpen)
        this.#recovery = this.#recover(batches, lost).catch((error: unknown) =>
          reportUnexpected(error, this.#fail),
        )
      else if (this.#losses > LOSSES_MAX) this.#end(lostWith('each new one'))
      else if (isInTransaction && this.#block === null) {
        this.#block = FAILED_BLOCK
        this.#isLossUntold = true
      }
    }
    this.#resume()
  }

  /** Forgets the connection. Returns the batches that the client still waits for. */
  #detach(): LostBatches {
    this.#link = null
    this.#isParked = false
    this.#isPinned = false
    this.#isLettingGo = false
    this.#isClientPaused = false
    this.#sent.clear()
    this.#replicaAnswer.clear()
    return this.#machine.handleLost()
  }

  #abandon(): void {
    if (this.#listening.needsLink) this.#end(lostWith('LISTEN'))
    this.#link?.release('broken')
    this.#detach()
  }

  #resume(): void {
    if (!this.#isPumping) background(this.#pump(), this.#fail)
    this.#wake?.()
  }

  /** Sends lost messages again if they cannot have written, or else tells the client their fate. */
  async #recover(
    { ended, isOpen }: LostBatches,
    { messages, texts, ...lost }: LostMessages,
  ): Promise<void> {
    const kinds = await this.#source.statements.find(texts)
    this.#recovery = null
    const isPipeline =
      ended + Number(isOpen) > 1 ||
      messages === null ||
      firstBatch(messages).length < messages.length
    const fate = fateOf({ ...lost, kinds, isPipeline })
    if (fate === 'rerun' && messages !== null && this.#losses < LOSSES_MAX) {
      this.#runs.handleLost(undefined)
      this.#block = lost.wasInBlock ? FAILED_BLOCK : null
      this.#rerun = messages
      return
    }
    const report = FATE_REPORTS[fate === 'unknown' ? 'unknown' : 'undone']
    this.#runs.handleLost(report['C'])
    // Where the state of the block is not known, end the session as a lost server would.
    if (kinds === null || isPipeline) this.#end({ ...report, ...FATAL })
    else this.#answerWith(report, isOpen, isInBlockAfter(kinds, lost.wasInBlock))
  }

  /** Closes the client's connection, after the error if there is one. */
  #end(report: ReportFields | null): void {
    this.#closed.abort()
    this.#runs.handleLost(report?.['C'] ?? null)
    this.#deps.output.end(report === null ? undefined : new ServerMessages().error(report).take())
  }

  isQuiet(): boolean {
    return this.#machine.isQuiet
  }

  handleDrained(): void {
    this.#listening.handleDrained()
    if (this.#isClientPaused) {
      this.#isClientPaused = false
      if (!this.#isPumping) this.#deps.output.setReading(true)
    }
    this.#link?.resume()
  }

  cancel(): void {
    this.#search?.abort()
    if (!this.#machine.isQuiet && this.#machine.isReady) this.#link?.cancel()
  }

  async drain(signal: AbortSignal): Promise<void> {
    if (this.#machine.isIdle && !this.#isPumping) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#whenIdle = resolve
    signal.addEventListener('abort', () => resolve(), { once: true })
    await promise
  }

  close(): void {
    this.#closed.abort()
    this.#runs.handleLost(null)
    this.#listening.close()
    const isClean = !this.#isPinned && this.#machine.isStateKnown
    this.#link?.release(this.#machine.isIdle ? (isClean ? 'clean' : 'dirty') : 'broken')
    this.#link = null
    this.#wake?.()
  }
}

const IDLE = fatal(
  '57P05',
  'the session has kept a server connection for too long without using it, and others wait for one',
  'Commit or roll back as soon as the work is done.',
)

function lostWith(lostState: string): ReportFields {
  return fatal(
    '57P01',
    `the PostgreSQL server behind this session ended the connection, and ${lostState} with it`,
    'Connect again.',
  )
}
