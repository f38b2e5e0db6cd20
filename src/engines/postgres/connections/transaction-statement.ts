/** One statement of a transaction: runs it, reads its rows, and stops it when its reader leaves. */
import type pg from 'pg'
import type { BoundParameters } from '../parameters.ts'
import { cut, GRACE_MS, singleStatement } from './query-run.ts'
import { background, guarded } from '../../../base/background.ts'
import { Portal, type RowsRead } from './portal.ts'
import { cancelledError } from '../../engine-errors.ts'

/** Grace period for rows that are being computed when their reader abandons the result. */
const ABANDON_GRACE_MS = 1_000

interface StatementDeps {
  readonly client: pg.ClientBase
  readonly signal: AbortSignal
  readonly lost: Promise<void>
  readonly interrupt: () => Promise<boolean>
  readonly onBroken: () => void
  readonly onEnded: () => void
}

/** One statement inside a transaction: the counterpart of `QueryRun` (query-run.ts). */
export class TransactionStatement {
  /** Resolves when the statement has stopped running. */
  readonly ended: Promise<void>
  readonly #deps: StatementDeps
  readonly #resolveEnded: () => void
  readonly #onAbort = guarded((): void => {
    this.#abandon()
  })
  #portal: Portal | null = null
  #isPending = false
  #isStreaming = false
  #isAbandoned = false
  #ending: Promise<void> | null = null
  #grace: NodeJS.Timeout | undefined

  constructor(deps: StatementDeps) {
    this.#deps = deps
    const { promise, resolve } = Promise.withResolvers<void>()
    this.ended = promise
    this.#resolveEnded = resolve
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
    if (deps.signal.aborted) this.#abandon()
  }

  get signal(): AbortSignal {
    return this.#deps.signal
  }

  /** Whether the reader has abandoned the result. */
  get isAbandoned(): boolean {
    return this.#isAbandoned
  }

  /** Prepares for `read`. */
  open(sql: string, bound: BoundParameters): void {
    this.#portal = new Portal(this.#deps.client, sql, bound)
  }

  /** Reads up to `rowsMax` more rows. */
  read(rowsMax: number): Promise<RowsRead> {
    return this.#call(() => (this.#portal as Portal).read(rowsMax))
  }

  async runAlone(sql: string, values: unknown[]): Promise<void> {
    await this.#call(() => this.#deps.client.query(singleStatement(sql, values)))
  }

  /** Marks the first rows as delivered: from now on, abandoning the result is harmless. */
  markStreaming(): void {
    this.#isStreaming = true
  }

  /** Breaks the transaction because the result cannot be delivered, unless it was abandoned. */
  fail(): void {
    if (!this.#isAbandoned) this.#deps.onBroken()
  }

  /** Stops the statement at once, even if that breaks the transaction. */
  interrupt(): void {
    this.#isAbandoned = true
    if (this.#isPending) this.#stop()
    else background(this.end())
  }

  /** Resolves when the portal is closed. Idempotent; never rejects. */
  end(): Promise<void> {
    if (this.#isPending) this.#abandon()
    else this.#ending ??= this.#end()
    return this.ended
  }

  async #end(): Promise<void> {
    const { signal, lost, onEnded, onBroken } = this.#deps
    clearTimeout(this.#grace)
    signal.removeEventListener('abort', this.#onAbort)
    if (this.#portal !== null) await Promise.race([this.#portal.close().catch(onBroken), lost])
    onEnded()
    this.#resolveEnded()
  }

  async #call<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isAbandoned || this.#ending !== null) throw cancelledError()
    this.#isPending = true
    try {
      return await work()
    } catch (error) {
      this.#deps.onBroken()
      throw error
    } finally {
      this.#isPending = false
      if (this.#isAbandoned) background(this.end())
    }
  }

  #abandon(): void {
    if (this.#isAbandoned || this.#ending !== null) return
    this.#isAbandoned = true
    if (!this.#isPending) background(this.end())
    else if (this.#isStreaming)
      this.#grace = setTimeout(
        guarded(() => {
          this.#stop()
        }),
        ABANDON_GRACE_MS,
      )
    else this.#stop()
  }

  /** Cancels the statement at the server, and cuts the connection if it does not stop in time. */
  #stop(): void {
    clearTimeout(this.#grace)
    const cutOff = (): void => {
      cut(this.#deps.client)
    }
    this.#grace = setTimeout(cutOff, GRACE_MS)
    this.#deps.interrupt().then((isSent) => {
      if (!isSent) cutOff()
    }, cutOff)
  }
}
