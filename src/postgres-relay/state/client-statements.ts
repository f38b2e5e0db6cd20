/**
 * The prepared statements of one client, which follow it from connection to connection. They keep
 * the client's names on the server.
 *
 * A name is *synced* when the server has the same statement under it as a dedicated connection
 * would. Before a message uses a name that is not synced, the relay prepares the client's statement
 * and checks its shape. From then on messages pass unchanged, and so do the server's
 * responses. Its acknowledgements show which statements to carry to the next connection.
 */
import type { PreparedStatement } from '../../engines/postgres/links/server-link.ts'
import { typedParse } from './statement-shape.ts'
import { marksOf, type TextMarks } from './statement-text.ts'
import { afterName, textAt } from '../../postgres-protocol/wire/message-fields.ts'
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import { MESSAGE_HEAD_BYTES } from '../../postgres-protocol/wire/message-splitter.ts'

export interface Statement extends PreparedStatement {
  readonly sql: string
  readonly marks: TextMarks
}

export type Describer = 'client' | 'relay'

/** A message whose effect counts once the server has acknowledged it. */
export interface Awaited {
  batch: number
  /** Name of the statement; null for a portal. */
  readonly name: string | null
  /** The statement to prepare; null if the message closes the name. */
  readonly statement: Statement | null
  /** Whether the relay added the message, so that the client must not see its response. */
  readonly isOurs: boolean
  /** The sender of the Describe that follows this Parse. Absent for other messages. */
  readonly describer?: Describer
  /** Whether the name was out of sync before the message. */
  readonly wasUnsynced: boolean
  /** For a message that removes the unnamed statement: the statements before it in its batch. */
  readonly after?: number
  /** For the Close that begins statements of the relay: the number of all their responses. */
  readonly responses?: number
}

/** Size limit of a session's saved statements. Beyond it the session is pinned instead. */
const SAVED_BYTES_MAX = 8 << 20
const NO_BYTES = Buffer.alloc(0)

export class ClientStatements {
  /** Statements that a server has acknowledged to the client, on any connection. */
  readonly #known = new Map<string, Statement>()
  /** Synced names, with the last statement that was sent under each. */
  readonly #synced = new Map<string, Statement | null>()
  /** The statements on the current connection by name; null where one is unknown. */
  #prepared = new Map<string, PreparedStatement | null>()
  /** Statements that were prepared here only to be removed, without a check of their shape. */
  readonly #unchecked = new Map<string, Statement>()
  #awaited: Awaited[] = []
  #savedBytes = 0

  /** Whether the session has more statements than can move with it. */
  get isFull(): boolean {
    return this.#savedBytes > SAVED_BYTES_MAX
  }

  get hasNamed(): boolean {
    return this.#savedBytes > 0
  }

  /** Begins to use another connection. */
  attach(prepared: Map<string, PreparedStatement | null>): void {
    this.#prepared = prepared
    this.#synced.clear()
    this.#unchecked.clear()
    this.#awaited = []
  }

  /** Returns the messages that close each statement on the connection that the client has not. */
  closeForeign(): Buffer[] {
    const messages: Buffer[] = []
    for (const [name, present] of this.#prepared) {
      if (name === '' || present === this.#known.get(name)) continue
      this.#prepared.delete(name)
      this.#synced.delete(name)
      messages.push(closeMessage(name))
    }
    return messages
  }

  /** Returns the statement under a name; undefined if the name is not synced yet. */
  synced(name: string): Statement | null | undefined {
    return this.#synced.get(name)
  }

  /** Returns the unchecked statement that a message of this batch may find under the name. */
  findUnchecked(name: string, batch: number): Statement | undefined {
    if (this.#unchecked.size === 0) return undefined
    const statement = this.#unchecked.get(name)
    const replaces = (one: Awaited): boolean =>
      !one.isOurs && one.batch === batch && one.name === name
    return statement === undefined || this.#awaited.some(replaces) ? undefined : statement
  }

  handleUnchecked(name: string, statement: Statement): void {
    this.#unchecked.set(name, statement)
    this.#prepared.set(name, null)
  }

  /** Ends the doubt about a name. Returns false if its statement is gone, or checked already. */
  takeUnchecked(name: string): boolean {
    return this.#unchecked.delete(name)
  }

  /** Whether a Parse of the name may fail and leave an earlier statement. */
  isTaken(name: string): boolean {
    return this.#known.has(name)
  }

  find(name: string): Statement | undefined {
    return this.#synced.get(name) ?? this.#known.get(name)
  }

  /** Whether `provide` has to prepare the client's statement on this connection. */
  isMissing(name: string): boolean {
    return !this.#synced.has(name) && this.#known.get(name) !== this.#prepared.get(name)
  }

  /** Syncs a name. Returns the messages that this takes, often none. */
  provide(name: string): Buffer[] {
    const wanted = this.#known.get(name)
    const present = this.#prepared.get(name)
    this.#synced.set(name, wanted ?? null)
    this.#unchecked.delete(name)
    if (present === wanted) return []
    if (wanted === undefined) {
      this.#prepared.delete(name)
      return [closeMessage(name)]
    }
    this.#prepared.set(name, wanted)
    const parse = typedParse(wanted, 'built-in')
    return present === undefined || name === '' ? [parse] : [closeMessage(name), parse]
  }

  /** Records that the server refused the messages from `provide`, or may have lost the name. */
  handleRefused(name: string): void {
    this.#synced.delete(name)
    this.#prepared.set(name, null)
  }

  /** Records messages from `provide` that share the client's batch. */
  awaitOwn(name: string, count: number, batch: number): void {
    const own = { batch, name, isOurs: true, wasUnsynced: true }
    if (count > 1) this.#awaited.push({ ...own, statement: null })
    this.#awaited.push({ ...own, statement: this.#synced.get(name) ?? null, describer: 'relay' })
  }

  /** Records statements that the relay runs within the client's batch. They begin with a Close. */
  awaitOwnRun(batch: number, responses: number): void {
    const close = { name: null, statement: null, isOurs: true, wasUnsynced: false }
    this.#awaited.push({ ...close, batch, responses })
  }

  /** How many responses the relay's statements get, if the next CloseComplete is their first. */
  get ownResponses(): number | undefined {
    return this.#awaited[0]?.responses
  }

  /** Records a Close of the relay, and perhaps its Parse, that come before all awaited messages. */
  awaitCloseFirst(name: string, batch: number, parsed?: Statement): void {
    const close = { batch, name, statement: null, isOurs: true, wasUnsynced: true }
    if (parsed !== undefined)
      this.#awaited.unshift({ ...close, statement: parsed, describer: 'relay' })
    this.#awaited.unshift(close)
  }

  /** Handles a Parse message of the client, which follows `after` statements in its batch. */
  prepare(
    name: string,
    message: Buffer,
    { batch, after, describer }: Required<Pick<Awaited, 'batch' | 'after' | 'describer'>>,
  ): Statement {
    const sql = textAt(message, afterName(message, MESSAGE_HEAD_BYTES))
    const saved = this.isFull ? NO_BYTES : Buffer.from(message)
    const marks = marksOf(sql)
    const statement = {
      message: saved,
      sql: this.isFull ? '' : sql,
      marks,
      parameters: null,
      columns: null,
    }
    const wasUnsynced = !this.#synced.has(name)
    this.#awaited.push({ batch, name, statement, isOurs: false, wasUnsynced, after, describer })
    this.#synced.set(name, statement)
    return statement
  }

  /** Takes a statement without a name that the server has acknowledged. */
  handleUnnamed(statement: Statement): void {
    this.#unchecked.delete('')
    this.#known.set('', statement)
    this.#synced.set('', statement)
    this.#prepared.set('', statement)
  }

  /** Handles a Close message of the client; `name` is null for a portal. */
  close(name: string | null, batch: number): void {
    this.#awaited.push({ batch, name, statement: null, isOurs: false, wasUnsynced: false })
  }

  /** Syncs the unnamed statement for the client's Close, without preparing it again. */
  dropUnnamed(): void {
    this.#synced.set('', null)
  }

  /** Removes the unnamed statement for a message that no server has answered. */
  forgetUnnamed(): void {
    this.#known.delete('')
    this.#synced.delete('')
  }

  /** Handles a simple query of the client, which removes the statement without a name. */
  handleQuery(batch: number): void {
    if (this.#awaited.length > 0)
      this.#awaited.push({
        batch,
        name: '',
        statement: null,
        isOurs: false,
        wasUnsynced: false,
        after: 0,
      })
    if (this.#known.size === 0 && this.#prepared.size === 0) return
    this.#known.delete('')
    this.#prepared.delete('')
    this.#synced.set('', null)
  }

  /** Handles a simple query that is not the client's. */
  handleOwnQuery(): void {
    this.#prepared.delete('')
    this.#synced.delete('')
  }

  /** Renumbers awaited messages after the relay inserted a batch before the client's. */
  handleInserted(batch: number): void {
    for (const awaited of this.#awaited) if (awaited.batch >= batch) awaited.batch++
  }

  /** Handles ParseComplete or CloseComplete. Returns the message that it answers. */
  handleAcknowledged(): Awaited | undefined {
    // `shift` calls into V8's runtime.
    const awaited = this.#awaited.length === 1 ? this.#awaited.pop() : this.#awaited.shift()
    if (awaited === undefined || awaited.name === null || awaited.isOurs) return awaited
    const { name, statement } = awaited
    this.#unchecked.delete(name)
    if (statement === null) {
      this.#remove(name)
      this.#prepared.delete(name)
    } else {
      if (name !== '') this.#savedBytes += statement.message.length
      this.#known.set(name, statement)
      this.#prepared.set(name, statement)
    }
    return awaited
  }

  /** Forgets messages of an ended batch that have failed, or that the server has skipped. */
  handleEnd(batch: number, completed: number): void {
    for (let isFirst = true; (this.#awaited[0]?.batch ?? Infinity) <= batch; isFirst = false) {
      const { name, statement, wasUnsynced, after = Infinity } = this.#awaited.shift() as Awaited
      if (name === null) continue
      // A Parse without a name removes the earlier statement even if it fails.
      if (name === '' && isFirst && after <= completed) this.#known.delete('')
      if (name !== '' && !wasUnsynced && statement === null) continue
      this.#prepared.set(name, null)
      if (!this.#awaited.some((later) => later.name === name && later.batch > batch))
        this.#synced.delete(name)
    }
  }

  handleLost(): void {
    this.#awaited = []
    this.#synced.clear()
  }

  /** Handles DEALLOCATE ALL, which also covers the statements on other connections. */
  handleAllRemoved(): void {
    for (const map of [this.#known, this.#prepared, this.#synced])
      for (const name of map.keys()) if (name !== '') map.delete(name)
    this.#savedBytes = 0
  }

  /** Handles DEALLOCATE of a name. Returns false if a later message has used the name already. */
  handleRemoved(name: string): boolean {
    if (this.#awaited.some((one) => one.name === name)) return false
    this.#remove(name)
    for (const map of [this.#prepared, this.#synced, this.#unchecked]) map.delete(name)
    return true
  }

  /** Removes what an SQL command has deallocated. `left` lists the names that the server has. */
  reconcile(left: readonly string[]): void {
    const present = new Set(left)
    for (const name of this.#synced.keys())
      if (name !== '' && !present.has(name)) this.#remove(name)
    for (const name of this.#prepared.keys())
      if (name !== '' && !present.has(name)) this.#prepared.delete(name)
  }

  #remove(name: string): void {
    if (name !== '') this.#savedBytes -= this.#known.get(name)?.message.length ?? 0
    this.#known.delete(name)
  }
}

export function closeMessage(name: string): Buffer {
  return new MessageWriter().closeStatement(name).take()
}
