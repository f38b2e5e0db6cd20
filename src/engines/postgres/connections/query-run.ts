/**
 * Runs one statement on a connection: sends it, holds its rows for the reader, and stops it when
 * the reader leaves. Reads, writes and transactions add only what surrounds the statement.
 *
 * A read by itself is streamed: it takes one round trip, and the socket pauses while the queue is
 * full. Only a cancel request stops a stream, and that would undo a transaction. So other
 * statements are read from a portal in portions, each in one round trip.
 */
import type pg from 'pg'
import { background, guarded } from '../../../base/background.ts'
import { buffersMade } from '../../../base/process/buffer-collection.ts'
import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'
import { cancelledError } from '../../engine-errors.ts'
import { codeOf } from '../error-fields.ts'
import type { BoundStatement } from '../parameters.ts'
import {
  NO_COLUMNS,
  type ResultDescription,
} from '../../../postgres-protocol/wire/message-reader.ts'
import { MessageWriter } from '../../../postgres-protocol/wire/message-writer.ts'
import type { RowReceiver, ServerRead, ServerSession } from './server-session.ts'
import { replicated } from './replicated.ts'
import { askBeside } from './side-question.ts'

export interface RunClient {
  /** False behind a pooler, where the session may be another one for each transaction. */
  readonly isDirect?: boolean
  readonly client: pg.ClientBase
  readonly session: ServerSession
  readonly backendPid: number
}

export interface QueryRunDeps {
  readonly on: RunClient
  /** Ends the run when it aborts. */
  readonly signal: AbortSignal
  /** Asks the server to cancel the running statement. After false, the connection is cut. */
  readonly cancel: () => Promise<boolean>
  /** The transaction outlasts the run, so the rest of an abandoned result must be freed. */
  readonly closesPortal?: boolean
  /**
   * Called once, when the run needs the connection no more: after `end`, or as soon as the server
   * has sent all of a stream. If `wasCancelled`, the request may still hit a later statement.
   */
  readonly onEnd: (outcome: RunOutcome) => Promise<void> | void
}

export interface RunOutcome {
  readonly hasFailed: boolean
  readonly wasCancelled: boolean
}

/** Time for the server to answer a cancellation, or to clear a connection for its next user. */
export const GRACE_MS = 5_000
const QUEUED_BYTES_MAX = 512 << 10
const QUERY_CANCELED = '57014'

export class QueryRun implements RowReceiver {
  /** The result's columns, once the server has responded. */
  description: ResultDescription = NO_COLUMNS
  tag: string | null = ''
  /** How long the server may go on after `end`, before the statement is cancelled. */
  graceMs = 0
  /** If true, the run counts as failed when it ends before the server has computed all rows. */
  mustComplete = false
  hasReader = false
  readonly #deps: QueryRunDeps
  readonly #ended = Promise.withResolvers<void>()
  readonly #onAbort = guarded((): void => background(this.end()))
  /** Holds the messages for the next portion; null unless a portal is open. */
  #portal: MessageWriter | null = null
  #isStreamed = false
  /** The server owes a response. */
  #isBusy = false
  #isEnding = false
  #hasEnded = false
  #hasFailed = false
  #wasCancelled = false
  #error: Error | null = null
  #queue: Buffer[] = []
  #queuedBytes = 0
  #queuedRows = 0
  #wake: (() => void) | null = null
  #timer: NodeJS.Timeout | undefined

  constructor(deps: QueryRunDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  /** Whether all rows have come, and no error. */
  get isComplete(): boolean {
    return !this.#isBusy && this.#portal === null && this.#error === null
  }

  get isEnding(): boolean {
    return this.#isEnding
  }

  /** Sends a read in a transaction of its own. */
  stream(read: ServerRead): void {
    this.#isStreamed = this.#isBusy = true
    this.#deps.on.session.read(read, this)
  }

  /**
   * Prepares a statement, which the first `fetch` sends. It needs a transaction block, in which a
   * portal outlasts a Sync. If one of the commands `before` fails, the statement does not run.
   */
  open({ sql, values, types }: BoundStatement, before: readonly string[] = []): void {
    const writer = new MessageWriter()
    for (const command of before) writer.command(command)
    this.#portal = writer.parse('', sql, types).bind('', values).describePortal('')
  }

  /** Runs a statement without rows. Outside a transaction block, the server commits it at once. */
  async runWhole(statement: BoundStatement): Promise<void> {
    this.open({ ...statement, types: [] })
    await replicated(this.#deps.on.client, () => this.fetch(0))
  }

  /** Runs a command of `pg` before or after the statement. It is stopped like the statement. */
  async command<T>(send: () => Promise<T>): Promise<T> {
    this.#beginRequest()
    return await send().finally(() => this.#settle())
  }

  /** Asks for a value between two portions; null if the server refuses the query. */
  ask(sql: string): Promise<string | null> {
    return this.command(() => askBeside(this.#deps.on.session, sql))
  }

  /**
   * Queues a portion of up to `rowsMax` rows, or the next rows of a stream. A portion is awaited
   * even after `end`, because only the server knows whether a write has happened.
   */
  async fetch(rowsMax: number): Promise<void> {
    if (this.#portal !== null) {
      this.#beginRequest()
      this.#deps.on.session.send(this.#portal.execute('', rowsMax).sync().take(), this)
    }
    await this.wait(this.#isStreamed ? 0 : Infinity)
  }

  /**
   * Resolves when the server has responded in full, or more than `bytesMin` are queued.
   * @throws the server's error; MeshError ERR_QUERY_CANCELLED
   */
  async wait(bytesMin: number): Promise<void> {
    while (this.#error === null && this.#isBusy && this.#queuedBytes <= bytesMin)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    if (this.#error !== null) throw this.#error
  }

  /** Returns the queued DataRow messages, and keeps them. */
  peek(): Buffer {
    if (this.#queue.length > 1) {
      this.#queue = [Buffer.concat(this.#queue)]
      buffersMade(2 * this.#queuedBytes)
    }
    return this.#queue[0] ?? Buffer.alloc(0)
  }

  /** Returns the queued DataRow messages; null if there are none. @throws as `wait` */
  take(): EngineBatch | null {
    if (this.#error !== null) throw this.#error
    const taken = this.#queuedRows === 0 ? null : { bytes: this.peek(), rows: this.#queuedRows }
    this.#emptyQueue()
    return taken
  }

  /** Ends the run, and resolves after `onEnd`. A second call can only cancel at once, with 0. */
  end(graceMs = this.graceMs): Promise<void> {
    this.#isEnding = true
    if (this.#isStreamed) {
      this.#error ??= cancelledError()
      this.#emptyQueue()
      this.#wake?.()
    }
    if (!this.#isBusy) this.#settle()
    else if (graceMs === 0) this.#cancel()
    else
      this.#timer ??= setTimeout(
        guarded(() => this.#cancel()),
        graceMs,
      )
    return this.#ended.promise
  }

  /** Ends the run because its result cannot be delivered, unless the reader has left before. */
  fail(): Promise<void> {
    this.#hasFailed ||= !this.#isEnding
    return this.end()
  }

  handleRows(messages: Buffer, rows: number): void {
    if (this.#error !== null) return
    this.#queue.push(messages)
    this.#queuedBytes += messages.length
    this.#queuedRows += rows
    if (this.#isStreamed && this.#queuedBytes > QUEUED_BYTES_MAX) this.#deps.on.session.pause()
    this.#wake?.()
  }

  handleEnd(error: Error | null): void {
    // The server's error does not say who has cancelled the statement.
    const isOwnCancel = this.#wasCancelled && codeOf(error) === QUERY_CANCELED
    this.#error ??= isOwnCancel ? cancelledError() : error
    this.#hasFailed ||= error !== null
    if (error !== null || this.tag !== null) this.#portal = null
    this.#settle()
    this.#wake?.()
  }

  #beginRequest(): void {
    if (this.#isEnding || this.#deps.signal.aborted) throw cancelledError()
    this.#isBusy = true
  }

  #emptyQueue(): void {
    this.#queue = []
    this.#queuedBytes = this.#queuedRows = 0
    // After the response, the connection may belong to another run.
    if (this.#isBusy) this.#deps.on.session.resume()
  }

  /** Cancels the statement at the server, and cuts the connection if it does not stop in time. */
  #cancel(): void {
    if (this.#wasCancelled) return
    this.#wasCancelled = true
    const cutOff = (): void => {
      if (this.#isBusy) cut(this.#deps.on.client)
    }
    clearTimeout(this.#timer)
    this.#timer = setTimeout(cutOff, GRACE_MS)
    this.#deps.cancel().then((isSent) => isSent || cutOff(), cutOff)
  }

  /** Records that the server owes nothing, and gives up the connection if the run is over. */
  #settle(): void {
    this.#isBusy = false
    if (this.#hasEnded || !(this.#isEnding || this.#isStreamed)) return
    this.#hasEnded = true
    const { on, signal, closesPortal = false, onEnd } = this.#deps
    clearTimeout(this.#timer)
    signal.removeEventListener('abort', this.#onAbort)
    this.#hasFailed ||= this.mustComplete && !this.isComplete
    const handleEnd = (error: Error | null): void => {
      const hasFailed = this.#hasFailed || error !== null
      this.#ended.resolve(onEnd({ hasFailed, wasCancelled: this.#wasCancelled }))
    }
    if (closesPortal && this.#portal !== null && this.tag === null)
      on.session.send(this.#portal.closePortal('').sync().take(), { handleEnd })
    else handleEnd(null)
  }
}

/** Destroys the client's socket, which fails its running query. */
export function cut(client: pg.ClientBase): void {
  ;(
    client as pg.ClientBase & { readonly connection?: { readonly stream: { destroy(): void } } }
  ).connection?.stream.destroy()
}
