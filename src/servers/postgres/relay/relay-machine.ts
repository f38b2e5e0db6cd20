/**
 * Translates between a client and the server connections that it uses one after the other, so that
 * its settings and prepared statements follow it. Messages pass unchanged wherever possible.
 *
 * A batch ends with a message that the server answers with ReadyForQuery. The machine counts those
 * sent and answered, and puts batches of its own between the client's: to set up a connection, and
 * to ask for the state of the session after a statement that may have changed it.
 */
import type { LinkState } from '../../../engines/postgres/links/server-link.ts'
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import { Batches, type LostBatches, type OwnBatch } from './batches.ts'
import { ClientStatements, type Statement } from './state/client-statements.ts'
import { likelyTextAt, textAt, valueAt } from '../../../engines/postgres/wire/message-fields.ts'
import { BackendMessage, FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { lostWith } from './failures/lost-work.ts'
import { readReport } from './failures/report.ts'
import { PIN_REFUSED, ServerErrors } from './failures/server-errors.ts'
import { StatementChecks } from './state/statement-checks.ts'
import { type Question, SessionTracker } from './state/session-tracker.ts'
import { StatementRuns } from './statement-runs.ts'
import { marksOf, type TextMarks, UNKNOWN_TEXT } from './state/statement-text.ts'
import type { Listening } from './listening/listening.ts'
import { StoredCode } from '../../../engines/postgres/statements/stored-code.ts'
import { ReportedSettings } from './state/reported-settings.ts'
import {
  MessageSplitter,
  MESSAGE_HEAD_BYTES,
  messageEnd,
} from '../../../engines/postgres/wire/message-splitter.ts'
import { MessageWriter } from '../../../engines/postgres/wire/message-writer.ts'

/** The byte in Describe and Close that selects a statement rather than a portal. */
const OF_STATEMENT = 0x53
/** States of a transaction in ReadyForQuery. */
const IDLE = 0x49
const FAILED = 0x45
const LETTER_S = 0x53
const LETTER_L = 0x4c
const SYNC_MESSAGE = Buffer.of(FrontendMessage.sync, 0, 0, 0, 4)

/** Messages that the relay reads as a whole. All others pass in pieces as they arrive. */
const INSPECTED: ReadonlySet<number> = new Set([
  BackendMessage.parseComplete,
  BackendMessage.closeComplete,
  BackendMessage.commandComplete,
  BackendMessage.error,
  BackendMessage.copyIn,
  BackendMessage.emptyQuery,
  BackendMessage.portalSuspended,
  BackendMessage.notice,
  BackendMessage.notification,
  BackendMessage.parameterStatus,
  BackendMessage.ready,
])
const DESCRIPTIONS: ReadonlySet<number> = new Set([
  BackendMessage.parameterDescription,
  BackendMessage.rowDescription,
  BackendMessage.noData,
])
/** Size limit of inspected messages, since users can raise errors and notices of any size. */
const INSPECTED_BYTES_MAX = 64 << 10

const OWN_STATEMENT = 'reedbase_own'
const STATE_LOST = lostWith('what a function may have left there')

export interface RelayMachineDeps {
  /** The known facts about the database's functions. All its sessions share them. */
  readonly code: StoredCode
  /** The process ID that the client got at its login. */
  readonly processId: number
  /** Pins the connection before a statement that needs it. Returns false at the limit. */
  readonly pin: () => boolean
  readonly mayPin: () => boolean
  /** Receives the session's settings each time that the server has reported them. */
  readonly onSettings?: ((settings: ReadonlyMap<string, string>) => void) | undefined
  /** Absent: LISTEN pins the connection. */
  readonly listening?: Listening
}

export class RelayMachine {
  readonly #deps: RelayMachineDeps
  /** The message to send in place of the current one. */
  #replacement: Buffer | null = null
  readonly #statements = new ClientStatements()
  readonly #tracker: SessionTracker
  readonly #batches = new Batches()
  readonly #runs: StatementRuns
  readonly #splitter = new MessageSplitter({ isMemoryReused: true })
  #link: LinkState | null = null
  /**
   * Messages to insert before the client's batch, which begins at `#batchStart`. That offset is -1
   * if the batch began in an earlier chunk.
   */
  readonly #added: Buffer[] = []
  #batchStart = -1
  /** Name of the statement in the last Bind. */
  #boundName = ''
  #transaction = IDLE
  readonly reportedSettings = new ReportedSettings()
  readonly errors = new ServerErrors()
  readonly #checks = new StatementChecks(this.#statements, this.#batches, this.errors)
  #setUpError: ReportFields | null = null
  #isTerminated = false
  #isLeaving = false
  /** The ParameterStatus to send in place of the server's. */
  #status: Buffer | null = null

  /** `startSettings` are the settings of the client's startup packet. */
  constructor(
    startSettings: ReadonlyMap<string, string> = new Map(),
    runs = new StatementRuns(),
    deps: RelayMachineDeps = {
      code: new StoredCode(() => 0),
      processId: 0,
      pin: () => true,
      mayPin: () => true,
    },
  ) {
    this.#deps = deps
    this.#runs = runs
    this.#tracker = new SessionTracker(this.#statements, startSettings, deps.code)
    this.#tracker.onSettings = deps.onSettings ?? null
  }

  /** Whether the client has begun a batch and not ended it. */
  get isBatchOpen(): boolean {
    return this.#batches.isOpen
  }

  /** Whether the client has only a part of a message, so that no other can follow. */
  get isWithinMessage(): boolean {
    return this.#splitter.isStreaming
  }

  /** Whether the server refuses all statements up to the end of the transaction block. */
  get isFailed(): boolean {
    return this.#transaction === FAILED
  }

  /** The number of statements that have succeeded in the client's last batch. */
  get completed(): number {
    return this.#batches.completed
  }

  /** Whether the server has answered everything and waits for the client. */
  get isQuiet(): boolean {
    return this.#batches.isQuiet
  }

  /** Whether the server is quiet, and no transaction is open. */
  get isIdle(): boolean {
    return this.#transaction === IDLE && this.#batches.isQuiet
  }

  /** Whether a change of the session may be lost with the connection. */
  get isStateUnknown(): boolean {
    return this.#tracker.isAsking || (this.#tracker.mustAsk && this.#transaction === IDLE)
  }

  /** Whether a client that leaves now has left nothing on its connection. */
  get leavesNothing(): boolean {
    return (
      this.#link?.isPlain === true &&
      this.#tracker.isKnown &&
      !this.#statements.hasNamed &&
      this.channels.length === 0
    )
  }

  /** Whether messages of the client wait for the check of a statement. */
  get isHolding(): boolean {
    return this.#checks.held.isHolding
  }

  /** Returns the messages that have waited and may be sent now, or null. */
  takeDue(): Buffer | null {
    return this.#checks.held.takeDue()
  }

  /** Makes `next` ask the server for all that is unknown about the session's state. */
  leave(): void {
    this.#isLeaving = true
    this.#tracker.leave()
  }

  /** The channels on which the session listens. */
  get channels(): readonly string[] {
    return this.#tracker.channels
  }

  /** The shared listener passes notifications on as they are, in UTF-8. */
  get #mayShareListening(): boolean {
    return (
      this.#deps.listening !== undefined && this.#link?.reported.get('client_encoding') === 'UTF8'
    )
  }

  /** Whether the client's messages may be sent. */
  get isReady(): boolean {
    return !this.#batches.isAwaited && this.#deps.listening?.isMoving !== true
  }

  get isInTransaction(): boolean {
    return this.#transaction !== IDLE
  }

  /** The reason why the session is pinned to its connection; null if it is not. */
  get pin(): string | null {
    if (this.#statements.isFull) return 'its prepared statements'
    const isListening = this.#link !== null && this.channels.length > 0 && !this.#mayShareListening
    return this.#tracker.pin ?? (isListening ? 'LISTEN' : null)
  }

  /** Whether the client has sent Terminate. */
  get isTerminated(): boolean {
    return this.#isTerminated
  }

  /** Why the last connection could not get the session's settings. */
  get setUpError(): ReportFields | null {
    return this.#setUpError
  }

  /** Begins to use a connection. Returns what to send first, or null. */
  attach(link: LinkState): Buffer | null {
    this.#link = link
    this.reportedSettings.attach(link.reported)
    this.#statements.attach(link.prepared)
    this.#splitter.reset()
    this.#setUpError = null
    this.errors.fatal = null
    this.#deps.listening?.moveIn()
    return this.#setUp(link) ?? this.next()
  }

  /** Returns the next batch of the machine's own when the server is quiet, or null. */
  next(): Buffer | null {
    const link = this.#link as LinkState
    const tracker = this.#tracker
    if (this.#transaction !== IDLE) return null
    tracker.handleTransactionEnd()
    const lookUp = this.#findLostState()
    if (lookUp !== null) return lookUp
    const { listening } = this.#deps
    if (listening?.isMoving === true) return this.#moveListening(listening)
    const question = tracker.ask(link)
    if (question !== null) return this.#ask(question)
    if (tracker.mustRestore) return this.#setUp(link)
    const mustMove = this.#isLeaving && this.pin === null
    this.#isLeaving = false
    if (!mustMove || listening === undefined) return null
    listening.moveOut(() => this.#splitter.heldBytes === 0)
    return this.#moveListening(listening)
  }

  #moveListening(listening: Listening): Buffer | null {
    // A connection that has refused the session's settings is released, and must not listen.
    if (this.#setUpError !== null) listening.handleLost()
    const sql = listening.next()
    if (sql === null) return null
    return this.#query(sql, ({ error }) => {
      if (error !== null) listening.handleRefused()
    })
  }

  #findLostState(): Buffer | null {
    const found = this.#tracker.findLostState()
    if (found === true) this.#setUpError = STATE_LOST
    return typeof found === 'boolean' ? null : this.#ask(found)
  }

  #ask({ sql, finish }: Question): Buffer {
    return this.#query(sql, ({ value, error }) => finish(error === null ? value : null))
  }

  /** Returns the query that opens the client's block again. `finish` takes its error. */
  reopenBlock(sql: string, finish: (error: ReportFields | null) => void): Buffer {
    this.#tracker.handleRepeated(marksOf(sql), this.#link as LinkState)
    return this.#query(sql, ({ error }) => finish(error))
  }

  /** Returns a Sync that ends the client's batch, which has only prepared a statement. */
  endPreparation(): Buffer {
    this.#batches.endOwn()
    return SYNC_MESSAGE
  }

  #setUp(link: LinkState): Buffer | null {
    const queries = this.#tracker.setUp(link)
    const finish =
      (isLast: boolean): OwnBatch['finish'] =>
      ({ error }) => {
        this.#setUpError ??= error
        if (isLast && this.#setUpError === null) this.#tracker.handleSetUp(link)
      }
    const messages = queries.map((sql, at) => this.#query(sql, finish(at === queries.length - 1)))
    const closing = this.#statements.closeForeign()
    if (closing.length > 0) {
      this.#batches.addOwn(true, finish(false))
      messages.push(Buffer.concat(closing), SYNC_MESSAGE)
    }
    return messages.length === 0 ? null : Buffer.concat(messages)
  }

  #query(sql: string, finish: OwnBatch['finish']): Buffer {
    this.#statements.handleOwnQuery()
    this.#batches.addOwn(true, finish)
    return new MessageWriter().query(sql).take()
  }

  /** Returns the client's messages as the server needs them. */
  toServer(messages: Buffer): Buffer {
    const parts: Buffer[] = []
    let from = 0
    let at = 0
    /** The place in `parts` before the client's batch, once some of the batch is there. */
    let before = -1
    for (let end = 0; at < messages.length; at = end) {
      this.#isTerminated = messages[at] === FrontendMessage.terminate
      if (this.#isTerminated) break
      if (!this.#batches.isOpen) {
        this.#batchStart = at
        before = -1
      }
      end = messageEnd(messages, at)
      this.#handleMessage(messages, at, end)
      if (this.#added.length === 0 && this.#replacement === null) continue
      const start = this.#batchStart < 0 ? at : this.#batchStart
      if (before < 0 || this.#batchStart < 0) {
        before = parts.push(messages.subarray(from, start))
        from = start
      }
      // Insert before the whole batch, so that an error in it cannot make the server skip them.
      parts.splice(before, 0, ...this.#added)
      before += this.#added.splice(0).length
      if (this.#replacement === null) continue
      parts.push(messages.subarray(from, at), this.#replacement)
      this.#replacement = null
      from = end
    }
    this.#batchStart = -1
    if (parts.length === 0 && !this.#isTerminated) return messages
    return this.#checks.held.pass([...parts, messages.subarray(from, at)])
  }

  #handleMessage(messages: Buffer, at: number, end: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    switch (messages[at]) {
      case FrontendMessage.sync:
        if (this.#batches.handleSync()) this.#runs.handleSync()
        return
      case FrontendMessage.query:
        this.#handleQuery(messages.toString('utf8', body, end - 1))
        return
      case FrontendMessage.functionCall:
        this.#handleRun(UNKNOWN_TEXT)
        this.#batches.end()
        this.#runs.handleSync()
        return
      case FrontendMessage.copyData:
        return
      case FrontendMessage.copyDone:
      case FrontendMessage.copyFail:
        this.#batches.handleCopyEnd()
        return
      case FrontendMessage.bind:
        this.#batches.isOpen = true
        this.#bind(messages, body)
        return
      case FrontendMessage.execute:
        this.#batches.isOpen = true
        this.#batches.handleStatement()
        this.#runs.handleExecute(messages, body, end)
        return
      case FrontendMessage.describe:
        this.#batches.isOpen = true
        if (messages[body] === OF_STATEMENT) this.#use(textAt(messages, body + 1))
        return
      case FrontendMessage.parse:
        this.#batches.isOpen = true
        this.#prepare(messages.subarray(at, end), messages.subarray(end))
        return
      case FrontendMessage.close:
        this.#batches.isOpen = true
        this.#close(messages[body] === OF_STATEMENT ? textAt(messages, body + 1) : null)
        return
      default:
        this.#batches.isOpen = true
    }
  }

  #bind(messages: Buffer, body: number): void {
    const nameAt = messages[body] === 0 ? body + 1 : messages.indexOf(0, body) + 1
    this.#boundName = likelyTextAt(messages, nameAt, this.#boundName)
    const statement = this.#use(this.#boundName)
    if (!this.#handleRun(statement?.marks ?? UNKNOWN_TEXT))
      this.#replacement = new MessageWriter().bind(PIN_REFUSED, []).take()
    const portal = nameAt === body + 1 ? '' : textAt(messages, body)
    this.#runs.handleBind(portal, statement?.sql ?? '')
  }

  /** Returns the client's statement, after which the server has the same under that name. */
  #use(name: string, isRun = true): Statement | null | undefined {
    for (const part of this.#checks.provide(name, this.#batchStart < 0, isRun))
      this.#added.push(part)
    return this.#statements.synced(name)
  }

  /** Handles a statement that is about to run. Returns false if it must be refused. */
  #handleRun(marks: TextMarks): boolean {
    const link = this.#link as LinkState
    const pins = marks.pins || (marks.listens && !this.#mayShareListening)
    if (pins ? !this.#deps.pin() : this.#tracker.mayPin(marks) && !this.#deps.mayPin()) return false
    this.#restoreFirst(marks)
    this.#tracker.handleText(marks, link)
    if (marks.callsLastval && this.#batchStart >= 0) this.#runFirst(this.#tracker.takeLastval(link))
    return true
  }

  /** Restores startup settings after a RESET, but leaves SET TRANSACTION the first place. */
  #restoreFirst({ hasLocalSet }: TextMarks): void {
    const isFirst = this.#batchStart >= 0 && this.#batches.statements === 0
    if (isFirst && !hasLocalSet && !this.isFailed) this.#runFirst(this.#tracker.restore())
  }

  /** Runs a statement before the client's batch. A simple query would remove its unnamed one. */
  #runFirst(sql: string | null): void {
    if (sql === null) return
    const own = new MessageWriter().closeStatement(OWN_STATEMENT).parse(OWN_STATEMENT, sql, [])
    own.bind(OWN_STATEMENT, []).execute().closeStatement(OWN_STATEMENT).sync()
    this.#statements.handleInserted(this.#batches.current)
    this.#batches.addOwn(false, () => undefined)
    this.#added.push(own.take())
  }

  #prepare(message: Buffer, following: Buffer): void {
    const name = textAt(message, MESSAGE_HEAD_BYTES)
    if (name !== '') this.#use(name, this.#statements.synced(name) === undefined)
    // If the name is still taken, a Bind that is on its way runs the earlier text.
    if (name !== '' && this.#statements.isTaken(name))
      this.#tracker.handleText(UNKNOWN_TEXT, this.#link as LinkState)
    const describer = asksForShape(following, name) ? 'client' : 'relay'
    const { current: batch, statements: after } = this.#batches
    const { marks, sql } = this.#statements.prepare(name, message, { batch, after, describer })
    this.#restoreFirst(marks)
    this.#runs.handleParse(sql)
    if (marks.uses !== null) this.#use(marks.uses.name, marks.uses.isRun)
    if (describer === 'relay')
      this.#replacement = Buffer.concat([
        message,
        new MessageWriter().describeStatement(name).take(),
      ])
  }

  #close(name: string | null): void {
    if (name !== null) this.#use(name, false)
    this.#statements.close(name, this.#batches.current)
  }

  #handleQuery(sql: string): void {
    const marks = marksOf(sql)
    const answer = marks.callsLastval
      ? this.#tracker.answerLastval(sql, this.#link as LinkState)
      : null
    if (answer !== null) this.#replacement = new MessageWriter().query(answer).take()
    else if (!this.#handleRun(marks))
      this.#replacement = new MessageWriter().query(`EXECUTE ${PIN_REFUSED}`).take()
    else if (marks.uses !== null) this.#use(marks.uses.name, marks.uses.isRun)
    this.#statements.handleQuery(this.#batches.current)
    this.#batches.handleStatement()
    this.#batches.end()
    this.#runs.handleQuery(sql)
  }

  /**
   * Returns the server's bytes as the client needs them. They may share memory with `received`.
   * @throws Error on a malformed message
   */
  toClient(received: Buffer): Buffer {
    const splitter = this.#splitter
    const chunk = splitter.join(received)
    const { length } = chunk
    let from = 0
    let parts: Buffer[] | null = null
    let at = splitter.passedBytes
    let end = splitter.endOf(chunk, at)
    for (; end <= length; at = end, end = splitter.endOf(chunk, at)) {
      const type = chunk[at] as number
      const isRow = type === BackendMessage.dataRow && this.#batches.hidden === null
      if (!isRow && !this.#passes(type, chunk, at)) {
        parts ??= []
        parts.push(chunk.subarray(from, at))
        const replacement = this.#status ?? this.errors.takeReplacement()
        this.#status = null
        if (replacement !== null) parts.push(replacement)
        from = end
      }
    }
    const isStreamed =
      length - at >= MESSAGE_HEAD_BYTES && this.#mayStream(chunk[at] as number, end - at)
    if (isStreamed) splitter.stream(chunk, end)
    else splitter.hold(chunk, at, end)
    const to = isStreamed ? length : at
    const passing = from === 0 && to === length ? chunk : chunk.subarray(from, to)
    return parts === null ? passing : Buffer.concat([...parts, passing])
  }

  /** Whether an incomplete message passes in pieces. Answers to the relay itself never do. */
  #mayStream(type: number, bytes: number): boolean {
    if (this.#checks.isDescribing && DESCRIPTIONS.has(type)) return false
    return this.#batches.hidden === null && (bytes > INSPECTED_BYTES_MAX || !INSPECTED.has(type))
  }

  /** Returns whether the client gets the message. */
  #passes(type: number, chunk: Buffer, at: number): boolean {
    const { hidden } = this.#batches
    if (type === BackendMessage.ready) {
      this.#transaction = chunk[at + MESSAGE_HEAD_BYTES] as number
      if (this.#batches.expectsNoReady) return true
      if (hidden === null) {
        this.errors.refusal = null
        this.#runs.handleReady(this.#transaction !== IDLE)
      }
      this.#checks.handleEnd()
      this.#statements.handleEnd(this.#batches.handleReady(), this.#batches.completed)
      return hidden === null
    }
    if (hidden !== null && type !== BackendMessage.notification) hidden.hasResponse = true
    if (type === BackendMessage.parameterStatus)
      return this.#handleReport(chunk, at + MESSAGE_HEAD_BYTES)
    if (type === BackendMessage.notification) {
      // A client recognizes its own notifications by the process ID of its login.
      const body = at + MESSAGE_HEAD_BYTES
      if (chunk.readInt32BE(body) === this.#link?.processId)
        chunk.writeInt32BE(this.#deps.processId, body)
      return this.#deps.listening?.handleOwn(chunk.subarray(at, messageEnd(chunk, at))) ?? true
    }
    if (type === BackendMessage.error) return this.#handleError(chunk, at)
    if (type === BackendMessage.notice && this.errors.announcesEnd(chunk, at)) return false
    if (DESCRIPTIONS.has(type)) return this.#checks.handleDescription(chunk, at)
    if (hidden !== null) {
      if (type === BackendMessage.dataRow) hidden.value = valueAt(chunk, at)
      return false
    }
    if (type === BackendMessage.parseComplete || type === BackendMessage.closeComplete)
      return this.#checks.handleAcknowledged()
    if (type === BackendMessage.commandComplete) this.#handleTag(chunk, at)
    else if (type === BackendMessage.portalSuspended) this.#runs.handleSuspended()
    else if (type === BackendMessage.emptyQuery) this.#runs.handleEmpty()
    else {
      if (type === BackendMessage.copyIn) this.#runs.handleCopyIn(this.#batches.handleCopyIn())
      return true
    }
    this.#checks.handleEnd()
    this.#batches.handleCompleted()
    return true
  }

  #handleTag(chunk: Buffer, at: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    // Fast path for SELECT, the usual tag, which signals no change of the session.
    if (chunk[body] === LETTER_S && chunk[body + 2] === LETTER_L) {
      this.#runs.handleSelected(chunk, messageEnd(chunk, at) - 1)
      return
    }
    const tag = textAt(chunk, body)
    this.#tracker.handleTag(tag, this.#transaction === IDLE)
    this.#runs.handleTag(tag)
  }

  #handleReport(chunk: Buffer, at: number): boolean {
    const name = textAt(chunk, at)
    const value = textAt(chunk, chunk.indexOf(0, at) + 1)
    const isHidden = this.#batches.hidden !== null
    // RESET returns to the node's login, but the client expects its own startup settings.
    const isReset =
      !isHidden && this.#tracker.mayBeReset(name) && value === this.#link?.reportedAtLogin.get(name)
    this.reportedSettings.handle(name, value, isHidden || isReset)
    if (!isHidden && !this.isIdle) this.#tracker.handleReport()
    const start = isReset ? this.reportedSettings.reset(name) : null
    if (start !== null) this.#status = new ServerMessages().parameterStatus(name, start).take()
    return !isHidden && !isReset
  }

  #handleError(chunk: Buffer, at: number): boolean {
    const report = readReport(chunk, at)
    const { hidden } = this.#batches
    if (hidden !== null) hidden.error = report
    this.#batches.handleError()
    this.#checks.handleError()
    const passes = this.errors.handle(report, hidden !== null)
    if (hidden === null && this.errors.fatal === null) this.#runs.handleError(report['C'] ?? '')
    return passes
  }

  /**
   * Handles a lost connection, and returns what the client still waits for. Its statements and
   * settings remain for the next connection.
   */
  handleLost(): LostBatches {
    this.#statements.handleLost()
    this.#checks.handleLost()
    this.#tracker.handleLost()
    this.#deps.listening?.handleLost()
    this.#isLeaving = false
    this.#link = null
    this.#transaction = IDLE
    this.#splitter.reset()
    this.errors.fatal = null
    return this.#batches.handleLost()
  }

  /** Returns the SQL of a statement that the client has prepared. */
  textOf(name: string): string | undefined {
    return this.#statements.find(name)?.sql
  }
}

/**
 * Whether the server will describe a statement to the client, if at all, right after its Parse.
 * An unnamed statement that is bound at once is not worth a question of the relay.
 */
function asksForShape(following: Buffer, name: string): boolean {
  const body = MESSAGE_HEAD_BYTES
  if (following[0] === FrontendMessage.describe)
    return following[body] === OF_STATEMENT && textAt(following, body + 1) === name
  if (following[0] !== FrontendMessage.bind || name !== '') return false
  return following[following.indexOf(0, body) + 1] === 0
}
