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
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Access, EngineRequest, EngineTransaction } from '../../engine.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import type { OpenResult } from '../results/open-result.ts'
import { cancelledError, transactionEndedError, transactionBusyError } from '../../engine-errors.ts'
import type { EngineConnection } from './engine-connection.ts'
import type { EngineThreads } from './engine-threads.ts'
import { interruptible } from './interruptible.ts'

/** Grace period for a batch that is being computed when its reader abandons the result. */
const LEAVE_GRACE_MS = 1_000

export interface DuckDbTransactionOptions {
  readonly connection: EngineConnection
  readonly access: Access
  readonly signal: AbortSignal
  readonly threads: EngineThreads
  readonly release: (state: 'clean' | 'dirty') => void
  /** Starts a statement through `call` and reads it through `fetch`; throws MeshError. */
  readonly start: (statement: TransactionStatement, request: EngineRequest) => Promise<EngineResult>
  /** Translates an engine error into a MeshError. */
  readonly translate: (error: unknown) => MeshError
  readonly log: Log
}

export class DuckDbTransaction implements EngineTransaction {
  readonly #options: DuckDbTransactionOptions
  readonly #onAbort = (): void => {
    void this.rollback()
  }
  #statement: TransactionStatement | null = null
  #isBroken = false
  #leavesState = false
  #ending: Promise<void> | null = null

  private constructor(options: DuckDbTransactionOptions) {
    this.#options = options
  }

  /** @throws MeshError; the connection is released then */
  static async begin(options: DuckDbTransactionOptions): Promise<DuckDbTransaction> {
    const { connection, access, signal, threads, release, translate } = options
    try {
      await threads.run(signal, async () => {
        await connection.frame(access === 'read' ? 'begin' : 'beginWrite')
        await connection.frame('takeSnapshot')
      })
    } catch (error) {
      release('dirty')
      throw translate(error)
    }
    const transaction = new DuckDbTransaction(options)
    if (signal.aborted) {
      await transaction.rollback()
      throw cancelledError({ started: 'no' })
    }
    signal.addEventListener('abort', transaction.#onAbort, { once: true })
    return transaction
  }

  async execute(request: EngineRequest): Promise<EngineResult> {
    if (this.#statement?.isLeft === true) await this.#statement.ended
    this.#checkRoom()
    const statement = new TransactionStatement({
      ...this.#options,
      signal: request.signal,
      onEnded: (leavesState) => {
        this.#leavesState ||= leavesState
        if (this.#statement === statement) this.#statement = null
      },
      onBroken: () => {
        this.#isBroken = true
      },
    })
    this.#statement = statement
    try {
      return await this.#options.start(statement, request)
    } catch (error) {
      this.#isBroken = true
      await statement.end()
      throw error
    }
  }

  /** Throws unless a statement may start. The caller must start it in the same event loop turn. */
  #checkRoom(): void {
    if (this.#ending !== null) throw transactionEndedError()
    if (this.#isBroken) throw abortedError()
    if (this.#statement !== null) throw transactionBusyError()
  }

  async commit(): Promise<void> {
    if (this.#statement?.isLeft === true) await this.#statement.ended
    try {
      this.#checkRoom()
    } catch (error) {
      if (this.#isBroken) await this.rollback()
      throw error
    }
    const commit = this.#commit()
    this.#ending = commit.catch(() => undefined)
    await commit
  }

  async #commit(): Promise<void> {
    const { connection, signal, threads, release, translate } = this.#options
    signal.removeEventListener('abort', this.#onAbort)
    try {
      await threads.run(new AbortController().signal, () => connection.frame('commit'))
    } catch (error) {
      // The engine undoes what it could not commit.
      release('dirty')
      throw translate(error)
    }
    release(this.#leavesState ? 'dirty' : 'clean')
  }

  rollback(): Promise<void> {
    return (this.#ending ??= this.#rollBack())
  }

  async #rollBack(): Promise<void> {
    const { connection, signal, threads, release, log } = this.#options
    signal.removeEventListener('abort', this.#onAbort)
    const statement = this.#statement
    statement?.interrupt()
    await statement?.ended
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
    release(isClean && !this.#leavesState ? 'clean' : 'dirty')
  }
}

interface StatementOptions extends Pick<
  DuckDbTransactionOptions,
  'connection' | 'threads' | 'signal'
> {
  readonly onEnded: (leavesState: boolean) => void
  readonly onBroken: () => void
}

/** One statement inside a transaction: the counterpart of `QueryRun` (query-run.ts). */
export class TransactionStatement {
  /** Resolves when the statement has stopped running. */
  readonly ended: Promise<void>
  readonly #options: StatementOptions
  readonly #resolveEnded: () => void
  /**
   * Interrupts the running call. Once rows are streaming, it aborts only after the grace period.
   */
  readonly #stop = new AbortController()
  readonly #onAbort = (): void => {
    this.#leave()
  }
  #grace: NodeJS.Timeout | undefined
  #result: OpenResult | null = null
  #leavesState = false
  #isStreaming = false
  #isLeft = false
  #isOver = false
  #calls = 0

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

  /** Whether the reader has abandoned the result. */
  get isLeft(): boolean {
    return this.#isLeft
  }

  /** @throws MeshError ERR_QUERY_CANCELLED; the engine's own error */
  async call<T>(work: (connection: duckdb.Connection) => Promise<T>): Promise<T> {
    const { connection, threads, onBroken } = this.#options
    if (this.#isLeft || this.#isOver) throw cancelledError()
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
      if (this.#isLeft) void this.end()
    }
  }

  opened(result: OpenResult, leavesState: boolean): void {
    this.#result = result
    this.#leavesState = leavesState
  }

  /** Marks the first rows as delivered: from now on, abandoning the result is harmless. */
  streams(): void {
    this.#isStreaming = true
  }

  /**
   * Returns the next chunk, or null at the end of a complete result.
   * @throws StreamBrokenError; the errors of `call`
   */
  fetch(): Promise<duckdb.DataChunk | null> {
    return (this.#result as OpenResult).fetch((work) => this.call(work))
  }

  handleChunk(bytes: number): void {
    this.#result?.handleChunk(bytes)
  }

  /** Does nothing: no call may run between two batches, so that abandoning the result is safe. */
  fetchAhead(): void {}

  /** Stops the statement at once, even if that breaks the transaction. */
  interrupt(): void {
    this.#isLeft = true
    this.#stop.abort()
    if (this.#calls === 0) void this.end()
  }

  /** Breaks the transaction because the result cannot be delivered, unless it was abandoned. */
  fail(): void {
    if (!this.#isLeft) this.#options.onBroken()
  }

  /** Ends the statement. Idempotent. The connection's next statement closes any open stream. */
  end(): Promise<void> {
    if (this.#calls > 0) this.#leave()
    else if (!this.#isOver) {
      this.#isOver = true
      clearTimeout(this.#grace)
      this.#options.signal.removeEventListener('abort', this.#onAbort)
      this.#result?.leave()
      this.#result = null
      this.#options.onEnded(this.#leavesState)
      this.#resolveEnded()
    }
    return this.ended
  }

  #leave(): void {
    if (this.#isLeft || this.#isOver) return
    this.#isLeft = true
    if (!this.#isStreaming) {
      // Break the transaction now: the next statement may arrive before this one has failed.
      this.#options.onBroken()
      this.#stop.abort()
    } else if (this.#calls > 0)
      this.#grace = setTimeout(() => {
        this.#stop.abort()
      }, LEAVE_GRACE_MS)
    if (this.#calls === 0) void this.end()
  }
}

function abortedError(): MeshError {
  return new MeshError(
    'ERR_TRANSACTION_ABORTED',
    'a statement of the transaction failed, so that nothing of it will be kept',
    { details: { started: 'no' } },
  )
}
