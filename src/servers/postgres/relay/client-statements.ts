/**
 * The prepared statements of one client, which follow it from connection to connection. They have
 * the client's own names on the server too.
 *
 * A name is *alike* when the server has under it what the client would have on a connection of its
 * own. Before a message uses a name that is not, the server is given the client's statement, or is
 * made to forget another client's. From then on messages pass as they are, and the server's answers
 * are right whatever they are. The acknowledgements tell which statements to take along to the next
 * connection.
 */
import { marksOf, type TextMarks } from './statement-text.ts'
import { MessageWriter } from '../../../engines/postgres/wire/message-writer.ts'
import { MESSAGE_HEAD_BYTES } from '../../../engines/postgres/wire/message-splitter.ts'

export interface Statement {
  /** The client's Parse message. */
  readonly message: Buffer
  readonly sql: string
  readonly marks: TextMarks
}

/** A message whose effect counts once the server has acknowledged it. */
interface Awaited {
  batch: number
  /** Null for a portal. */
  readonly name: string | null
  /** Null: the name is closed. */
  readonly statement: Statement | null
  /** Added for the client, which gets no answer to it. */
  readonly isOurs: boolean
  /** The name was not alike before. */
  readonly wasOther: boolean
}

/** Statements of one session beyond this size are not kept, so that it stays where it is. */
const KEPT_BYTES_MAX = 8 << 20
const NO_BYTES = Buffer.alloc(0)

export class ClientStatements {
  /** What the server has acknowledged to the client, on any connection. */
  readonly #known = new Map<string, Statement>()
  /** Names that are alike, with the last statement that was sent under each. */
  readonly #alike = new Map<string, Statement | null>()
  /** Parse messages on the present connection by name; null where that is unknown. */
  #prepared = new Map<string, Buffer | null>()
  #awaited: Awaited[] = []
  #keptBytes = 0

  /** Whether the session has more statements than can move with it. */
  get isFull(): boolean {
    return this.#keptBytes > KEPT_BYTES_MAX
  }

  /** Begins to use another connection. */
  attach(prepared: Map<string, Buffer | null>): void {
    this.#prepared = prepared
    this.#alike.clear()
    this.#awaited = []
  }

  /** Returns the statement under a name; undefined if the name is not alike yet. */
  alike(name: string): Statement | null | undefined {
    return this.#alike.get(name)
  }

  find(name: string): Statement | undefined {
    return this.#alike.get(name) ?? this.#known.get(name)
  }

  /** Makes a name alike. Returns the messages for it, often none. */
  provide(name: string): Buffer[] {
    const wanted = this.#known.get(name)
    const present = this.#prepared.get(name)
    this.#alike.set(name, wanted ?? null)
    if (present === wanted?.message) return []
    if (wanted === undefined) {
      this.#prepared.delete(name)
      return [closeMessage(name)]
    }
    this.#prepared.set(name, wanted.message)
    if (present?.equals(wanted.message) === true) return []
    return present === undefined || name === ''
      ? [wanted.message]
      : [closeMessage(name), wanted.message]
  }

  /** The server has refused what `provide` returned. */
  handleRefused(name: string): void {
    this.#alike.delete(name)
    this.#prepared.set(name, null)
  }

  /** Notes messages of `provide` that share the client's batch. */
  awaitOwn(name: string, count: number, batch: number): void {
    const statement = this.#alike.get(name) ?? null
    for (let message = 0; message < count; message++)
      this.#awaited.push({ batch, name, statement, isOurs: true, wasOther: true })
  }

  /** Handles a Parse message of the client. */
  prepare(name: string, message: Buffer, batch: number): Statement {
    const textStart = message.indexOf(0, MESSAGE_HEAD_BYTES) + 1
    const sql = message.toString('utf8', textStart, message.indexOf(0, textStart))
    const kept = this.isFull ? NO_BYTES : Buffer.from(message)
    const statement = { message: kept, sql: this.isFull ? '' : sql, marks: marksOf(sql) }
    const wasOther = !this.#alike.has(name)
    this.#awaited.push({ batch, name, statement, isOurs: false, wasOther })
    this.#alike.set(name, statement)
    return statement
  }

  /** Handles a Close message of the client; `name` is null for a portal. */
  close(name: string | null, batch: number): void {
    this.#awaited.push({ batch, name, statement: null, isOurs: false, wasOther: false })
  }

  /** Handles a simple query of the client, which removes the statement without a name. */
  handleQuery(batch: number): void {
    if (this.#awaited.length > 0) this.close('', batch)
    if (this.#known.size === 0 && this.#prepared.size === 0) return
    this.#known.delete('')
    this.#prepared.delete('')
    this.#alike.set('', null)
  }

  /** Handles a simple query that is not the client's. */
  handleOwnQuery(): void {
    this.#prepared.delete('')
    this.#alike.delete('')
  }

  /** A batch of the session's own comes before the client's present one. */
  handleInserted(batch: number): void {
    for (const awaited of this.#awaited) if (awaited.batch >= batch) awaited.batch++
  }

  /** The server has done a Parse or Close. Returns whether the client waits for the answer. */
  handleAcknowledged(): boolean {
    const awaited = this.#awaited.shift()
    if (awaited === undefined || awaited.name === null) return true
    const { name, statement, isOurs } = awaited
    if (isOurs) return false
    if (statement === null) {
      this.#remove(name)
      this.#prepared.delete(name)
    } else {
      if (name !== '') this.#keptBytes += statement.message.length
      this.#known.set(name, statement)
      this.#prepared.set(name, statement.message)
    }
    return true
  }

  /** Forgets messages of an ended batch that the server has skipped after an error. */
  handleEnd(batch: number): void {
    while (this.#awaited[0] !== undefined && this.#awaited[0].batch <= batch) {
      const { name, wasOther, isOurs } = this.#awaited.shift() as Awaited
      if (name === null) continue
      // A Parse without a name removes the earlier statement even if it fails.
      if (name === '' && !isOurs) this.#known.delete('')
      if (name === '' || wasOther) this.#prepared.set(name, null)
      if (wasOther) this.#alike.delete(name)
    }
  }

  handleLost(): void {
    this.#awaited = []
    this.#alike.clear()
  }

  /** The client has deallocated all statements, also those on other connections. */
  handleAllRemoved(): void {
    for (const map of [this.#known, this.#prepared, this.#alike])
      for (const name of map.keys()) if (name !== '') map.delete(name)
    this.#keptBytes = 0
  }

  /** Removes what an SQL command has deallocated. `left`: names that the server has. */
  reconcile(left: readonly string[]): void {
    const present = new Set(left)
    for (const name of this.#alike.keys()) if (name !== '' && !present.has(name)) this.#remove(name)
    for (const name of this.#prepared.keys())
      if (name !== '' && !present.has(name)) this.#prepared.delete(name)
  }

  #remove(name: string): void {
    if (name !== '') this.#keptBytes -= this.#known.get(name)?.message.length ?? 0
    this.#known.delete(name)
  }
}

function closeMessage(name: string): Buffer {
  return new MessageWriter().closeStatement(name).take()
}
