/**
 * A transaction of several statements on a dedicated connection, so that other statements neither
 * wait for it nor see its changes. The connection returns to the pool clean when it ends.
 *
 * A reader may abandon a result without harm: nothing runs between two batches, and a batch that is
 * being computed gets a grace period. Only an interrupted or failed statement breaks the
 * transaction. DuckDB goes on after some kinds of error; here every error breaks the transaction,
 * so that callers need not know the kinds.
 */
import type duckdb from '@duckdb/node-bindings'
import type { MeshError } from '../../../base/errors.ts'
import { background, guarded } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import { isStaleMark } from '../../../sql/column-marks.ts'
import type { EngineRequest, EngineTransaction } from '../../engine.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import type { OpenResult } from '../results/open-result.ts'
import {
  cancelledError,
  transactionEndedError,
  transactionBusyError,
  abortedError,
} from '../../engine-errors.ts'
import type { Writer } from '../conflicts/writer.ts'
import type { Writers } from '../conflicts/writers.ts'
import type { EngineConnection } from './engine-connection.ts'
import type { EngineThreads } from './engine-threads.ts'
import { interruptible } from './interruptible.ts'

/** Grace period for a batch that is being computed when its reader abandons the result. */
const ABANDON_GRACE_MS = 1_000

export interface DuckDbTransactionDeps {
  readonly connection: EngineConnection
  /** Null for a transaction that only reads. */
  readonly writers: Writers | null
  readonly signal: AbortSignal
  readonly threads: EngineThreads
  readonly release: (state: 'clean' | 'dirty') => void
  /** Starts a statement through `call` and reads it through `fetch`; throws MeshError. */
  readonly start: (
    statement: TransactionStatement,
    request: EngineRequest,
    writer: Writer | null,
  ) => Promise<EngineResult>
  /** Translates an engine error into a MeshError. */
  readonly translate: (error: unknown) => MeshError
  readonly log: Log
}

export class DuckDbTransaction implements EngineTransaction {
  readonly #deps: DuckDbTransactionDeps
  readonly #writer: Writer | null
  readonly #onAbort = (): void => {
    background(this.rollback())
  }
  #statement: TransactionStatement | null = null
  #isBroken = false
  #leavesState = false
  #ending: Promise<void> | null = null

  private constructor(deps: DuckDbTransactionDeps, writer: Writer | null) {
    this.#deps = deps
    this.#writer = writer
  }

  /** @throws MeshError; the connection is released then */
  static async begin(deps: DuckDbTransactionDeps): Promise<DuckDbTransaction> {
    const { connection, writers, signal, threads, release, translate } = deps
    let writer: Writer | null = null
    try {
      if (writers === null) await threads.run(signal, () => connection.frame('begin'))
      else writer = await writers.begin(connection, signal)
    } catch (error) {
      release('dirty')
      throw translate(error)
    }
    const transaction = new DuckDbTransaction(deps, writer)
    if (signal.aborted) {
      await transaction.rollback()
      throw cancelledError({ started: 'no' })
    }
    signal.addEventListener('abort', transaction.#onAbort, { once: true })
    return transaction
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    if (this.#statement?.isAbandoned === true) await this.#statement.ended
    this.#checkIdle()
    const statement = new TransactionStatement({
      ...this.#deps,
      signal: request.signal,
      onEnded: (leavesState) => {
        this.#leavesState ||= leavesState
        if (this.#statement === statement) this.#statement = null
        if (!this.#isBroken) this.#writer?.rest()
      },
      onBroken: () => {
        this.#isBroken = true
      },
    })
    this.#statement = statement
    try {
      await this.#writer?.occupy()
      return await this.#deps.start(statement, request, this.#writer)
    } catch (error) {
      this.#isBroken ||= !isStaleMark(error)
      await statement.end()
      // A rollback closes the statement's result, which can make the statement fail in any way.
      throw this.#ending === null ? error : cancelledError()
    }
  }

  /** Throws unless a statement may start. The caller must start it in the same event loop turn. */
  #checkIdle(): void {
    if (this.#ending !== null) throw transactionEndedError()
    if (this.#isBroken) throw abortedError()
    if (this.#statement !== null) throw transactionBusyError()
  }

  async commit(): Promise<void> {
    if (this.#statement?.isAbandoned === true) await this.#statement.ended
    try {
      this.#checkIdle()
    } catch (error) {
      if (this.#isBroken) await this.rollback()
      throw error
    }
    const commit = this.#commit()
    this.#ending = commit.catch(() => undefined)
    await commit
  }

  async #commit(): Promise<void> {
    const { connection, writers, signal, threads, release, translate } = this.#deps
    signal.removeEventListener('abort', this.#onAbort)
    const never = new AbortController().signal
    try {
      if (this.#writer === null) await threads.run(never, () => connection.frame('commit'))
      else await writers?.commit(this.#writer, never)
    } catch (error) {
      await this.#rollBack()
      throw translate(error)
    }
    release(this.#leavesState ? 'dirty' : 'clean')
  }

  rollback(): Promise<void> {
    return (this.#ending ??= this.#rollBack())
  }

  async #rollBack(): Promise<void> {
    const { connection, writers, signal, threads, release, log } = this.#deps
    signal.removeEventListener('abort', this.#onAbort)
    const statement = this.#statement
    statement?.interrupt()
    await statement?.ended
    await this.#writer?.occupy()
    let isClean = true
    try {
      await threads.run(new AbortController().signal, () => connection.frame('rollback'))
    } catch (error) {
      // A failed commit or `begin` leaves nothing to roll back. The connection is not reused.
      log.debug(
        { error },
        'A connection was closed because its transaction could not be rolled back.',
      )
      isClean = false
    }
    if (this.#writer !== null) writers?.end(this.#writer)
    release(isClean && !this.#leavesState ? 'clean' : 'dirty')
  }
}

interface StatementDeps extends Pick<DuckDbTransactionDeps, 'connection' | 'threads' | 'signal'> {
  readonly onEnded: (leavesState: boolean) => void
  readonly onBroken: () => void
}

/** One statement inside a transaction: the counterpart of `QueryRun` (query-run.ts). */
export class TransactionStatement {
  /** Resolves when the statement has stopped running. */
  readonly ended: Promise<void>
  readonly #deps: StatementDeps
  readonly #resolveEnded: () => void
  /**
   * Interrupts the running call. Once rows are streaming, it aborts only after the grace period.
   */
  readonly #stop = new AbortController()
  readonly #onAbort = guarded((): void => {
    this.#abandon()
  })
  #grace: NodeJS.Timeout | undefined
  #result: OpenResult | null = null
  #leavesState = false
  #isStreaming = false
  #isAbandoned = false
  #isOver = false
  #calls = 0

  constructor(deps: StatementDeps) {
    this.#deps = deps
    const { promise, resolve } = Promise.withResolvers<void>()
    this.ended = promise
    this.#resolveEnded = resolve
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
    if (deps.signal.aborted) this.#abandon()
  }

  get connection(): EngineConnection {
    return this.#deps.connection
  }

  get signal(): AbortSignal {
    return this.#deps.signal
  }

  /** Whether the reader has abandoned the result. */
  get isAbandoned(): boolean {
    return this.#isAbandoned
  }

  /** @throws MeshError ERR_QUERY_CANCELLED; the engine's own error */
  async call<T>(work: (connection: duckdb.Connection) => Promise<T>): Promise<T> {
    const { connection, threads, onBroken } = this.#deps
    if (this.#isAbandoned || this.#isOver) throw cancelledError()
    this.#calls++
    try {
      return await threads.run(this.#stop.signal, () =>
        interruptible(connection.raw, this.#stop.signal, () => work(connection.raw)),
      )
    } catch (error) {
      onBroken()
      throw error
    } finally {
      this.#calls--
      if (this.#isAbandoned) background(this.end())
    }
  }

  opened(result: OpenResult, leavesState: boolean): void {
    this.#result = result
    this.#leavesState = leavesState
  }

  /** Marks the first rows as delivered: from now on, abandoning the result is harmless. */
  markStreaming(): void {
    this.#isStreaming = true
  }

  /**
   * Returns the next chunk, or null at the end of a complete result.
   * @throws StreamBrokenError; the errors of `call`
   */
  fetch(): Promise<duckdb.DataChunk | null> {
    return (this.#result as OpenResult).fetch((work) => this.call(work))
  }

  /** Does nothing: no call may run between two batches, so that abandoning the result is safe. */
  fetchAhead(): void {}

  /** Stops the statement at once, even if that breaks the transaction. */
  interrupt(): void {
    this.#isAbandoned = true
    this.#stop.abort()
    if (this.#calls === 0) background(this.end())
  }

  /** Breaks the transaction because the result cannot be delivered, unless it was abandoned. */
  fail(): void {
    if (!this.#isAbandoned) this.#deps.onBroken()
  }

  /** Ends the statement. Idempotent. */
  end(): Promise<void> {
    if (this.#calls > 0) this.#abandon()
    else if (!this.#isOver) {
      this.#isOver = true
      clearTimeout(this.#grace)
      this.#deps.signal.removeEventListener('abort', this.#onAbort)
      this.#result?.close()
      this.#result = null
      this.#deps.onEnded(this.#leavesState)
      this.#resolveEnded()
    }
    return this.ended
  }

  #abandon(): void {
    if (this.#isAbandoned || this.#isOver) return
    this.#isAbandoned = true
    if (!this.#isStreaming) {
      // Break the transaction now: the next statement may arrive before this one has failed.
      this.#deps.onBroken()
      this.#stop.abort()
    } else if (this.#calls > 0)
      this.#grace = setTimeout(() => {
        this.#stop.abort()
      }, ABANDON_GRACE_MS)
    if (this.#calls === 0) background(this.end())
  }
}
