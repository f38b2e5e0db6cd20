/**
 * Exchanges the messages of statements with the server. The `pg` client has opened the connection
 * and logged in, and may use it between two exchanges.
 *
 * A read runs in a read-only transaction. The code behind it may still leave settings or locks, so
 * the server resets the session in the same round trip, unless the client keeps the connection.
 * Only the node's prepared statements stay.
 */
import type { Socket } from 'node:net'
import type pg from 'pg'
import {
  MessageReader,
  NO_COLUMNS,
  type ResultDescription,
  type MessageHandler,
  readColumns,
  readError,
} from '../../../postgres-protocol/wire/message-reader.ts'
import { textAt } from '../../../postgres-protocol/wire/message-fields.ts'
import type { BoundStatement } from '../parameters.ts'
import { MessageWriter } from '../../../postgres-protocol/wire/message-writer.ts'
import { type PreparedStatement, PreparedStatements, trustMsOf } from './prepared-statements.ts'
import { guarded } from '../../../base/background.ts'
import { readFrom, writeTo } from '../../../base/streams/direct-socket.ts'
import { newSeed } from './reseed.ts'

export interface ServerRead extends BoundStatement {
  /** The server's `statement_timeout`; null: its own setting. */
  readonly timeoutMs: number | null
  /** The client keeps the connection, and leaves the reset to a later read. */
  readonly isKept?: boolean
}

export interface RowReceiver {
  /** The session sets it before the first rows. */
  description?: ResultDescription
  /** The session sets it during `send`: the latest command tag, or null if more rows follow. */
  tag?: string | null
  /** If true, somebody still reads a result after this response, so the session is not idle. */
  readonly hasReader?: boolean
  /** Whole DataRow messages, as the server sent them. */
  handleRows?(messages: Buffer, rows: number): void
  /** Called once, at the end. The session is free again unless its connection is lost. */
  handleEnd(error: Error | null): void
}

/** The parts of DISCARD ALL that a read can need. Behind a pooler, a rollback stands for them. */
const RESETS = ['SET SESSION AUTHORIZATION DEFAULT', 'RESET ALL', 'CLOSE ALL', 'UNLISTEN *']
/** Undoes what even outlasts a rollback. It returns a row if code has prepared a statement. */
const CLEAN_UP = `SELECT WHERE CASE WHEN pg_catalog.num_nulls(pg_catalog.pg_advisory_unlock_all(), pg_catalog.setseed($1)) >= 0
  THEN EXISTS (SELECT FROM pg_catalog.pg_prepared_statement() WHERE from_sql) END`
const CLEAN_UP_NAME = 'reedbase_clean_up'
/** All sessions share one writer, because writing is synchronous. */
const writer = new MessageWriter()
const BEGIN = writer.command('BEGIN READ ONLY').take()
const COMMIT = writer.command('COMMIT').sync().take()
const FLUSH = writer.flush().take()
const ROLLBACK = writer.command('ROLLBACK').take()
const COMMIT_AND_RESET = Buffer.concat(
  ['COMMIT', ...RESETS].map((sql) => writer.command(sql).take()),
)

/** Speaks the protocol itself on a connection that it has borrowed. */
export interface SocketUser {
  handleData(chunk: Buffer): void
  handleDrained?(): void
  handleClosed?(): void
}

/** Begins the SQLSTATE field of the last message before a shutdown, or after a process's crash. */
export const ENDING_FIELD = Buffer.from('\0C57P0')

interface Exchange {
  readonly receiver: RowReceiver
  error: Error | null
}

interface Read extends Exchange {
  readonly statement: ServerRead
  readonly prepared: PreparedStatement | null
  /** An earlier run has prepared it, and the server may not know it any more. */
  wasPrepared: boolean
  /** The statement was prepared with outdated parameter types, so the read must run again. */
  hasOldTypes: boolean
  /** The server has taken the parameters of the command that runs, or that has failed. */
  isBound: boolean
  /** Commands that have yet to complete before the reset begins. */
  commands: number
}

/** The client of `pg`, with a field that its type definitions leave out. */
type Client = pg.Client & { readonly readyForQuery?: boolean }

export class ServerSession implements MessageHandler {
  /** The warning with which a server ends all sessions at once. */
  #lastWord: Error | null = null
  readonly #client: Client
  readonly #socket: Socket
  readonly #reader = new MessageReader()
  readonly #prepared = new PreparedStatements()
  /** The connection has its own server session; there is no pooler in between. */
  readonly #isOwn: boolean
  #run: Exchange | Read | null = null
  /** Receives all data from the server while a link has borrowed the connection. */
  #borrower: SocketUser | null = null
  #hasCleanUp = false
  /** A read has left something that the next must not meet: the connection needs DISCARD ALL. */
  isDirty = false
  /** Reads have run since the last reset. */
  owesReset = false
  #isPaused = false
  #isClosed = false
  readonly #onClosed = guarded((): void => {
    this.#isClosed = this.isDirty = true
    this.#end(this.#run?.error ?? this.#lastWord ?? new Error('the server closed the connection'))
    this.#borrower?.handleClosed?.()
  })

  constructor(client: Client, isOwn: boolean) {
    this.#isOwn = isOwn
    this.#client = client
    this.#socket = client.connection.stream as Socket
    const clientListeners = this.#socket.listeners('data') as Array<(chunk: Buffer) => void>
    this.#socket.removeAllListeners('data')
    readFrom(this.#socket, (chunk) => {
      if (this.#borrower !== null) this.#borrower.handleData(chunk)
      else if (this.#run === null || client.readyForQuery === false)
        for (const listener of clientListeners) listener(chunk)
      else this.#receive(chunk)
    })
    this.#socket.on('close', this.#onClosed)
    this.#socket.on('drain', () => this.#borrower?.handleDrained?.())
    client.on('error', () => (this.#isClosed = true))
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

  /** Passes the socket's events to a borrower; null takes them back. */
  handOver(borrower: SocketUser | null): Socket {
    this.#borrower = borrower
    return this.#socket
  }

  /** Runs a read in one round trip. */
  read(statement: ServerRead, receiver: RowReceiver): void {
    const run: Read = {
      statement,
      receiver,
      prepared: this.#isOwn ? this.#prepared.get(statement.sql, statement.types) : null,
      wasPrepared: false,
      hasOldTypes: false,
      isBound: false,
      commands: 0,
      error: null,
    }
    this.#start(run, () => this.#sendRead(run))
  }

  /** Sends messages that end with a Sync, and passes the response on. */
  send(messages: Buffer, receiver: RowReceiver): void {
    this.#start({ receiver, error: null }, () => writeTo(this.#socket, messages))
  }

  /** Starts an exchange. Only one may run at a time. */
  #start(run: Exchange, send: () => void): void {
    this.#run = run
    if (this.#isClosed) {
      run.error = new Error('the connection has closed and is not queryable')
      process.nextTick(this.#onClosed)
    }
    // `pg` reports an error before its ReadyForQuery has come, which must not end this exchange.
    else if (this.#client.readyForQuery === false) this.#client.once('drain', send)
    else send()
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

  #sendRead(run: Read): void {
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

  #ask(run: Read): void {
    const { prepared, statement, receiver } = run
    const { sql, values, types } = statement
    if (prepared !== null && prepared.name !== '' && prepared.description !== null) {
      // The server keeps the types that it has inferred, even if a migration changes the columns.
      if (types.includes(0) && performance.now() >= prepared.trustedUntilMs)
        writer.parse('', sql, types).describeStatement('')
      run.wasPrepared = true
      receiver.description = prepared.description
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
    const run = this.#run
    const read = run !== null && 'statement' in run ? run : null
    if (read?.commands === 0) this.isDirty = this.#isOwn
    else if (read?.hasOldTypes !== true) run?.receiver.handleRows?.(messages, rows)
  }

  handleMessage(type: string, body: Buffer): void {
    const run = this.#run
    if (type === 'N' && body.includes(ENDING_FIELD)) this.#lastWord = readError(body)
    if (run === null) return
    if ('statement' in run) this.#handleRead(run, type, body)
    else if (type === 'T') run.receiver.description = { columns: readColumns(body) }
    else if (type === 'C') run.receiver.tag = textAt(body, 0)
    else if (type === 's') run.receiver.tag = null
    else if (type === 'E') run.error ??= readError(body)
    else if (type === 'N') this.#client.emit('notice', readError(body))
    else if (type === 'S') {
      const [parameterName, parameterValue] = body.toString().split('\0')
      this.#client.connection.emit('parameterStatus', { parameterName, parameterValue })
    } else if (type === 'Z') {
      const hasReader = run.receiver.tag === null || run.receiver.hasReader === true
      // Any message stops the server's timer for idle transactions. A slow reader is not idle.
      if (hasReader && run.error === null) writeTo(this.#socket, FLUSH)
      this.#end(run.error)
    }
  }

  #handleRead(run: Read, type: string, body: Buffer): void {
    if (run.error === null && (type === '2' || type === 'C')) run.isBound = type === '2'
    if (type === 't' || type === 'T' || type === 'n') this.#handleDescription(run, type, body)
    else if (type === 'C' || type === 'I') run.commands = Math.max(0, run.commands - 1)
    else if (type === 'E' && run.commands === 0) this.isDirty = true
    else if (type === 'E') run.error ??= readError(body)
    // A changed DateStyle, for example, would change how the next rows must be read.
    else if (type === 'S') this.isDirty ||= this.owesReset
    else if (type === 'Z') this.#handleReady(run, String.fromCharCode(body[0] as number))
  }

  /** The server itself refuses a prepared statement whose columns have changed. */
  #handleDescription(run: Read, type: string, body: Buffer): void {
    const { prepared, wasPrepared, receiver } = run
    if (type === 't' && prepared !== null) {
      const parameters = body.toString('latin1')
      run.hasOldTypes = wasPrepared && parameters !== prepared.parameters
      prepared.parameters = parameters
      prepared.trustedUntilMs = performance.now() + trustMsOf(body, run.statement.types)
    } else if (type !== 't' && !wasPrepared) {
      receiver.description = type === 'T' ? { columns: readColumns(body) } : NO_COLUMNS
      if (prepared !== null) prepared.description = receiver.description
    }
  }

  #handleReady(run: Read, transaction: string): void {
    if (transaction !== 'I') {
      run.commands = 1
      return this.#sendEnd(ROLLBACK)
    }
    // A commit that fails skips the reset.
    this.isDirty ||= run.commands > 0
    const { error, prepared, wasPrepared, hasOldTypes, statement } = run
    if (statement.isKept !== true) {
      this.#hasCleanUp = this.#isOwn && !this.isDirty
      if (error === null) this.owesReset = false
    }
    if ((error !== null || hasOldTypes) && prepared !== null && prepared.name !== '') {
      // The server may or may not still have the statement.
      this.#prepared.forget(prepared)
      if (error === null || (wasPrepared && isOutdated(error, run.isBound))) {
        Object.assign(run, { wasPrepared: false, hasOldTypes: false, error: null })
        this.#sendRead(run)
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
 * Whether the server has lost the prepared statement, or a table change has altered its columns or
 * may have outdated the types of its parameters. In all cases the statement did not run.
 */
function isOutdated(error: Error, isBound: boolean): boolean {
  const { code, routine } = error as pg.DatabaseError
  // Invalid values, checks of domains, missing operators and dropped types.
  if (!isBound && /^(?:22|23|42|XX000)/.test(code ?? '')) return true
  return code === '26000' || (code === '0A000' && routine === 'RevalidateCachedQuery')
}

/** Rounds a timeout up to whole milliseconds, at least 1, because 0 turns it off. */
export function limitOf(timeoutMs: number): number {
  return Math.min(Math.max(1, Math.ceil(timeoutMs)), 0x7fff_ffff)
}
