/**
 * A plain read is one statement that only reads, sent by a session at rest on a route that holds.
 * The translator would pass it and its answer on unchanged, so it is left out. Whenever something
 * else happens meanwhile, it learns of the read late, and the session goes on the general way.
 *
 * This is the work of `holding` and `passing` in core/session.ts. A property test compares the
 * two ways (test/simulation/relay/plain-reads.test.ts).
 */
// The global `Buffer` is a getter, which each use would call.
import { Buffer } from 'node:buffer'
import { isDelegated, type Permit } from '../databases/copies/gate.ts'
import { statementAt, textAt } from '../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../postgres-protocol/wire/message-splitter.ts'
import { BackendMessage, FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import type { Exchange } from './exchange.ts'
import { fitsAnyCopy } from './need.ts'
import type { Request } from './request.ts'
import type { RequestReader } from './routing/request-reader.ts'
import type { Need } from './routing/routes.ts'
import type { Statement } from './state/client-statements.ts'
import { marksOf } from './state/statement-text.ts'
import type { Kinds } from './statement-access.ts'
import { isSelectTag } from './translation/responses.ts'

const PLAIN_BYTES_MAX = 16 << 10
const BODY = MESSAGE_HEAD_BYTES
const OF_PORTAL = 0x50
const IDLE = 0x49

export class PlainRead {
  readonly #exchange: Exchange
  readonly #statement: Statement
  /** Null unless the session's statements are classified. */
  readonly #kinds: Kinds
  readonly request: Request
  permit: Permit | null
  #sentMs = 0

  /** Returns null unless the messages are a plain read, whose transaction then begins. */
  static begin(messages: Buffer, exchange: Exchange, reader: RequestReader): PlainRead | null {
    const { backend, translator, routes, current, delivery } = exchange
    const hasLink = backend.link !== null
    // Another connection lacks the statement of a Bind.
    if (hasLink ? !backend.isParked : messages[0] === FrontendMessage.bind) return null
    if (!translator.isAtRest || !delivery.isPlain || routes.isInCluster) return null
    const statement = messages.length > PLAIN_BYTES_MAX ? null : statementIn(messages, exchange)
    if (statement === null || !translator.passesUnchanged(statement.marks)) return null
    const request = reader.readPlain(messages, statement.sql)
    if (request === null) return null
    const { after } = request.terms.wishes
    if (after !== undefined && routes.consistency.positions.isNew(after, false)) return null
    const texts = [statement.sql]
    current.begin(request.terms.wishes)
    routes.handleBegin(() => texts, false)
    const { isSplit } = routes
    const kinds = isSplit ? routes.statements.valid(texts) : null
    if (isSplit && !fitsAnyCopy(statement.sql, messages, kinds, exchange)) return null
    const need = isSplit ? 'read' : 'write'
    const isHeld = hasLink ? backend.unparkFor(need) : takeFree(need, statement, exchange)
    if (!isHeld || !routes.consistency.takesPlainRead) return null
    return new PlainRead(exchange, request, statement, kinds)
  }

  private constructor(exchange: Exchange, request: Request, statement: Statement, kinds: Kinds) {
    this.#exchange = exchange
    this.#statement = statement
    this.#kinds = kinds
    this.request = request
    this.permit = exchange.routes.consistency.permit() ?? this.#delegate()
  }

  /** Returns a permit if the replica's node can check the read; otherwise null. */
  #delegate(): Permit | null {
    const { backend, routes } = this.#exchange
    return backend.canWriteIfLevel ? routes.consistency.delegate() : null
  }

  /** Calls back with a permit if the replica has what the read must see. */
  hold(finish: (permit: Permit | null) => void): void {
    const { runs, backend } = this.#exchange
    if (backend.link?.isWanted === true) runs.setWaiting(true)
    this.#exchange.confirm(finish)
  }

  send(): void {
    const { routes, translator, backend, runs, watch, rescue, clock } = this.#exchange
    routes.consistency.admit(this.request, this.permit)
    translator.handlePlainSent(this.#statement.marks)
    runs.setWaiting(true)
    this.#sentMs = clock.nowMs()
    if (backend.isOnReplica) watch.handleSentToReplica(this.#sentMs)
    if (routes.hasOtherCopies) rescue?.handleSent(this.#sentMs, this.request)
    if (isDelegated(this.permit)) backend.writeIfLevel(this.request.messages, this.permit.history)
    else this.#exchange.write(this.request.messages)
  }

  /** Passes the chunk on if it is the whole answer, with nothing but rows. Returns whether so. */
  handleData(chunk: Buffer): boolean {
    const { translator, backend, runs, watch, rescue } = this.#exchange
    const { parseComplete, bindComplete, rowDescription, dataRow } = BackendMessage
    const ready = chunk.length - BODY - 1
    if (chunk[ready] !== BackendMessage.ready || chunk[ready + BODY] !== IDLE) return false
    const isParsed = this.request.messages[0] === FrontendMessage.parse
    let at = 0
    let rows = 0
    for (let type = chunk[at]; type !== BackendMessage.commandComplete; type = chunk[at]) {
      if (type === dataRow) rows++
      else if (type !== parseComplete && type !== bindComplete && type !== rowDescription)
        return false
      const end = messageEnd(chunk, at)
      if (end < at + BODY || end > ready) return false
      // The client may bind its unnamed statement again, on another connection.
      if (type === rowDescription && isParsed)
        chunk.copy((this.#statement.columns = Buffer.allocUnsafe(end - at)), 0, at, end)
      at = end
    }
    if (messageEnd(chunk, at) !== ready || !isSelectTag(chunk, at + BODY)) return false
    translator.handlePlainAnswer(this.request.messages[0], this.#statement)
    runs.handlePlainRead(this.#statement, this.#sentMs, rows)
    watch.handleAnswered('done')
    if (rescue !== null) rescue.sinceMs = null
    if (!this.#exchange.tell(chunk)) backend.link?.pause()
    backend.handleHeard()
    return true
  }

  /** Records the read that was sent as the general way would have. */
  recordLate(): void {
    const { translator, sent, runs } = this.#exchange
    const { request } = this
    sent.add(this.#kinds === null ? request : request.withKinds(this.#kinds), false)
    translator.recordSent(request.messages)
    runs.backdate(this.#sentMs)
  }
}

/** Takes a connection on the session's route. Returns whether the read may go there at once. */
function takeFree(need: Need, { marks }: Statement, exchange: Exchange): boolean {
  const { backend, translator } = exchange
  if (!backend.takeAgain(need) || !translator.isReady) return false
  exchange.reportSettings()
  return translator.isAtRest && translator.passesUnchanged(marks)
}

/**
 * Returns the statement of a batch that runs just one: a query, or Bind, Describe, Execute and Sync
 * for the unnamed portal. These may follow a Parse without a name.
 */
function statementIn(messages: Buffer, { translator }: Exchange): Statement | null {
  const { query, parse, bind, describe, execute, sync } = FrontendMessage
  const type = messages[0]
  const firstEnd = messageEnd(messages, 0)
  if (type === query && firstEnd === messages.length)
    return newStatement(messages, messages.toString('utf8', BODY, firstEnd - 1))
  const bindAt = type === parse ? firstEnd : 0
  if (messages[bindAt] !== bind || messages[bindAt + BODY] !== 0) return null
  let at = messageEnd(messages, bindAt)
  if (
    messages[at] === describe &&
    messages[at + BODY] === OF_PORTAL &&
    messages[at + BODY + 1] === 0
  )
    at = messageEnd(messages, at)
  if (messages[at] !== execute || messages[at + BODY] !== 0) return null
  at = messageEnd(messages, at)
  if (messages[at] !== sync || at + BODY !== messages.length) return null
  const isNamed = messages[bindAt + BODY + 1] !== 0
  if (type !== parse)
    return isNamed ? translator.checkedStatement(statementAt(messages, BODY + 1)) : null
  if (isNamed || messages[BODY] !== 0) return null
  return newStatement(messages.subarray(0, firstEnd), textAt(messages, BODY + 1))
}

function newStatement(message: Buffer, sql: string): Statement {
  return { message, sql, marks: marksOf(sql), parameters: null, columns: null }
}
