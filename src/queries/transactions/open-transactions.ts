/**
 * Transactions that run on this node. Each holds a transaction of its engine, and lasts as long as
 * the answer to its begin stays open at the client or peer. When that side is gone, the transaction
 * is rolled back.
 *
 * Statements do not wait for admission: their transaction may hold the locks that all the running
 * queries wait for, and each would wait for the other. The number of open transactions is bounded
 * instead: a begin waits for a transaction slot, then for admission like any query.
 */
import type {
  TransactionCounters,
  TransactionEnd,
  TransactionTable,
} from './core/transaction-table.ts'
import { background, guarded } from '../../base/background.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import type { EngineTransaction, QueryEngine } from '../../engines/engine.ts'
import { isBatchInsert } from '../../sql/row-batch.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../query-protocol/wire/types.ts'
import { encodeColumnsHeader } from '../../query-protocol/results/columns-format.ts'
import type { AdmissionDriver, Ticket } from '../admission/admission-driver.ts'
import { executeAdmitted } from '../admission/admitted-run.ts'
import type { EngineUses } from '../../databases/local/uses.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import {
  beginWithin,
  commitWithin,
  goneError,
  limitError,
  noSuchTransaction,
  unsupportedError,
  withConsequence,
} from './engine-transactions.ts'
import { type LocalRunDeps, runLocally } from '../placement/local-run.ts'
import { STILL_ACTIVE } from '../../sql/isolation-marks.ts'
import type { AcrossDatabases, PartTransaction } from './across-databases.ts'
import { TransactionSlots } from './transaction-slots.ts'

export interface OpenTransactionsDeps extends LocalRunDeps {
  readonly table: TransactionTable
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly admission: AdmissionDriver
  /** Needed where databases can be unregistered while the node runs. */
  readonly uses?: EngineUses
  /** Why a node in a minority partition must refuse the request; null when it may run it. */
  readonly refusalOf: (access: QueryRequest['access']) => MeshError | null
  readonly countRunning: (change: 1 | -1) => void
  /** Absent on a node that takes no part in transactions across databases. */
  readonly beginBranch?: AcrossDatabases['beginBranch']
  /** A transaction that wrote was committed, or may have been. */
  readonly onWritten: (database: string, session: string | null) => void
}

export interface StepContext {
  readonly signal: AbortSignal
  readonly deadlineMs: number
  readonly route: RouteReport | null
}

interface BeginContext extends StepContext {
  readonly session: string | null
}

interface Open {
  readonly id: string
  readonly releaseSlot: () => void
  readonly database: string
  readonly access: 'read' | 'write'
  readonly session: string | null
  readonly transaction: EngineTransaction | PartTransaction
  /** Settles when the transaction has ended. */
  readonly lease: PromiseWithResolvers<void>
  /** Set while a commit or rollback runs. */
  ending: Promise<void> | null
  /** The side that began the transaction is gone. */
  isLeft: boolean
}

/** Timeout for admission plus the engine's BEGIN. After it, another copy is worth a try. */
const BEGIN_TIMEOUT_MS = 20_000

export class OpenTransactions {
  readonly #deps: OpenTransactionsDeps
  readonly #open = new Map<string, Open>()
  /** Null when no transaction may be open here. */
  readonly #slots: TransactionSlots | null
  readonly #timer: MachineTimer

  constructor(deps: OpenTransactionsDeps) {
    this.#deps = deps
    const { openMax } = deps.table.options
    this.#slots = openMax === 0 ? null : new TransactionSlots(deps.clock, openMax)
    this.#timer = new MachineTimer(deps.clock, deps.table, (nowMs) => {
      this.#handleTimeout(nowMs)
    })
  }

  get counters(): TransactionCounters & { readonly open: number; readonly waiting: number } {
    const { table } = this.#deps
    return { open: table.open, waiting: this.#slots?.waiting ?? 0, ...table.counters }
  }

  /**
   * Answers as soon as the transaction is open. The batches of the answer end, without having held
   * one, when the transaction does.
   * @throws MeshError ERR_TRANSACTION_UNSUPPORTED, ERR_OVERLOADED, ERR_QUERY_TIMEOUT, and as
   * `QueryEngine.begin`
   */
  async begin(id: string, request: QueryRequest, context: BeginContext): Promise<QueryResponse> {
    const { uses } = this.#deps
    uses?.handleStart(request.database, 'transactions')
    try {
      return this.#lease(await this.#beginAtEngine(id, request, context), context)
    } catch (error) {
      uses?.handleEnd(request.database, 'transactions')
      throw error
    }
  }

  async #beginAtEngine(id: string, request: QueryRequest, context: BeginContext): Promise<Open> {
    const { table, engines, beginBranch } = this.#deps
    const { database, access, priority, visited, lastResort } = request
    const { signal, deadlineMs } = context
    const engine = engines.get(database)
    if (engine === undefined) throw notStarted('ERR_NOT_SERVING', `${database} is not served here`)
    if (engine.begin === undefined) throw unsupportedError(engine)
    if (this.#slots === null) this.#register(id)
    const releaseSlot = await this.#slots?.enter(
      database,
      engine.transactionsMax ?? table.options.openMax,
      {
        priority,
        signal,
        deadlineMs,
        mayWait: access !== 'read' || visited.length === 0 || lastResort,
      },
    )
    const isPart = request.transaction?.scope === 'part' && access !== 'read'
    try {
      return await this.#beginInSlot(id, request, context, {
        begin:
          isPart && beginBranch !== undefined
            ? (options) => beginBranch(engine, request, options)
            : engine.begin.bind(engine),
        releaseSlot: releaseSlot ?? (() => undefined),
      })
    } catch (error) {
      releaseSlot?.()
      throw error
    }
  }

  async #beginInSlot(
    id: string,
    request: QueryRequest,
    { signal, deadlineMs, session }: BeginContext,
    { begin, releaseSlot }: { begin: NonNullable<QueryEngine['begin']>; releaseSlot: () => void },
  ): Promise<Open> {
    const { table, clock } = this.#deps
    const { database } = request
    const boundMs = Math.min(deadlineMs, clock.nowMs() + BEGIN_TIMEOUT_MS)
    const ticket = await this.#enter(request, signal, deadlineMs, boundMs)
    const startedMs = clock.nowMs()
    const access = request.access === 'read' ? 'read' : 'write'
    let outcome: 'completed' | 'failed' = 'failed'
    try {
      this.#register(id)
      const loss = Promise.withResolvers<MeshError>()
      const { idleMs, lifetimeMs: timeoutMs } = table.options
      // A part rests while the others work. Its coordinator limits the idle time of all.
      const mayRest = request.transaction?.scope === 'part'
      const wantsPosition = request.after !== undefined
      const beginTimeoutMs = boundMs - startedMs
      const limits = { idleTimeoutMs: mayRest ? timeoutMs : idleMs, timeoutMs, beginTimeoutMs }
      const options = { access, ...limits, wantsPosition, onLost: loss.resolve } as const
      const transaction = await beginWithin(clock, boundMs, signal, (life) =>
        begin({ ...options, isReadOnly: request.isReadOnly, signal: life }),
      ).catch((error: unknown) => {
        this.#forget(id, 'lost')
        throw error
      })
      outcome = 'completed'
      const lease = Promise.withResolvers<void>()
      // The reader of the lease may be gone before it ends.
      lease.promise.catch(() => undefined)
      const state = { lease, ending: null, isLeft: false }
      const open: Open = { id, releaseSlot, database, access, session, transaction, ...state }
      this.#open.set(id, open)
      background(loss.promise.then((error) => this.#rollBack(open, 'lost', error)))
      if (!mayRest) table.handleFinish(clock.nowMs(), id)
      this.#timer.rearm()
      return open
    } finally {
      const ended = signal.aborted ? 'cancelled' : outcome
      ticket.finish(ended, clock.nowMs() - startedMs, `${database} begin`)
    }
  }

  /** The answer to the begin: the transaction lives until it ends or its reader leaves. */
  #lease(open: Open, { signal, route }: StepContext): QueryResponse {
    const { lease } = open
    const onAbort = guarded((): void => {
      open.isLeft = true
      background(this.#rollBack(open, 'lost', goneError()))
    })
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    const done = { done: true, value: undefined } as const
    const iterator = {
      next: () => lease.promise.then(() => done),
      return: async () => {
        signal.removeEventListener('abort', onAbort)
        open.isLeft = true
        await this.#rollBack(open, 'rolled-back', null)
        return done
      },
    }
    return {
      format: 'raw',
      header: 'header' in open.transaction ? open.transaction.header : new Uint8Array(0),
      route,
      batches: { [Symbol.asyncIterator]: () => iterator },
      trailer: () => null,
    }
  }

  /**
   * @throws MeshError ERR_TRANSACTION_LOST, ERR_TRANSACTION_BUSY, ERR_TRANSACTION_ABORTED, and as
   * any query
   */
  async execute(id: string, request: QueryRequest, context: StepContext): Promise<QueryResponse> {
    const { table, admission, clock, countRunning, refusalOf } = this.#deps
    const { signal, deadlineMs, route } = context
    const open = this.#find(id)
    const { database, transaction } = open
    const refusal = refusalOf(open.access)
    if (refusal !== null) throw refusal
    table.handleStart(clock.nowMs(), id)
    if (request.sql === STILL_ACTIVE) {
      table.handleFinish(clock.nowMs(), id)
      this.#timer.rearm()
      return this.#done(route)
    }
    countRunning(1)
    return await runLocally(this.#deps, {
      route,
      signal,
      execute: async () => {
        try {
          const result = await executeAdmitted(
            { admission, clock },
            { database, execute: (asked) => transaction.execute(asked) },
            { ...request, deadlineMs, signal },
          )
          if (isBatchInsert(request.sql)) table.handleLoaded(clock.nowMs(), id)
          const batches = new PassedBatches(result.batches, { explain: withConsequence })
          return { ...result, batches }
        } catch (error) {
          if (error instanceof MeshError && error.code === 'ERR_TRANSACTION_LOST')
            background(this.#rollBack(open, 'lost', error))
          throw withConsequence(error)
        }
      },
      release: () => {
        table.handleFinish(clock.nowMs(), id)
        this.#timer.rearm()
        countRunning(-1)
      },
    })
  }

  /** @throws MeshError ERR_PROTOCOL unless the transaction began as a part; as a commit */
  async prepare(
    id: string,
    { parameters: [text] }: QueryRequest,
    { route }: StepContext,
  ): Promise<QueryResponse> {
    const { transaction, access } = this.#find(id)
    if (!('header' in transaction) || typeof text !== 'string')
      throw notStarted('ERR_PROTOCOL', 'only a part of a transaction across databases is prepared')
    const refusal = this.#deps.refusalOf(access)
    if (refusal !== null) throw refusal
    await transaction.prepare(text)
    return this.#done(route)
  }

  /** @throws MeshError as `EngineTransaction.commit` */
  async commit(id: string, { route }: StepContext): Promise<QueryResponse> {
    const { table, admission, clock, refusalOf, onWritten } = this.#deps
    const open = this.#find(id)
    const refusal = refusalOf(open.access)
    if (refusal !== null) {
      await this.#rollBack(open, 'rolled-back', null)
      throw refusal
    }
    table.handleStart(clock.nowMs(), id)
    const ticket = admission.admit()
    const startedMs = clock.nowMs()
    // From now on neither the client's departure nor a timeout changes the outcome.
    const committing = commitWithin(clock, open.transaction)
    open.ending = committing.catch(() => undefined)
    let end: TransactionEnd | null = 'rolled-back'
    let mayBeWritten = false
    try {
      await committing
      end = 'committed'
      mayBeWritten = true
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_TRANSACTION_BUSY') end = null
      mayBeWritten = error instanceof MeshError && error.code === 'ERR_QUERY_AMBIGUOUS'
      throw error
    } finally {
      const outcome = end === 'committed' ? 'completed' : 'failed'
      ticket.finish(outcome, clock.nowMs() - startedMs, `${open.database} commit`)
      table.handleFinish(clock.nowMs(), id)
      if (end === null) {
        open.ending = null
        // The client left during the commit, and nothing was rolled back for it yet.
        if (open.isLeft) await this.#rollBack(open, 'lost', goneError())
      } else this.#settle(open, end, null)
      if (mayBeWritten && open.access === 'write') onWritten(open.database, open.session)
      this.#timer.rearm()
    }
    return this.#done(route, open.transaction.position?.())
  }

  async rollback(id: string, { route }: StepContext): Promise<QueryResponse> {
    await this.#rollBack(this.#find(id), 'rolled-back', null)
    return this.#done(route)
  }

  stop(): void {
    this.#timer.stop()
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_PROTOCOL */
  #register(id: string): void {
    const { table, clock } = this.#deps
    const refusal = table.begin(clock.nowMs(), id)
    if (refusal === 'full')
      throw new MeshError(
        'ERR_OVERLOADED',
        `${table.open} transactions are open here, which is the limit`,
        { details: { started: 'no', reason: 'transactions' } },
      )
    if (refusal === 'known')
      throw notStarted('ERR_PROTOCOL', 'a transaction with this id is already open')
    this.#timer.rearm()
  }

  /** The request's deadline is that of the whole transaction, so the wait has its own bound. */
  async #enter(
    { priority, database }: QueryRequest,
    signal: AbortSignal,
    deadlineMs: number,
    boundMs: number,
  ): Promise<Ticket> {
    const { admission } = this.#deps
    try {
      return (
        admission.tryEnter(priority, database) ??
        (await admission.enter(priority, { signal, deadlineMs: boundMs }, database))
      )
    } catch (error) {
      const isLate = error instanceof MeshError && error.code === 'ERR_QUERY_TIMEOUT'
      if (!isLate || boundMs >= deadlineMs) throw error
      throw new MeshError('ERR_OVERLOADED', `no slot became free for ${BEGIN_TIMEOUT_MS} ms`, {
        details: { started: 'no', reason: 'transactions' },
      })
    }
  }

  #find(id: string): Open {
    const open = this.#open.get(id)
    if (open?.ending === null) return open
    throw noSuchTransaction()
  }

  #handleTimeout(nowMs: number): void {
    const { table } = this.#deps
    for (const { id, reason } of table.handleTimeout(nowMs)) {
      const open = this.#open.get(id)
      // A transaction that its engine has yet to begin ends by the bound of the begin.
      if (open === undefined) continue
      background(this.#rollBack(open, reason, limitError(table.options, reason)))
    }
  }

  #rollBack(open: Open, end: TransactionEnd, error: MeshError | null): Promise<void> {
    return (open.ending ??= open.transaction.rollback().then(() => {
      this.#settle(open, end, error)
    }))
  }

  #settle(open: Open, end: TransactionEnd, error: MeshError | null): void {
    this.#open.delete(open.id)
    open.releaseSlot()
    this.#deps.uses?.handleEnd(open.database, 'transactions')
    this.#forget(open.id, end)
    if (error === null) open.lease.resolve()
    else open.lease.reject(error)
  }

  #forget(id: string, end: TransactionEnd): void {
    this.#deps.table.end(this.#deps.clock.nowMs(), id, end)
    this.#timer.rearm()
  }

  #done(route: RouteReport | null, position: string | null = null): QueryResponse {
    return {
      format: 'columns',
      header: encodeColumnsHeader([]),
      route,
      batches: (async function* () {
        // A commit or rollback has no rows.
      })(),
      position: () => position,
      trailer: () => ({
        rows: 0,
        engineMs: 0,
        load: this.#deps.localLoad(),
        ...(position === null ? {} : { position }),
      }),
    }
  }
}
