/** One statement of a transaction: runs it, reads its rows, and stops it when its reader leaves. */
import type pg from 'pg'
import type Cursor from 'pg-cursor'
import { asText } from './mesh-client.ts'
import { cut, GRACE_MS, readCursor, type RowsRead, type TextRow } from './query-run.ts'
import { typedCursor } from './typed-cursor.ts'
import { cancelledError } from '../../engine-errors.ts'

/** For rows that are being computed when their reader leaves. */
const LEAVE_GRACE_MS = 1_000

interface StatementOptions {
  readonly client: pg.ClientBase
  readonly signal: AbortSignal
  readonly lost: Promise<void>
  readonly interrupt: () => Promise<boolean>
  readonly onBroken: () => void
  readonly onEnded: () => void
}

/**
 * One statement of a transaction, as a query run is one of a pooled connection (query-run.ts),
 * without a transaction of its own around it.
 */
export class TransactionStatement {
  /** Resolves when nothing of it runs any more. */
  readonly ended: Promise<void>
  readonly #options: StatementOptions
  readonly #resolveEnded: () => void
  readonly #onAbort = (): void => {
    this.#leave()
  }
  #cursor: Cursor<TextRow> | null = null
  #isPending = false
  #isStreaming = false
  #isLeft = false
  #ending: Promise<void> | null = null
  #grace: NodeJS.Timeout | undefined

  constructor(options: StatementOptions) {
    this.#options = options
    const { promise, resolve } = Promise.withResolvers<void>()
    this.ended = promise
    this.#resolveEnded = resolve
    options.signal.addEventListener('abort', this.#onAbort, { once: true })
    if (options.signal.aborted) this.#leave()
  }

  get signal(): AbortSignal {
    return this.#options.signal
  }

  /** Nobody waits for its rows any more. */
  get isLeft(): boolean {
    return this.#isLeft
  }

  /** For what is read through `read`. */
  async open(sql: string, values: unknown[], types: readonly number[]): Promise<void> {
    if (this.#isLeft) throw cancelledError()
    this.#cursor = typedCursor<TextRow>(sql, values, types)
    this.#options.client.query(this.#cursor)
  }

  /** Up to so many more rows. */
  read(rowsMax: number): Promise<RowsRead> {
    const cursor = this.#cursor as Cursor<TextRow>
    return this.#call(() =>
      readCursor(cursor, rowsMax, () => {
        this.#cursor = null
      }),
    )
  }

  async runAlone(sql: string, values: unknown[]): Promise<void> {
    // The simple protocol would take several statements.
    const query: pg.QueryArrayConfig & { queryMode: 'extended' } = {
      text: sql,
      values,
      rowMode: 'array',
      types: asText,
      queryMode: 'extended',
    }
    await this.#call(() => this.#options.client.query(query))
  }

  /** Its first rows are on their way: from here on leaving it is harmless. */
  streams(): void {
    this.#isStreaming = true
  }

  /** Its result cannot be passed on, whatever the server makes of it. */
  fail(): void {
    if (!this.#isLeft) this.#options.onBroken()
  }

  /** Ends it now, at the transaction's cost. */
  interrupt(): void {
    this.#isLeft = true
    if (this.#isPending) this.#stop()
    else void this.end()
  }

  /** Resolves when its cursor is closed. Never rejects; any number of calls. */
  end(): Promise<void> {
    if (this.#isPending) this.#leave()
    else this.#ending ??= this.#end()
    return this.ended
  }

  async #end(): Promise<void> {
    const { signal, lost, onEnded, onBroken } = this.#options
    clearTimeout(this.#grace)
    signal.removeEventListener('abort', this.#onAbort)
    const cursor = this.#cursor
    this.#cursor = null
    if (cursor !== null) await Promise.race([cursor.close().catch(onBroken), lost])
    onEnded()
    this.#resolveEnded()
  }

  async #call<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isLeft || this.#ending !== null) throw cancelledError()
    this.#isPending = true
    try {
      return await work()
    } catch (error) {
      this.#options.onBroken()
      throw error
    } finally {
      this.#isPending = false
      if (this.#isLeft) void this.end()
    }
  }

  #leave(): void {
    if (this.#isLeft || this.#ending !== null) return
    this.#isLeft = true
    if (!this.#isPending) void this.end()
    else if (this.#isStreaming)
      this.#grace = setTimeout(() => {
        this.#stop()
      }, LEAVE_GRACE_MS)
    else this.#stop()
  }

  /** The server is told to stop it; should that not help in time, the connection is cut. */
  #stop(): void {
    clearTimeout(this.#grace)
    const cutOff = (): void => {
      cut(this.#options.client)
    }
    this.#grace = setTimeout(cutOff, GRACE_MS)
    this.#options.interrupt().then((isTold) => {
      if (!isTold) cutOff()
    }, cutOff)
  }
}
