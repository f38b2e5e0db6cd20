/**
 * Translates between a client and the server connections that it uses one after the other, so that
 * its settings and prepared statements follow it. Messages pass unchanged wherever possible.
 *
 * A batch ends with a message that the server answers with ReadyForQuery. The translator counts
 * those sent and answered, and puts batches of its own between the client's: to set up a
 * connection, and to ask for the state of the session after a statement that may have changed it.
 */
import { assert } from '../../base/core/assert.ts'
import { background } from '../../base/background.ts'
import { isStandby, type LinkState } from '../../engines/postgres/links/server-link.ts'
import { StoredCode } from '../../engines/postgres/statements/stored-code.ts'
import { BackendMessage, FrontendMessage } from '../../postgres-protocol/wire/message-types.ts'
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import { type ReportFields, ServerMessages } from '../../postgres-protocol/wire/server-messages.ts'
import { Batches, type LostBatches, type OwnBatch } from './batches.ts'
import { FETCH_REST, type PortalRest } from '../blocks/unnamed-portal.ts'
import { batchesUntilBind } from '../client-batches.ts'
import type { ReopenedBlock } from '../failures/client-block.ts'
import { lostWith } from '../failures/lost-work.ts'
import { ServerErrors } from '../failures/server-errors.ts'
import type { Listening } from '../listening/listening.ts'
import { ClientStatements, type Statement } from '../state/client-statements.ts'
import { LeadingReset } from '../state/leading-reset.ts'
import { ReportedSettings } from '../state/reported-settings.ts'
import { SessionTracker, type Question } from '../state/session-tracker.ts'
import { StatementChecks } from '../state/statement-checks.ts'
import type { TextMarks } from '../state/statement-text.ts'
import { StatementRuns } from '../statement-runs.ts'
import { Requests } from './requests.ts'
import type { StandIns } from './stand-ins.ts'
import { Responses } from './responses.ts'
import { Restores, runOwn } from './restores.ts'
import { PoolerRequests } from '../pooler/pooler-requests.ts'
import { SharedSession } from '../pooler/shared-session.ts'
import { COMMON_SETTINGS, settingsQuery } from '../state/session-state.ts'

const SYNC_MESSAGE = new MessageWriter().sync().take()
const SETTINGS_LOST = lostWith('its last settings')
const STATE_LOST = lostWith('what a function may have left there')

export interface TranslatorDeps {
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
  /** Ends the session, because this state was lost with a pooler's server session. */
  readonly onStateLost?: (state: string) => void
  /** Called when `next` may go on, after an answer that has come on another connection. */
  readonly resume?: () => void
  /**
   * Called when the server has refused to show the session's state. Returns true if the session has
   * left the connection for that. Otherwise it is pinned there.
   */
  readonly leavesUnread?: (refusal: ReportFields) => boolean
}

export class Translator {
  readonly #deps: TranslatorDeps
  readonly #statements = new ClientStatements()
  readonly #tracker: SessionTracker
  readonly #batches = new Batches()
  readonly #restores: Restores
  readonly #requests: Requests
  readonly #responses: Responses
  #link: LinkState | null = null
  /** Null unless the connection leads through a transaction pooler. */
  #pooler: PoolerRequests | null = null
  readonly reportedSettings = new ReportedSettings()
  readonly errors = new ServerErrors()
  readonly #checks = new StatementChecks(this.#statements, this.#batches, this.errors)
  #setUpError: ReportFields | null = null
  #isLeaving = false
  /** Repeats the last changes of the settings, until a server has reported their result. */
  unreadSettings: ReopenedBlock | null = null
  #mustRepeat = false
  /** The query for the startup settings, if any later client may find them applied. */
  readonly commonSettings: string

  /** `startSettings` are the settings of the client's startup packet. */
  constructor(
    startSettings: ReadonlyMap<string, string> = new Map(),
    runs = new StatementRuns(),
    deps: TranslatorDeps = {
      code: new StoredCode(() => 0),
      processId: 0,
      pin: () => true,
      mayPin: () => true,
    },
  ) {
    this.#deps = deps
    const areCommon = [...startSettings.keys()].every((name) => COMMON_SETTINGS.test(name))
    this.commonSettings = areCommon ? settingsQuery(startSettings) : ''
    this.#tracker = new SessionTracker(this.#statements, startSettings, deps.code)
    this.#tracker.onSettings = deps.onSettings ?? null
    this.#restores = new Restores(startSettings, this.#batches)
    const records = {
      restores: this.#restores,
      statements: this.#statements,
      tracker: this.#tracker,
      batches: this.#batches,
      checks: this.#checks,
      runs,
    }
    const { reportedSettings, errors } = this
    const { processId, listening, pin, mayPin } = deps
    const link = (): LinkState => this.#link as LinkState
    const pooler = (): PoolerRequests | null => this.#pooler
    reportedSettings.carried = () =>
      this.isInTransaction ? undefined : this.#pooler?.session.carried.values
    this.#responses = new Responses(records, {
      link,
      pooler,
      reportedSettings,
      errors,
      processId,
      listening,
    })
    this.#requests = new Requests(records, {
      link,
      pooler,
      isInBlock: () => this.isInTransaction,
      pin,
      mayPin,
      mayShareListening: () => this.#mayShareListening,
    })
  }

  /** Whether the client has begun a batch and not ended it. */
  get isBatchOpen(): boolean {
    return this.#batches.isOpen
  }

  /** Whether the server waits for the data of a COPY. */
  get isCopying(): boolean {
    return this.#batches.isCopying
  }

  /** Whether the client has only a part of a message, so that no other can follow. */
  get isWithinMessage(): boolean {
    return this.#responses.splitter.isStreaming
  }

  /** The bytes that the client still lacks of a message that it has in part. */
  get missingBytes(): number {
    return this.#responses.splitter.missingBytes
  }

  /** Whether the server refuses all statements up to the end of the transaction block. */
  get isFailed(): boolean {
    return this.#responses.isFailed
  }

  /** The number of statements that have succeeded in the client's last batch. */
  get completed(): number {
    return this.#batches.completed
  }

  /** Whether the server has answered everything and waits for the client. */
  get isQuiet(): boolean {
    return this.#batches.isQuiet
  }

  /** The number of batches that the server has got and not answered, with the relay's own. */
  get unanswered(): number {
    return this.#batches.current - this.#batches.answered
  }

  /** Whether the server is quiet, and no transaction is open. */
  get isIdle(): boolean {
    return !this.isInTransaction && this.#batches.isQuiet
  }

  /** Whether a change of the session may be lost with the connection. */
  get isStateUnknown(): boolean {
    if (this.#pooler !== null) return this.#pooler.session.hasNewSettings && this.holdsServer
    if (this.unreadSettings !== null) return false
    // What a read may have left at a standby shows in its code, which the next server has, too.
    const isAsking = this.#tracker.isAsking && (this.#link === null || !isStandby(this.#link))
    return isAsking || (this.#tracker.mustAsk && !this.isInTransaction)
  }

  /** Whether the server has begun more work after such a change, and could not be asked. */
  get hasUnreadCommit(): boolean {
    return this.#pooler === null && this.#tracker.hasUnreadCommit
  }

  get mayHaveCodeState(): boolean {
    return this.#tracker.mayHaveCodeState
  }

  /** See `SessionTracker.mayHave`. */
  mayHave(...asked: Parameters<SessionTracker['mayHave']>): boolean {
    return this.#tracker.mayHave(...asked)
  }

  /** Call it when the recent statements have left nothing on the connection, except `lastval`. */
  handleTraceless(lastval: string | null = null): void {
    if (lastval !== null) this.#tracker.lastValue.handleRead(lastval)
    this.#tracker.forgetStatements()
  }

  /** Whether messages of the client wait for the check of a statement. */
  get isHolding(): boolean {
    return this.#checks.isHolding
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
    if (this.#tracker.reading !== null) return false
    return !this.#batches.isAwaited && this.#deps.listening?.isMoving !== true
  }

  get isInTransaction(): boolean {
    return this.#responses.isInTransaction
  }

  /** The reason why the session is pinned to its connection; null if it is not. */
  get pin(): string | null {
    if (this.#statements.isFull) return 'its prepared statements'
    const isListening = this.#link !== null && this.channels.length > 0 && !this.#mayShareListening
    return this.#pooler?.hold.pin ?? this.#tracker.pin ?? (isListening ? 'LISTEN' : null)
  }

  /** Why the last connection could not get the session's settings. */
  get setUpError(): ReportFields | null {
    return this.#setUpError
  }

  /** Begins to use a connection. Returns what to send first, or null. */
  attach(link: LinkState): Buffer | null {
    this.#use(link)
    return this.#setUp(link) ?? this.next()
  }

  /** Whether settings and prepared statements are all that the session brings to a connection. */
  get travelsLight(): boolean {
    return this.#tracker.isKnown && this.channels.length === 0 && !this.#mustRepeat
  }

  /**
   * Begins to use a connection whose reset can go with the first batch; otherwise returns null. The
   * server reports settings only after that batch, so the reset must change none of them.
   */
  attachWithReset(link: LinkState): LeadingReset | null {
    const mayLead = link.isDirect && this.travelsLight && this.#tracker.mustReset(link)
    if (!mayLead || !this.reportedSettings.areKnown(link.reported)) return null
    this.#use(link)
    this.#tracker.handleLeadingReset(link)
    return new LeadingReset(this.#tracker.settings, link.reported)
  }

  /** Takes the outcome of that reset. If it has failed, none of the client's statements has run. */
  handleReset(hasSucceeded: boolean): void {
    if (hasSucceeded) this.#tracker.handleSetUp(this.#link as LinkState)
    else this.#tracker.forgetStatements()
  }

  #use(link: LinkState): void {
    this.#link = link
    this.#pooler = link.isShared ? this.#openPooler(link) : null
    this.#restores.followsDiscard = !link.isShared
    this.reportedSettings.attach(link.reported)
    this.#statements.attach(link.prepared)
    this.#responses.reset()
    this.#setUpError = null
    this.#deps.listening?.moveIn()
  }

  #openPooler(link: LinkState): PoolerRequests {
    const tracker = this.#tracker
    const session = new SharedSession(this.#deps.code, () => tracker.settings)
    const deps = { statements: this.#statements, batches: this.#batches, errors: this.errors }
    const onLost = (state: string): void => this.#deps.onStateLost?.(state)
    return new PoolerRequests(session, { ...deps, tracker, link, onLost })
  }

  /** Whether the relay holds a pooler's server session, which must end if the client leaves. */
  get holdsServer(): boolean {
    return this.#pooler?.hold.isHeld === true
  }

  /** Returns a warning about the messages that were last sent, or null. */
  takeWarning(): ReportFields | null {
    if (this.#pooler === null) return null
    const { warning } = this.#pooler.session
    this.#pooler.session.warning = null
    return warning
  }

  /** Returns the query for a question of the relay's own. The server must be quiet. */
  ask({ sql, finish }: Question): Buffer {
    return this.#query(sql, ({ value, error }) => finish(error === null ? value : null, error))
  }

  /**
   * Like `ask` for a single statement, which may follow a batch that is under way. It keeps the
   * client's unnamed statement, and a portal that the client has read only in part.
   */
  askAfterBatch({ sql, finish }: Question, isAwaited: OwnBatch['isAwaited'] = 'when-last'): Buffer {
    this.#batches.addOwn(isAwaited, ({ value, error }) => finish(error === null ? value : null))
    return this.#requests.own(runOwn(new MessageWriter(), sql).sync().take())
  }

  /** Returns the batch that reads the rest of the unnamed portal. The server must be quiet. */
  askPortalRest(rest: PortalRest): Buffer {
    const finish: OwnBatch['finish'] = ({ error, shape: { columns } }) => {
      const isWhole = error === null && columns?.[0] === BackendMessage.rowDescription
      this.#responses.carriedColumns = rest.description = isWhole ? columns : null
    }
    this.#batches.addOwn(true, finish, (row) => rest.add(row))
    return FETCH_REST
  }

  /** Returns the next batch of the relay's own when the server is quiet, or null. */
  next(): Buffer | null {
    const link = this.#link as LinkState
    const tracker = this.#tracker
    if (this.isInTransaction || tracker.reading !== null) return null
    if (tracker.refusal !== null) {
      if (this.#deps.leavesUnread?.(tracker.refusal) === true) return null
      tracker.keepUnread(link)
    }
    const step = this.#pooler?.hold.next() ?? null
    if (step !== null) return this.ask(step)
    tracker.handleTransactionEnd(link)
    const lookUp = this.#findLostState() ?? this.#repeatSettings()
    if (lookUp !== null) return lookUp
    const { listening } = this.#deps
    if (listening?.isMoving === true) return this.#moveListening(listening)
    const question = tracker.ask(link)
    const isReading = this.#followReading()
    if (question !== null) return this.ask(question)
    if (isReading) return null
    if (tracker.mustRestore) return this.#setUp(link)
    const mustMove = this.#isLeaving && this.pin === null
    this.#isLeaving = false
    if (!mustMove || listening === undefined) return null
    listening.moveOut(() => this.#responses.splitter.heldBytes === 0)
    return this.#moveListening(listening)
  }

  #followReading(): boolean {
    const { reading } = this.#tracker
    const goOn = (): void => {
      if (this.#tracker.reading !== reading) return
      this.#tracker.reading = null
      this.#deps.resume?.()
    }
    background(reading?.then(goOn))
    return reading !== null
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

  #repeatSettings(): Buffer | null {
    const unread = this.unreadSettings
    if (unread === null || this.#setUpError !== null) return null
    if (!this.#mustRepeat || unread.steps.length === 0) {
      this.#mustRepeat = false
      if (!this.#tracker.mustAsk) this.unreadSettings = null
      return null
    }
    // A transaction pooler would leave the settings to other clients.
    if (this.#pooler !== null) {
      this.#setUpError = SETTINGS_LOST
      return null
    }
    this.#mustRepeat = false
    return this.reopenBlock(unread, (error) => {
      if (error !== null) this.#setUpError = SETTINGS_LOST
    })
  }

  #findLostState(): Buffer | null {
    const found = this.#tracker.findLostState()
    if (found === true) this.#setUpError = STATE_LOST
    return typeof found === 'boolean' ? null : this.ask(found)
  }

  /** Returns the messages that open the client's block again. `finish` takes each step's error. */
  reopenBlock(
    { steps, hasSettings }: ReopenedBlock,
    finish: (error: ReportFields | null) => void,
  ): Buffer {
    if (hasSettings) this.#tracker.handleRepeated()
    const finishStep: OwnBatch['finish'] = ({ error }) => finish(error)
    return Buffer.concat(
      (this.#pooler?.reopen(steps) ?? steps).map((step) => {
        if (typeof step === 'string') return this.#query(this.#restores.inText(step), finishStep)
        this.#batches.addOwn(true, finishStep)
        return this.#requests.own(step)
      }),
    )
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

  /**
   * Returns the batches up to the first for which a statement has to be prepared again. That may
   * fail, so later ones must not rely on it yet.
   */
  portionOf(messages: Buffer): Buffer {
    const statements = this.#statements
    return statements.hasNamed
      ? batchesUntilBind(messages, (name) => statements.isMissing(name))
      : messages
  }

  /** Returns the client's messages as the server needs them. */
  toServer(messages: Buffer, standIns: StandIns | null = null): Buffer {
    this.#requests.standIns = standIns
    if (this.isQuiet) this.#pooler?.beginBatch(this.#responses.block)
    return this.#requests.translate(messages)
  }

  /** Whether the session of a parked connection may send a plain read (../plain-read.ts). */
  get isAtRest(): boolean {
    const hasNews = this.errors.fatal !== null || !this.#responses.splitter.isBetweenMessages
    if (hasNews || this.#pooler !== null || this.#setUpError !== null) return false
    return this.#tracker.channels.length === 0 && !this.#restores.hasPortals
  }

  /** Whether a statement needs nothing of the translator but its record. */
  passesUnchanged(marks: TextMarks): boolean {
    return (
      marks.isPlain && !this.#tracker.mayPin(marks) && !this.#tracker.lastValue.isTouchedBy(marks)
    )
  }

  /** Returns a statement that the server is known to have as the client has prepared it. */
  checkedStatement(name: string): Statement | null {
    const statements = this.#statements
    const isUnchecked = statements.findUnchecked(name, this.#batches.current) !== undefined
    return isUnchecked ? null : (statements.synced(name) ?? null)
  }

  handlePlainSent(marks: TextMarks): void {
    this.#tracker.handleText(marks, this.#link as LinkState)
  }

  /** Records what a plain read has changed. `type` is that of its first message. */
  handlePlainAnswer(type: number | undefined, statement: Statement): void {
    if (type === FrontendMessage.parse) this.#statements.handleUnnamed(statement)
    else if (type === FrontendMessage.query) this.#statements.handleQuery(this.#batches.current)
    this.#tracker.handleTransactionEnd(this.#link as LinkState)
  }

  /** Records a plain read whose answer is to be translated after all. */
  recordSent(messages: Buffer): void {
    this.#requests.isLate = true
    const translated = this.toServer(messages)
    this.#requests.isLate = false
    assert(translated === messages, 'a plain read needs no translation')
  }

  /** Ends the batch that was sent last, as if the server had skipped all of its messages. */
  handleSkipped(): void {
    this.toClient(new ServerMessages().readyForQuery('I').take())
    this.#tracker.handleTransactionEnd(this.#link as LinkState)
  }

  /** Returns the server's bytes as the client needs them. @throws Error on a malformed message */
  toClient(received: Buffer): Buffer {
    return this.#responses.translate(received)
  }

  /**
   * Handles a lost connection, and returns what the client still waits for. Its statements and
   * settings remain for the next connection.
   */
  handleLost(): LostBatches {
    this.#statements.handleLost()
    this.#checks.handleLost()
    this.#tracker.handleLost(this.#link)
    this.#mustRepeat = this.unreadSettings !== null
    this.#restores.handleLost()
    this.#deps.listening?.handleLost()
    this.#isLeaving = false
    this.#link = this.#pooler = null
    this.#responses.reset()
    return this.#batches.handleLost()
  }

  forgetUnnamed(): void {
    this.#statements.forgetUnnamed()
  }

  /** Returns the SQL of a statement that the client has prepared. */
  textOf(name: string): string | undefined {
    return this.#statements.find(name)?.sql
  }

  /** Returns the Parse message of a statement that the client has prepared. */
  parseOf(name: string): Buffer | undefined {
    return this.#statements.find(name)?.message
  }
}
