/**
 * Runs reads on one connection, each in one round trip. The `pg` client has opened the connection
 * and logged in, and may use it between reads.
 *
 * A read runs in a read-only transaction. The code behind it may still leave settings or locks, so
 * the server resets the session in the same round trip, unless the client keeps the connection.
 * Only the node's prepared statements stay.
 */
import type { Socket } from 'node:net'
import type pg from 'pg'
import {
  MessageReader,
  type ResultDescription,
  type MessageHandler,
  readColumns,
  readError,
} from './message-reader.ts'
import { type BoundValue, MessageWriter } from './message-writer.ts'
import { type PreparedStatement, PreparedStatements } from './prepared-statements.ts'
import { guarded } from '../../../base/background.ts'
import { readFrom, writeTo } from '../../../base/streams/direct-socket.ts'
import { newSeed } from '../connections/reseed.ts'

export interface ServerStatement {
  readonly sql: string
  readonly values: readonly BoundValue[]
  /** An OID for each parameter, 0 to let the server infer it. */
  readonly types: readonly number[]
  /** The server's `statement_timeout`; null: its own setting. */
  readonly timeoutMs: number | null
  /** The client keeps the connection, and leaves the reset to a later read. */
  readonly isKept?: boolean
}

export interface RowReceiver {
  /** Called before the first rows. */
  handleDescription(description: ResultDescription): void
  /** Whole DataRow messages, as the server sent them. */
  handleRows(messages: Buffer, rows: number): void
  /** Called once, at the end. The session is free again unless its connection is lost. */
  handleEnd(error: Error | null): void
}

/** The parts of DISCARD ALL that a read can need. Behind a pooler, a rollback stands for them. */
const RESETS = ['SET SESSION AUTHORIZATION DEFAULT', 'RESET ALL', 'CLOSE ALL', 'UNLISTEN *']
/** Undoes what even outlasts a rollback. It returns a row if code has prepared a statement. */
const CLEAN_UP = `SELECT WHERE CASE WHEN pg_catalog.num_nulls(pg_catalog.pg_advisory_unlock_all(), pg_catalog.setseed($1)) >= 0
  THEN EXISTS (SELECT FROM pg_catalog.pg_prepared_statement() WHERE from_sql) END`
const CLEAN_UP_NAME = 'reedbase_clean_up'
const NOTHING: ResultDescription = { columns: [] }
/** All sessions share one writer, because writing is synchronous. */
const writer = new MessageWriter()
const BEGIN = writer.command('BEGIN READ ONLY').take()
const COMMIT = writer.command('COMMIT').sync().take()
const ROLLBACK = writer.command('ROLLBACK').take()
const COMMIT_AND_RESET = Buffer.concat(
  ['COMMIT', ...RESETS].map((sql) => writer.command(sql).take()),
)

interface Run {
  readonly statement: ServerStatement
  readonly receiver: RowReceiver
  readonly prepared: PreparedStatement | null
  /** An earlier run has prepared it, and the server may not know it any more. */
  wasPrepared: boolean
  /** Commands that have yet to complete before the reset begins. */
  commands: number
  error: Error | null
}

export class ServerSession implements MessageHandler {
  readonly #socket: Socket
  readonly #reader = new MessageReader()
  readonly #prepared = new PreparedStatements()
  /** The connection has its own server session; there is no pooler in between. */
  readonly #isOwn: boolean
  #run: Run | null = null
  /** Receives all data from the server while a link has borrowed the connection. */
  #borrower: ((chunk: Buffer) => void) | null = null
  #hasCleanUp = false
  /** A read has left something that the next must not meet: the connection needs DISCARD ALL. */
  isDirty = false
  /** Reads have run since the last reset. */
  owesReset = false
  #isPaused = false
  #isClosed = false
  readonly #onClosed = guarded((): void => {
    this.#isClosed = this.isDirty = true
    this.#end(this.#run?.error ?? new Error('the server closed the connection'))
  })

  constructor(client: pg.ClientBase, isOwn: boolean) {
    this.#isOwn = isOwn
    this.#socket = (
      client as pg.ClientBase & { readonly connection: { stream: Socket } }
    ).connection.stream
    const clientListeners = this.#socket.listeners('data') as Array<(chunk: Buffer) => void>
    this.#socket.removeAllListeners('data')
    readFrom(this.#socket, (chunk) => {
      if (this.#borrower !== null) this.#borrower(chunk)
      else if (this.#run === null) for (const listener of clientListeners) listener(chunk)
      else this.#receive(chunk)
    })
    this.#socket.on('close', this.#onClosed)
  }

  /** Whether reads have left prepared statements. */
  get isUsed(): boolean {
    return this.#hasCleanUp || !this.#prepared.isEmpty
  }

  /** Records that DISCARD ALL has cleared the session. */
  handleDiscarded(): void {
    this.#hasCleanUp = this.isDirty = this.owesReset = false
    this.#prepared.clear()
  }

  /** Hands the socket to a borrower that speaks the protocol itself; null takes it back. */
  handOver(receive: ((chunk: Buffer) => void) | null): Socket {
    this.#borrower = receive
    return this.#socket
  }

  /** Starts a read. Only one may run at a time. */
  start(statement: ServerStatement, receiver: RowReceiver): void {
    const run: Run = {
      statement,
      receiver,
      prepared: this.#isOwn ? this.#prepared.get(statement.sql, statement.types) : null,
      wasPrepared: false,
      commands: 0,
      error: null,
    }
    this.#run = run
    if (this.#isClosed) process.nextTick(this.#onClosed)
    else this.#send(run)
  }

  /** Pauses the socket, so that back-pressure stops the server. */
  pause(): void {
    if (this.#run === null) return
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#socket.resume()
  }

  #send(run: Run): void {
    const { timeoutMs, isKept = false } = run.statement
    for (const name of this.#prepared.takeForgotten()) writer.closeStatement(name)
    writer.append(BEGIN)
    if (timeoutMs !== null) writer.command(`SET LOCAL statement_timeout = ${limitOf(timeoutMs)}`)
    this.#ask(run)
    run.commands = timeoutMs === null ? 3 : 4
    this.owesReset ||= isKept
    if (isKept) writeTo(this.#socket, writer.append(COMMIT).take())
    else this.#sendEnd(this.#isOwn ? COMMIT_AND_RESET : ROLLBACK)
  }

  #sendEnd(commands: Buffer): void {
    const name = this.#isOwn ? CLEAN_UP_NAME : ''
    writer.append(commands)
    if (!this.#hasCleanUp) writer.closeStatement(name).parse(name, CLEAN_UP, [])
    writeTo(this.#socket, writer.bind(name, [newSeed()]).execute().sync().take())
  }

  #ask(run: Run): void {
    const { prepared, statement, receiver } = run
    const { sql, values, types } = statement
    if (prepared !== null && prepared.name !== '' && prepared.description !== null) {
      run.wasPrepared = true
      receiver.handleDescription(prepared.description)
    } else {
      if (prepared !== null && prepared.description !== null)
        prepared.name = this.#prepared.nextName()
      const name = prepared?.name ?? ''
      writer.parse(name, sql, types).describeStatement(name)
    }
    writer.bind(prepared?.name ?? '', values).execute()
  }

  #receive(chunk: Buffer): void {
    try {
      this.#reader.push(chunk, this)
    } catch (error) {
      this.#socket.destroy(error as Error)
    }
  }

  handleRows(messages: Buffer, rows: number): void {
    if (this.#run?.commands === 0) this.isDirty = this.#isOwn
    else this.#run?.receiver.handleRows(messages, rows)
  }

  handleMessage(type: string, body: Buffer): void {
    const run = this.#run
    if (run === null) return
    if (type === 'T') this.#describe(run, { columns: readColumns(body) })
    else if (type === 'n') this.#describe(run, NOTHING)
    else if (type === 'C' || type === 'I') run.commands = Math.max(0, run.commands - 1)
    else if (type === 'E' && run.commands === 0) this.isDirty = true
    else if (type === 'E') run.error ??= readError(body)
    // A changed DateStyle, for example, would change how the next rows must be read.
    else if (type === 'S') this.isDirty ||= this.owesReset
    else if (type === 'Z') this.#handleReady(run, String.fromCharCode(body[0] as number))
  }

  #describe(run: Run, description: ResultDescription): void {
    if (run.prepared !== null) run.prepared.description = description
    run.receiver.handleDescription(description)
  }

  #handleReady(run: Run, transaction: string): void {
    if (transaction !== 'I') {
      run.commands = 1
      return this.#sendEnd(ROLLBACK)
    }
    // A commit that fails skips the reset.
    this.isDirty ||= run.commands > 0
    const { error, prepared, wasPrepared, statement } = run
    if (statement.isKept !== true) {
      this.#hasCleanUp = this.#isOwn && !this.isDirty
      if (error === null) this.owesReset = false
    }
    if (error !== null && prepared !== null && prepared.name !== '') {
      // The server may or may not still have the statement.
      this.#prepared.forget(prepared)
      if (wasPrepared && isOutdated(error)) {
        Object.assign(run, { wasPrepared: false, error: null })
        this.#send(run)
        return
      }
    }
    this.#end(error)
  }

  #end(error: Error | null): void {
    const run = this.#run
    this.#run = null
    this.resume()
    run?.receiver.handleEnd(error)
  }
}

/**
 * Whether the server has lost the prepared statement, or a table change has altered its columns. In
 * both cases the statement did not run.
 */
function isOutdated(error: Error): boolean {
  const { code, routine } = error as pg.DatabaseError
  return code === '26000' || (code === '0A000' && routine === 'RevalidateCachedQuery')
}

/** Rounds a timeout up to whole milliseconds, at least 1, because 0 turns it off. */
export function limitOf(timeoutMs: number): number {
  return Math.min(Math.max(1, Math.ceil(timeoutMs)), 0x7fff_ffff)
}
