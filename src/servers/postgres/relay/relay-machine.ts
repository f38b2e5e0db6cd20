/**
 * Translates between a client and the server connections that it uses one after the other, so that
 * its settings and prepared statements follow it. Messages pass unchanged wherever possible.
 *
 * A batch ends with a message that the server answers with ReadyForQuery. The machine counts those
 * sent and answered, and puts batches of its own between the client's: to set up a connection, and
 * to ask for the state of the session after a statement that may have changed it.
 */
import type { LinkState } from '../../../engines/postgres/links/server-link.ts'
import type { ReportFields } from '../wire/server-messages.ts'
import { Batches, type OwnBatch } from './batches.ts'
import { ClientStatements, type Statement } from './client-statements.ts'
import { textAt, valueAt } from '../../../engines/postgres/wire/message-fields.ts'
import { BackendMessage, FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { type LostBatches, Refusals } from './refusals.ts'
import { readReport } from './report.ts'
import { ServerErrors } from './server-errors.ts'
import { readState } from './session-state.ts'
import { SessionTracker } from './session-tracker.ts'
import { StatementRuns } from './statement-runs.ts'
import { marksOf, NO_MARKS } from './statement-text.ts'
import { ReportedSettings } from './reported-settings.ts'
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
  BackendMessage.parameterStatus,
  BackendMessage.ready,
])
/** Size limit of inspected messages, since users can raise errors and notices of any size. */
const INSPECTED_BYTES_MAX = 64 << 10

export class RelayMachine {
  readonly #statements = new ClientStatements()
  readonly #tracker: SessionTracker
  readonly #batches = new Batches()
  readonly #runs: StatementRuns
  readonly refusals = new Refusals()
  readonly #splitter = new MessageSplitter({ isMemoryReused: true })
  #link: LinkState | null = null
  /**
   * Messages to insert before the client's batch, which begins at `#batchStart`. That offset is -1
   * if the batch began in an earlier chunk.
   */
  readonly #added: Buffer[] = []
  #batchStart = -1
  #transaction = IDLE
  readonly reportedSettings = new ReportedSettings()
  readonly #errors = new ServerErrors()
  #setUpError: ReportFields | null = null
  #isTerminated = false

  /** `startSettings` are the settings of the client's startup packet. */
  constructor(startSettings: ReadonlyMap<string, string> = new Map(), runs = new StatementRuns()) {
    this.#runs = runs
    this.#tracker = new SessionTracker(this.#statements, startSettings)
  }

  /** Number of batches that the server has answered. */
  get endedBatches(): number {
    return this.#batches.ended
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

  /** Whether the client's messages may be sent. */
  get isReady(): boolean {
    return !this.#batches.isAwaited
  }

  get isInTransaction(): boolean {
    return this.#transaction !== IDLE
  }

  /** The reason why the session is pinned to its connection; null if it is not. */
  get pin(): string | null {
    return this.#tracker.pin ?? (this.#statements.isFull ? 'its prepared statements' : null)
  }

  /** Whether the client has sent Terminate. */
  get isTerminated(): boolean {
    return this.#isTerminated
  }

  /** Why the last connection could not get the session's settings. */
  get setUpError(): ReportFields | null {
    return this.#setUpError
  }

  /** The error with which the server ended the connection; null if it sent none. */
  get fatalError(): ReportFields | null {
    return this.#errors.fatal
  }

  /** Begins to use a connection. Returns what to send first, or null. */
  attach(link: LinkState): Buffer | null {
    this.#link = link
    this.reportedSettings.attach(link.reported)
    this.#statements.attach(link.prepared)
    this.#splitter.reset()
    this.#setUpError = null
    this.#errors.fatal = null
    return this.#setUp(link)
  }

  /** Returns the next batch of the machine's own when the server is quiet, or null. */
  next(): Buffer | null {
    const link = this.#link as LinkState
    const tracker = this.#tracker
    if (this.#transaction === FAILED) return null
    if (this.#transaction !== IDLE) {
      const restore = tracker.restore()
      return restore === null ? null : this.#query(restore, () => undefined)
    }
    tracker.handleTransactionEnd()
    if (!tracker.mustAsk) return tracker.mustRestore ? this.#setUp(link) : null
    const { sql, finish } = tracker.ask(link)
    return this.#query(sql, (batch) => {
      finish(batch.value === null ? null : readState(batch.value))
    })
  }

  #setUp(link: LinkState): Buffer | null {
    const sql = this.#tracker.setUp(link)
    if (sql === null) return null
    return this.#query(sql, ({ error }) => {
      this.#setUpError = error
      if (error === null) this.#tracker.handleSetUp(link)
    })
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
    for (let at = 0; at < messages.length;) {
      if (messages[at] === FrontendMessage.terminate) {
        this.#isTerminated = true
        return Buffer.concat([...parts, messages.subarray(from, at)])
      }
      if (!this.#batches.isOpen) this.#batchStart = at
      const end = messageEnd(messages, at)
      this.#handleMessage(messages, at, end)
      if (this.#added.length > 0) {
        // Insert before the whole batch, so that an error in it cannot make the server skip them.
        const offset = this.#batchStart < 0 ? at : this.#batchStart
        if (offset > from) parts.push(messages.subarray(from, offset))
        from = Math.max(from, offset)
        parts.push(...this.#added.splice(0))
      }
      at = end
    }
    this.#batchStart = -1
    return parts.length === 0 ? messages : Buffer.concat([...parts, messages.subarray(from)])
  }

  #handleMessage(messages: Buffer, at: number, end: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    switch (messages[at]) {
      case FrontendMessage.sync:
        // The server ignores Sync while it receives COPY data.
        if (!this.#batches.isCopying) this.#endBatch()
        return
      case FrontendMessage.query:
        this.#handleQuery(messages.toString('utf8', body, end - 1))
        return
      case FrontendMessage.functionCall:
        this.#endBatch()
        return
      case FrontendMessage.copyData:
        return
      case FrontendMessage.copyDone:
      case FrontendMessage.copyFail:
        this.#batches.isCopying = false
        return
      case FrontendMessage.bind:
        this.#batches.isOpen = true
        this.#bind(messages, body)
        return
      case FrontendMessage.execute:
        this.#batches.isOpen = true
        this.#runs.handleExecute(messages, body, end)
        return
      case FrontendMessage.describe:
        this.#batches.isOpen = true
        if (messages[body] === OF_STATEMENT) this.#use(textAt(messages, body + 1))
        return
      case FrontendMessage.parse:
        this.#batches.isOpen = true
        this.#prepare(messages.subarray(at, end))
        return
      case FrontendMessage.close:
        this.#batches.isOpen = true
        this.#close(messages[body] === OF_STATEMENT ? textAt(messages, body + 1) : null)
        return
      default:
        this.#batches.isOpen = true
    }
  }

  #endBatch(): void {
    this.#batches.end()
    this.#runs.handleSync()
  }

  #bind(messages: Buffer, body: number): void {
    const nameAt = messages.indexOf(0, body) + 1
    const statement = this.#use(textAt(messages, nameAt))
    const portal = nameAt === body + 1 ? '' : textAt(messages, body)
    this.#runs.handleBind(portal, statement?.sql ?? '')
  }

  #use(name: string): Statement | null | undefined {
    let statement = this.#statements.synced(name)
    if (statement === undefined) {
      this.#provide(name)
      statement = this.#statements.synced(name)
    }
    if (statement !== null && statement !== undefined && statement.marks !== NO_MARKS)
      this.#tracker.handleText(statement.marks, this.#link as LinkState)
    return statement
  }

  #prepare(message: Buffer): void {
    const name = textAt(message, MESSAGE_HEAD_BYTES)
    if (name !== '' && this.#statements.synced(name) === undefined) this.#provide(name)
    const { marks, sql } = this.#statements.prepare(name, message, this.#batches.current)
    this.#runs.handleParse(sql)
    if (marks.deallocates !== null) this.#use(marks.deallocates)
  }

  #close(name: string | null): void {
    if (name !== null && this.#statements.synced(name) === undefined) this.#provide(name)
    this.#statements.close(name, this.#batches.current)
  }

  #handleQuery(sql: string): void {
    const marks = marksOf(sql)
    if (marks !== NO_MARKS) {
      this.#tracker.handleText(marks, this.#link as LinkState)
      if (marks.deallocates !== null) this.#use(marks.deallocates)
    }
    this.#statements.handleQuery(this.#batches.current)
    this.#batches.endQuery()
    this.#runs.handleQuery(sql)
  }

  /** Syncs the server's statement under this name with the client's. */
  #provide(name: string): void {
    const messages = this.#statements.provide(name)
    if (messages.length === 0) return
    if (this.#batchStart < 0) {
      // The batch has begun already, and cannot be interrupted.
      this.#statements.awaitOwn(name, messages.length, this.#batches.current)
      this.#added.push(...messages)
      return
    }
    this.#statements.handleInserted(this.#batches.current)
    this.#batches.addOwn(false, ({ error }) => {
      if (error !== null) this.#statements.handleRefused(name)
      this.#errors.refusal = error
    })
    this.#added.push(...messages, SYNC_MESSAGE)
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
        const replacement = this.#errors.takeReplacement()
        if (replacement !== null) parts.push(replacement)
        from = end
      }
    }
    const isStreamed =
      length - at >= MESSAGE_HEAD_BYTES && this.#mayStream(chunk[at] as number, end - at)
    if (isStreamed) splitter.stream(chunk, end)
    else splitter.hold(chunk, at, end)
    const passing = chunk.subarray(from, isStreamed ? length : at)
    return parts === null ? passing : Buffer.concat([...parts, passing])
  }

  /** Whether an incomplete message passes in pieces. Answers to the relay itself never do. */
  #mayStream(type: number, bytes: number): boolean {
    return this.#batches.hidden === null && (bytes > INSPECTED_BYTES_MAX || !INSPECTED.has(type))
  }

  /** Returns whether the client gets the message. */
  #passes(type: number, chunk: Buffer, at: number): boolean {
    const { hidden } = this.#batches
    if (type === BackendMessage.ready) {
      this.#transaction = chunk[at + MESSAGE_HEAD_BYTES] as number
      if (hidden === null) {
        this.#errors.refusal = null
        this.#runs.handleReady(this.#transaction !== IDLE)
      }
      this.#statements.handleEnd(this.#batches.handleReady())
      return hidden === null
    }
    if (type === BackendMessage.parameterStatus) this.#handleReport(chunk, at + MESSAGE_HEAD_BYTES)
    if (type === BackendMessage.notification) return true
    if (type === BackendMessage.error) return this.#handleError(chunk, at)
    if (type === BackendMessage.notice && this.#errors.announcesEnd(chunk, at)) return false
    if (hidden !== null) {
      if (type === BackendMessage.dataRow) hidden.value = valueAt(chunk, at)
      return false
    }
    if (type === BackendMessage.parseComplete || type === BackendMessage.closeComplete)
      return this.#statements.handleAcknowledged()
    if (type === BackendMessage.commandComplete) this.#handleTag(chunk, at)
    else if (type === BackendMessage.portalSuspended) this.#runs.handleSuspended()
    else if (type === BackendMessage.emptyQuery) this.#runs.handleEmpty()
    else if (type === BackendMessage.copyIn) {
      this.#batches.handleCopyIn()
      this.#runs.handleCopyIn()
    }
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
    this.#tracker.handleTag(tag, this.#link as LinkState)
    this.#runs.handleTag(tag)
  }

  #handleReport(chunk: Buffer, at: number): void {
    const name = textAt(chunk, at)
    const value = textAt(chunk, chunk.indexOf(0, at) + 1)
    this.reportedSettings.handle(name, value, this.#batches.hidden !== null)
    if (this.#batches.hidden !== null) return
    if (!this.isIdle) this.#tracker.handleReport()
  }

  #handleError(chunk: Buffer, at: number): boolean {
    const report = readReport(chunk, at)
    const { hidden } = this.#batches
    if (hidden !== null) hidden.error = report
    const passes = this.#errors.handle(report, hidden !== null)
    if (hidden === null && this.#errors.fatal === null) this.#runs.handleError(report['C'] ?? '')
    return passes
  }

  /**
   * Handles a lost connection, and returns what the client still waits for. Its statements and
   * settings remain for the next connection.
   */
  handleLost(): LostBatches {
    this.#statements.handleLost()
    this.#tracker.handleLost()
    this.#link = null
    this.#transaction = IDLE
    return this.#batches.handleLost()
  }

  /** Returns the SQL of a statement that the client has prepared. */
  textOf(name: string): string | undefined {
    return this.#statements.find(name)?.sql
  }
}
