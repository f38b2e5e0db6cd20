/**
 * Transactions of a PostgreSQL server: each takes a connection out of the pool, and its statements
 * run there.
 */
import { anySignal } from '../../base/any-signal.ts'
import type { MeshError } from '../../base/errors.ts'
import type { Access, BeginOptions, EngineRequest, EngineTransaction } from '../engine.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { NOT_REPLICATED } from './statements/unreplicated.ts'
import type { ClientPool } from './pool/client-pool.ts'
import type { PooledConnection } from './pool/pooled-connection.ts'
import { PostgresTransaction } from './connections/engine-transaction.ts'
import type { TimelineCheck } from './connections/timeline-check.ts'
import type { QueryRun } from './connections/query-run.ts'
import { readAhead } from './results/read-ahead.ts'
import type { RunResults } from './results/run-results.ts'
import { isConnectionLost, meshErrorOf, transactionErrorOf } from './server-error.ts'
import { primaryReadError, readOnlyTransactionError } from '../engine-errors.ts'
import type { ServerPositions } from './server-positions.ts'
import { changesData, checkStrings, type StatementClassifier } from './statements/classifier.ts'
import { checkBehindPooler } from './statements/statement-policy.ts'
import { connectionSlots } from './connections/connection-slots.ts'
import type { Semaphore } from '../../base/semaphore.ts'

/**
 * No server sees a deadlock across databases, so a part waits for a lock between once and twice
 * this long. Chance lets one of the two transactions survive.
 */
const LOCK_TIMEOUT_MS = 2_000

export interface TransactionsDeps {
  /** Maximum number of transactions that hold a connection. */
  readonly max: number
  /** The connections of open transactions at a replica, which are cut if it stays silent. */
  readonly atReplica: Set<PooledConnection>
  readonly pool: ClientPool
  readonly timelines: TimelineCheck
  readonly classifier: StatementClassifier
  readonly positions: ServerPositions
  readonly closing: AbortSignal
  /** Asks the server to cancel the connection's running statement. */
  readonly cancel: (on: PooledConnection) => Promise<boolean>
  /** Polls the server's state at once. */
  readonly poll: () => Promise<void>
  readonly isPrimary: () => boolean
  /** Whether the database has a primary now, here or elsewhere. */
  readonly hasWriter: () => boolean
  readonly results: RunResults
  /** Clears the catalog caches. */
  readonly forget: () => void
}

interface StatementLimits {
  readonly access: Access
  readonly timeoutMs: number
  readonly isPart: boolean
  readonly isReadOnly: boolean
  readonly on: PooledConnection
}

export class Transactions {
  readonly #deps: TransactionsDeps
  /** A BEGIN waits here until the previous transaction has returned its connection. */
  readonly #slots: Semaphore

  constructor(deps: TransactionsDeps) {
    this.#deps = deps
    this.#slots = connectionSlots({ slots: deps.max, waitingMax: Infinity })
  }

  async begin({
    access,
    signal: callers,
    idleTimeoutMs,
    timeoutMs,
    wantsPosition,
    onLost,
    isPart = false,
    isReadOnly = false,
  }: BeginOptions): Promise<EngineTransaction> {
    const { pool, timelines, classifier, positions, closing, cancel, forget } = this.#deps
    const signal = anySignal([callers, closing])
    const releaseSlot = await this.#slots.acquire(signal)
    let on: PooledConnection
    try {
      on = await timelines.acquire(pool, signal, access)
    } catch (error) {
      releaseSlot()
      throw await this.#failedBegin(error, signal)
    }
    if (!this.#deps.isPrimary()) this.#deps.atReplica.add(on)
    try {
      return await PostgresTransaction.begin({
        on,
        access,
        signal,
        closing,
        idleTimeoutMs: idleTimeoutMs ?? null,
        timeoutMs: timeoutMs ?? null,
        lockTimeoutMs: isPart ? LOCK_TIMEOUT_MS * (1 + Math.random()) : null,
        positionIn: positions.reader(wantsPosition),
        onLost,
        cancel: () => cancel(on),
        release: (state) => {
          // Clear the catalog caches after a rollback, too: they may hold changes that are undone.
          if (access === 'write') forget()
          this.#deps.atReplica.delete(on)
          pool.release(on, state, true)
          releaseSlot()
        },
        savepointOf: (sql) => classifier.savepointOf(sql),
        start: (run, request) =>
          this.#start(run, request, {
            access,
            timeoutMs: timeoutMs ?? Infinity,
            isPart,
            isReadOnly,
            on,
          }),
      })
    } catch (error) {
      throw await this.#failedBegin(error, signal)
    }
  }

  async #failedBegin(error: unknown, { aborted }: AbortSignal): Promise<MeshError> {
    if (isConnectionLost(error)) await this.#deps.poll()
    return meshErrorOf(error, {
      sql: 'BEGIN',
      access: 'read',
      isConnecting: true,
      aborted,
      delivered: false,
      isPrimary: this.#deps.isPrimary(),
    })
  }

  async #start(
    run: QueryRun,
    request: EngineRequest,
    { access: transactionAccess, timeoutMs, isPart, isReadOnly, on }: StatementLimits,
  ): Promise<EngineResult> {
    const startedMs = performance.now()
    const inspection = await this.#deps.classifier.inspect(request.sql, true)
    if (!on.isDirect) checkBehindPooler(inspection.facts)
    if (transactionAccess === 'read' && changesData(inspection))
      throw readOnlyTransactionError({ started: 'no' })
    if (inspection.asksPrimary === true && !this.#deps.isPrimary())
      throw primaryReadError('transaction')
    if (inspection.unreplicated === 'setting' && !this.#deps.isPrimary() && this.#deps.hasWriter())
      throw primaryReadError('transaction', 'a custom setting')
    if (isReadOnly) {
      checkStrings(request.sql, on.reported)
      await this.#deps.classifier.checkHarmless(request.sql)
    }
    // The server computes a SELECT only as far as its rows are fetched, and other statements whole.
    // So a SELECT counts as a write until `showsWrite` has checked its functions and views.
    run.mustComplete = transactionAccess === 'write' && inspection.facts.kind === 'SelectStmt'
    const fail = async (error: unknown): Promise<MeshError> => {
      const isOverdue = performance.now() - startedMs >= timeoutMs
      await run.fail()
      if (isConnectionLost(error)) await this.#deps.poll()
      return transactionErrorOf(error, {
        sql: request.sql,
        access: transactionAccess,
        isOverdue,
        isPart,
        aborted: request.signal.aborted,
        delivered: false,
        isPrimary: this.#deps.isPrimary(),
      })
    }
    const finish = (): Promise<void> => {
      if (inspection.access === 'write') this.#deps.forget()
      return run.end()
    }
    try {
      let result = await this.#deps.results.ofStatement(run, request, inspection, {
        finish,
        fail,
      })
      run.mustComplete &&=
        !run.isComplete && (await this.#deps.classifier.showsWrite(request.sql, inspection, run))
      // Fetch all rows now, because a reader who leaves early would stop the write halfway.
      if (run.mustComplete) {
        run.hasReader = true
        result = { ...result, batches: await readAhead(result.batches, request.signal) }
      }
      if (inspection.unreplicated === undefined || this.#deps.isPrimary()) return result
      return { ...result, warnings: [NOT_REPLICATED, ...(result.warnings ?? [])] }
    } catch (error) {
      throw await fail(error)
    }
  }
}
