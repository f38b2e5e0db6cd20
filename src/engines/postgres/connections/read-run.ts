/**
 * Runs one read on a pooled connection. Rows queue here for the reader, and the socket pauses when
 * the queue is full. The connection is released as soon as the server has sent everything, however
 * long the reader takes.
 */
import { buffersMade } from '../../../base/process/buffer-collection.ts'
import { background, guarded } from '../../../base/background.ts'
import type { ResultDescription } from '../wire/message-reader.ts'
import type { RowReceiver, ServerStatement } from '../wire/server-session.ts'
import { cut, GRACE_MS } from './query-run.ts'
import type { PooledConnection } from '../pool/pooled-connection.ts'
import { cancelledError } from '../../engine-errors.ts'

export interface ReadRunDeps {
  readonly on: PooledConnection
  readonly statement: ServerStatement
  readonly signal: AbortSignal
  /** Asks the server to cancel the connection's running statement. */
  readonly cancel: () => Promise<boolean>
  readonly release: (state: 'clean' | 'broken') => void
}

/** Whole DataRow messages. */
export interface ServerRows {
  readonly bytes: Buffer
  readonly rows: number
}

const QUEUED_BYTES_MAX = 512 << 10
/** Grace period before an abandoned read is cancelled: its rest is often in flight already. */
const ABANDON_GRACE_MS = 20

export class ReadRun implements RowReceiver {
  readonly #deps: ReadRunDeps
  #description: ResultDescription | null = null
  #queue: Buffer[] = []
  #queuedBytes = 0
  #queuedRows = 0
  #hasEnded = false
  #isAbandoned = false
  #error: Error | null = null
  #wake: (() => void) | null = null
  #timer: NodeJS.Timeout | undefined
  #wasCancelled = false
  readonly #onAbort = guarded((): void => {
    this.#error = cancelledError()
    this.#leave(0)
  })

  constructor(deps: ReadRunDeps) {
    this.#deps = deps
    const { on, statement, signal } = deps
    signal.addEventListener('abort', this.#onAbort, { once: true })
    on.interrupt = this.#onAbort
    on.session.start(statement, this)
  }

  /** The result's columns; null until the server has responded. */
  get description(): ResultDescription | null {
    return this.#description
  }

  /** All rows have come. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /**
   * Resolves when the result has ended or more than `bytesMin` are queued.
   * @throws the server's error; MeshError ERR_QUERY_CANCELLED
   */
  async wait(bytesMin: number): Promise<void> {
    while (this.#error === null && !this.#hasEnded && this.#queuedBytes <= bytesMin)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    if (this.#error !== null) throw this.#error
  }

  /** Returns the rows that `take` would return, and keeps them. */
  peek(): Buffer {
    if (this.#queue.length > 1) this.#queue = [Buffer.concat(this.#queue)]
    return this.#queue[0] ?? Buffer.alloc(0)
  }

  /** Returns the rows that have come since the last call; null when there are none. */
  take(): ServerRows | null {
    if (this.#queuedRows === 0) return null
    const [first] = this.#queue
    const taken = {
      bytes: this.#queue.length === 1 ? (first as Buffer) : Buffer.concat(this.#queue),
      rows: this.#queuedRows,
    }
    if (this.#queue.length > 1) buffersMade(2 * this.#queuedBytes)
    this.#queue = []
    this.#queuedBytes = 0
    this.#queuedRows = 0
    // After the end, the connection may belong to another run.
    if (!this.#hasEnded) this.#deps.on.session.resume()
    return taken
  }

  /** Abandons the result. Idempotent. */
  leave(): void {
    this.#error ??= cancelledError()
    this.#leave(ABANDON_GRACE_MS)
  }

  #leave(graceMs: number): void {
    const { on } = this.#deps
    this.#queue = []
    this.#wake?.()
    if (this.#hasEnded || this.#isAbandoned) return
    this.#isAbandoned = true
    this.#timer = setTimeout(() => {
      background(this.#cancel())
    }, graceMs)
    on.session.resume()
  }

  async #cancel(): Promise<void> {
    const { on, cancel } = this.#deps
    this.#wasCancelled = true
    this.#timer = setTimeout(() => {
      cut(on.client)
    }, GRACE_MS)
    if (!(await cancel()) && !this.#hasEnded) cut(on.client)
  }

  handleDescription(description: ResultDescription): void {
    this.#description = description
  }

  handleRows(messages: Buffer, rows: number): void {
    if (this.#isAbandoned) return
    this.#queue.push(messages)
    this.#queuedBytes += messages.length
    this.#queuedRows += rows
    if (this.#queuedBytes > QUEUED_BYTES_MAX) this.#deps.on.session.pause()
    this.#wake?.()
  }

  handleEnd(error: Error | null): void {
    const { on, signal, release } = this.#deps
    on.interrupt = null
    clearTimeout(this.#timer)
    signal.removeEventListener('abort', this.#onAbort)
    this.#hasEnded = true
    this.#error ??= error
    // A cancel request may still be in flight, and would hit the connection's next user.
    release(this.#wasCancelled ? 'broken' : 'clean')
    this.#wake?.()
  }
}
