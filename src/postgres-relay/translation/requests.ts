/** Records a client's messages, and adds what its present server connection needs for them. */
import { isStandby, type LinkState } from '../../engines/postgres/links/server-link.ts'
import {
  afterName,
  likelyStatementAt,
  statementAt,
  textAt,
} from '../../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../../postgres-protocol/wire/message-types.ts'
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import { renamed } from '../blocks/bound-calls.ts'
import { firstBatch, textsIn } from '../client-batches.ts'
import { FORBIDDEN_TEXT, PIN_REFUSED } from '../failures/server-errors.ts'
import type { Statement } from '../state/client-statements.ts'
import { typedParse } from '../state/statement-shape.ts'
import { marksOf, type TextMarks, UNKNOWN_TEXT } from '../state/statement-text.ts'
import { REFUSED, type PoolerRequests } from '../pooler/pooler-requests.ts'
import { OF_STATEMENT } from '../pooler/unnamed-statement.ts'
import { OWN_STATEMENT, queryTextOf, runOwn } from './restores.ts'
import type { SessionRecords } from './session-records.ts'
import type { StandIns } from './stand-ins.ts'

const REFUSED_QUERY = new MessageWriter().query(REFUSED).take()
const ownBatch = (...sql: string[]): Buffer => sql.reduce(runOwn, new MessageWriter()).sync().take()
const SAVEPOINT = ownBatch(`SAVEPOINT ${OWN_STATEMENT}`)
const BACK_TO_SAVEPOINT = ownBatch(`ROLLBACK TO ${OWN_STATEMENT}`, `RELEASE ${OWN_STATEMENT}`)

export interface RequestsDeps {
  readonly link: () => LinkState
  readonly pooler: () => PoolerRequests | null
  readonly isInBlock: () => boolean
  readonly pin: () => boolean
  readonly mayPin: () => boolean
  readonly mayShareListening: () => boolean
}

export class Requests {
  readonly #session: SessionRecords
  readonly #deps: RequestsDeps
  /** The message to send in place of the current one. */
  #replacement: Buffer | null = null
  /**
   * Messages to insert before the client's batch, which begins at `#batchStart`. That offset is -1
   * if the batch began in an earlier chunk.
   */
  readonly #added: Buffer[] = []
  #batchStart = -1
  /** Name of the statement in the last Bind. */
  #boundName = ''
  /** Whether a block is open after the statements sent so far, and before the current batch. */
  #expectsBlock = false
  #beginsInBlock = false
  /** Set while messages are recorded that the server has got already, and that need nothing. */
  isLate = false
  standIns: StandIns | null = null

  constructor(session: SessionRecords, deps: RequestsDeps) {
    this.#session = session
    this.#deps = deps
  }

  /** Returns the client's messages as the server needs them. */
  translate(messages: Buffer): Buffer {
    const parts: Buffer[] = []
    const pooler = this.#deps.pooler()
    let from = 0
    let at = 0
    /** The place in `parts` before the client's batch, once some of the batch is there. */
    let before = -1
    for (let end = 0; at < messages.length; at = end) {
      if (!this.#session.batches.isOpen) {
        this.#batchStart = at
        before = -1
        if (this.#session.batches.isQuiet) this.#expectsBlock = this.#deps.isInBlock()
        this.#beginsInBlock = this.#expectsBlock
      }
      end = messageEnd(messages, at)
      const own = pooler?.before(messages.subarray(at, end)) ?? null
      if (own !== null) {
        // A statement that is prepared again needs the session's settings, so it follows them.
        this.#batchStart = -1
        this.#added.push(own)
      }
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
    if (parts.length === 0) return messages
    return this.#session.checks.held.pass([...parts, messages.subarray(from, at)])
  }

  /** Returns messages that use `OWN_STATEMENT` as the present connection needs them. */
  own(messages: Buffer): Buffer {
    return this.#deps.pooler()?.unnamed.borrow(messages) ?? messages
  }

  #handleMessage(messages: Buffer, at: number, end: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    switch (messages[at]) {
      case FrontendMessage.sync:
        if (this.#session.batches.handleSync()) this.#session.runs.handleSync()
        return
      case FrontendMessage.query:
        this.#handleQuery(messages.toString('utf8', body, end - 1), messages.subarray(at, end))
        return
      case FrontendMessage.functionCall:
        if (this.#deps.pooler()?.refusesCall() === true) this.#replacement = REFUSED_QUERY
        this.#handleRun(UNKNOWN_TEXT)
        this.#session.batches.end()
        this.#session.runs.handleSync()
        return
      case FrontendMessage.flush:
      case FrontendMessage.copyData:
        return
      case FrontendMessage.copyDone:
      case FrontendMessage.copyFail:
        this.#session.batches.handleCopyEnd()
        return
      case FrontendMessage.bind:
        this.#session.batches.isOpen = true
        this.#bind(messages, at, end)
        this.#replacement =
          this.#deps.pooler()?.insteadOfBind(this.#replacement ?? messages.subarray(at, end)) ??
          this.#replacement
        return
      case FrontendMessage.execute:
        this.#session.batches.isOpen = true
        this.#execute(messages, at, end)
        return
      case FrontendMessage.describe:
        this.#session.batches.isOpen = true
        if (messages[body] === OF_STATEMENT) this.#use(statementAt(messages, body + 1))
        return
      case FrontendMessage.parse:
        this.#session.batches.isOpen = true
        this.#prepare(messages.subarray(at, end), messages.subarray(end))
        return
      case FrontendMessage.close:
        this.#session.batches.isOpen = true
        this.#close(messages[body] === OF_STATEMENT ? statementAt(messages, body + 1) : null)
        return
      default:
        this.#session.batches.isOpen = true
    }
  }

  #execute(messages: Buffer, at: number, end: number): void {
    const { restores, batches, runs } = this.#session
    const body = at + MESSAGE_HEAD_BYTES
    if (restores.hasPortals) {
      const restoring = restores.inExecute(textAt(messages, body), messages.subarray(at, end))
      if (restoring !== null) this.#replacement = this.own(restoring)
    }
    batches.handleStatement()
    runs.handleExecute(messages, body, end)
    const own = this.#deps.pooler()?.afterExecute(textAt(messages, body)) ?? null
    if (own !== null) this.#replacement = Buffer.concat([messages.subarray(at, end), own])
  }

  #bind(messages: Buffer, at: number, end: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    const nameAt = afterName(messages, body)
    this.#boundName = likelyStatementAt(messages, nameAt, this.#boundName)
    if (this.#preparesInPlace(messages, at)) this.#batchStart = -1
    const known = this.#session.statements.find(this.#boundName)
    if (known !== undefined && known.marks.uses.length > 0) this.#useNamedIn(known.message)
    const statement = this.#use(this.#boundName)
    if (!this.#handleRun(statement?.marks ?? UNKNOWN_TEXT))
      this.#replacement = new MessageWriter().bind(PIN_REFUSED, []).take()
    const portal = nameAt === body + 1 ? '' : textAt(messages, body)
    const standIn =
      statement && this.standIns?.standInFor(statement.sql, typedParse(statement, 'all'))
    if (standIn)
      this.#replacement ??= this.#bindInstead(standIn, messages.subarray(at, end), portal)
    this.#session.restores.handleBind(portal, statement?.marks.mayReset ? statement.sql : null)
    const sql = statement?.sql ?? (this.#boundName === FORBIDDEN_TEXT ? FORBIDDEN_TEXT : '')
    this.#session.runs.handleBind(portal, sql, statement?.marks)
  }

  /**
   * Whether the bound statement is prepared again in the middle of its batch, where it sees the
   * effects of earlier statements, such as ROLLBACK TO or a change of its table.
   */
  #preparesInPlace(messages: Buffer, at: number): boolean {
    const { batches, statements } = this.#session
    if (batches.statements === 0 || this.#batchStart < 0 || !this.#deps.isInBlock()) return false
    // A batch cannot leave its replica once the client has a part of the answer.
    if (!statements.isMissing(this.#boundName) || isStandby(this.#deps.link())) return false
    const rest = messages.subarray(at)
    // An error would skip a preparation on which a later batch relies.
    if (firstBatch(rest).length < rest.length) return false
    // The value of `lastval()` can only be brought along before the batch.
    const { named } = textsIn(rest, (name) => statements.find(name)?.sql)
    return named?.some((sql) => this.#session.tracker.lastValue.isTouchedBy(marksOf(sql))) === false
  }

  /** Syncs the statements that the SQL of a Query or Parse message names. */
  #useNamedIn(message: Buffer): void {
    const isParse = message[0] === FrontendMessage.parse
    const start = isParse ? afterName(message, MESSAGE_HEAD_BYTES) : MESSAGE_HEAD_BYTES
    const { sql, encoding } = queryTextOf(message, start)
    for (const { name, isRun } of marksOf(sql).uses)
      this.#use(Buffer.from(name, encoding).toString('latin1'), isRun)
  }

  /** The client's statement is bound first, so that it still fails if its columns have changed. */
  #bindInstead(parse: Buffer, bind: Buffer, portal: string): Buffer {
    const { statements, batches } = this.#session
    const close = new MessageWriter().closeStatement(OWN_STATEMENT).take()
    const closePortal = new MessageWriter().closePortal(OWN_STATEMENT).take()
    // Behind a pooler, `close` would remove the client's unnamed statement before it is bound.
    const first = this.#deps.pooler() === null ? close : closePortal
    const before = [first, renamed(bind, [OWN_STATEMENT]), closePortal, parse]
    statements.awaitOwnRun(batches.current, before.length)
    statements.awaitOwnRun(batches.current, 1)
    return this.own(Buffer.concat([...before, renamed(bind, [portal, OWN_STATEMENT]), close]))
  }

  /** Returns the client's statement, after which the server has the same under that name. */
  #use(name: string, isRun = true): Statement | null | undefined {
    const { batches, checks, statements } = this.#session
    // Behind a pooler, a savepoint before the batch would replace the client's unnamed statement.
    if (this.#beginsInBlock && batches.statements > 0 && this.#deps.pooler() !== null)
      this.#batchStart = -1
    // A simple query opens no batch, and may have several statements.
    const mayFollowOthers = batches.statements > 0 || !batches.isOpen
    // An error must not fail the block ahead of earlier statements, such as SAVEPOINT or COMMIT.
    const needsSavepoint =
      this.#beginsInBlock && this.#batchStart >= 0 && mayFollowOthers && statements.isMissing(name)
    if (needsSavepoint) this.#addBatch(SAVEPOINT)
    for (const part of checks.provide(name, this.#batchStart < 0, isRun)) this.#added.push(part)
    if (needsSavepoint) this.#addBatch(BACK_TO_SAVEPOINT)
    return statements.synced(name)
  }

  /** Handles a statement that is about to run. Returns false if it must be refused. */
  #handleRun(marks: TextMarks): boolean {
    if (this.isLate) return true
    const link = this.#deps.link()
    this.#expectsBlock = marks.leavesBlockOpen ?? this.#expectsBlock
    if (link.isShared) {
      this.#session.tracker.handleSharedText(marks)
      return !marks.pins || this.#deps.mayPin()
    }
    const pins = marks.pins || (marks.listens && !this.#deps.mayShareListening())
    if (pins ? !this.#deps.pin() : this.#session.tracker.mayPin(marks) && !this.#deps.mayPin())
      return false
    this.#session.tracker.handleText(marks, link)
    // DISCARD ALL fails in a block, and behind another statement of its batch.
    if (marks.discardsAll && !this.#expectsBlock && this.#session.batches.statements === 0)
      link.isProcessKnown = false
    link.isProcessKnown ||= marks.asksProcess
    this.#bringLastval(marks)
    return true
  }

  #bringLastval(marks: TextMarks): void {
    const { tracker } = this.#session
    if (this.isLate || !tracker.lastValue.isTouchedBy(marks)) return
    const link = this.#deps.link()
    this.#runFirst(tracker.beforeLastval(marks, link, this.#batchStart >= 0 && !link.isShared))
  }

  /** Runs a statement before the client's batch. A simple query would remove its unnamed one. */
  #runFirst(sql: string | null): void {
    if (sql === null) return
    const own = new MessageWriter().closeStatement(OWN_STATEMENT).parse(OWN_STATEMENT, sql, [])
    own.bind(OWN_STATEMENT, []).execute().closeStatement(OWN_STATEMENT).sync()
    this.#addBatch(own.take())
  }

  #addBatch(messages: Buffer): void {
    this.#session.statements.handleInserted(this.#session.batches.current)
    this.#session.batches.addOwn(false, () => undefined)
    this.#added.push(this.own(messages))
  }

  #prepare(message: Buffer, following: Buffer): void {
    const name = statementAt(message, MESSAGE_HEAD_BYTES)
    if (name !== '') this.#use(name, this.#session.statements.synced(name) === undefined)
    // If the name is still taken, a Bind that is on its way runs the earlier text.
    if (name !== '' && this.#session.statements.isTaken(name))
      this.#session.tracker.handleText(UNKNOWN_TEXT, this.#deps.link())
    const describer = asksForShape(following, name) ? 'client' : 'relay'
    const { current: batch, statements: after } = this.#session.batches
    const { marks, sql } = this.#session.statements.prepare(name, message, {
      batch,
      after,
      describer,
    })
    this.#session.runs.handleParse(sql)
    // Some drivers wait for the description, so their Bind comes after the batch has begun.
    if (describer === 'client') this.#bringLastval(marks)
    if (marks.uses.length > 0) this.#useNamedIn(message)
    if (describer === 'relay')
      this.#replacement = Buffer.concat([
        message,
        new MessageWriter().describeStatement(name).take(),
      ])
  }

  #close(name: string | null): void {
    if (name === '' && this.#deps.pooler() !== null) this.#session.statements.dropUnnamed()
    else if (name !== null) this.#use(name, false)
    else this.#session.restores.forgetPortals()
    this.#session.statements.close(name, this.#session.batches.current)
  }

  #handleQuery(sql: string, message: Buffer): void {
    const marks = marksOf(sql)
    this.#session.restores.forgetPortals()
    const answer = marks.callsLastval
      ? this.#session.tracker.answerLastval(sql, this.#deps.link())
      : null
    if (answer !== null) this.#replacement = new MessageWriter().query(answer).take()
    else if (!this.#handleRun(marks))
      this.#replacement = new MessageWriter().query(`EXECUTE ${PIN_REFUSED}`).take()
    else {
      if (marks.uses.length > 0) this.#useNamedIn(message)
      const pooler = this.#deps.pooler()
      if (marks.mayReset || pooler !== null || this.standIns !== null) {
        const text = queryTextOf(message)
        const additions = pooler === null ? [] : pooler.inQuery(text.sql)
        additions?.unshift(...(this.standIns?.additionsTo(sql, text.sql) ?? []))
        this.#replacement =
          additions === null ? REFUSED_QUERY : this.#session.restores.inQuery(text, additions)
      }
    }
    this.#session.statements.handleQuery(this.#session.batches.current)
    this.#session.batches.handleStatement()
    this.#session.batches.end()
    this.#session.runs.handleQuery(sql, marks)
  }
}

/**
 * Whether the server will describe a statement to the client, if at all, right after its Parse.
 * An unnamed statement that is bound at once is not worth a question of the relay.
 */
function asksForShape(following: Buffer, name: string): boolean {
  const body = MESSAGE_HEAD_BYTES
  if (following[0] === FrontendMessage.describe)
    return following[body] === OF_STATEMENT && statementAt(following, body + 1) === name
  if (following[0] !== FrontendMessage.bind || name !== '') return false
  return following[afterName(following, body)] === 0
}
