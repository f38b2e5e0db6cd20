/**
 * Transactions across databases at the node where they enter the mesh. The client sees one
 * transaction. Its begin opens a branch in each database, and each statement goes to one of them.
 */
import { background, guarded } from '../../base/background.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import { MeshError, notStarted, toError } from '../../base/errors.ts'
import { isDatabaseName } from '../../base/name-forms.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import { abortedError } from '../../engines/engine-errors.ts'
import { readParts, writePositions } from '../../query-protocol/across-databases.ts'
import { checkDatabase } from '../../query-protocol/core/client-rights.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { readToEnd } from '../../query-protocol/results/encoded-result.ts'
import type { QueryContext, QueryResponse } from '../../query-protocol/types.ts'
import { isolationLevelOf } from '../../sql/isolation-marks.ts'
import type { QueryRequest, TransactionStep } from '../../query-protocol/wire/types.ts'
import { TransactionTable } from '../transactions/core/transaction-table.ts'
import { goneError, limitError, noSuchTransaction } from '../transactions/engine-transactions.ts'
import type { Commits } from './commits.ts'
import { DATABASES_MAX } from './core/prepared-names.ts'
import type { RegisterPool } from './core/register-pool.ts'
import type { Register } from './core/registers.ts'
import type { Shared } from './deps.ts'
import { Branch } from './branch.ts'

interface EntryDeps extends Shared {
  readonly pool: RegisterPool
  readonly commits: Commits
}

interface Open {
  readonly id: string
  readonly owner: StreamRemote
  readonly session: string | null
  readonly branches: Branch[]
  /** Settles when the transaction has ended. */
  readonly lease: PromiseWithResolvers<void>
  /** Null if the transaction only reads. */
  register: Register | null
  /** The database of a failed statement, until it has returned to a savepoint. */
  brokenIn: string | null
  state: 'beginning' | 'open' | 'ending'
}

const OPEN_MAX = 4_096
const QUEUES_MAX = 256
/** The SQL of a begin is `BEGIN`, or else this statement. */
const ISOLATION = /^SET TRANSACTION ISOLATION LEVEL [A-Z ]+$/
const DONE = { done: true, value: undefined } as const

export class Entry {
  readonly #deps: EntryDeps
  readonly #open = new Map<string, Open>()
  /** Bounds the whole transaction. Its branches have no idle limit: they wait for one another. */
  readonly #table: TransactionTable
  readonly #timer: MachineTimer
  /** Bounds the begins for each list of databases, so that first branches cannot take all slots. */
  readonly #queues = new RecentMap<string, Semaphore>(QUEUES_MAX)

  constructor(deps: EntryDeps) {
    const { transactionIdleMs: idleMs, transactionLimitMs: lifetimeMs } = deps.options
    this.#deps = deps
    this.#table = new TransactionTable({ openMax: OPEN_MAX, idleMs, lifetimeMs })
    this.#timer = new MachineTimer(deps.clock, this.#table, (nowMs) => {
      for (const { id, reason } of this.#table.handleTimeout(nowMs))
        background(this.#rollBack(this.#open.get(id), limitError(this.#table.options, reason)))
    })
    deps.signal.addEventListener('abort', () => this.#timer.stop())
  }

  /** @throws MeshError ERR_TRANSACTION_UNSUPPORTED, ERR_NO_COORDINATION, and a branch's errors */
  async begin(
    request: QueryRequest,
    id: string,
    { remote, signal, rights = null }: QueryContext,
  ): Promise<QueryResponse> {
    const { clock, options } = this.#deps
    const requests = this.#branchRequests(request)
    if (rights !== null) for (const { database } of requests) checkDatabase(rights, database)
    const refusal = this.#table.begin(clock.nowMs(), id)
    if (refusal === 'known')
      throw notStarted('ERR_PROTOCOL', 'a transaction with this id is already open')
    if (refusal === 'full')
      throw notStarted('ERR_OVERLOADED', `${OPEN_MAX} transactions are open here, the limit`)
    const open: Open = {
      id,
      owner: remote,
      session: request.hints.session ?? null,
      branches: requests.map((one) => new Branch(this.#deps, one, remote)),
      lease: Promise.withResolvers(),
      register: null,
      brokenIn: null,
      state: 'beginning',
    }
    // The reader of the lease may be gone before it ends.
    open.lease.promise.catch(() => undefined)
    this.#open.set(id, open)
    const onAbort = guarded(() => background(this.#rollBack(open, goneError())))
    signal.addEventListener('abort', onAbort, { once: true })
    const list = requests.map(({ database }) => database).join()
    const slots = Math.max(1, Math.floor(options.transactionsMax / 4 / (requests.length - 1)))
    const queue = this.#queues.get(list) ?? new Semaphore({ slots, waitingMax: OPEN_MAX })
    this.#queues.set(list, queue)
    try {
      for (const one of requests) await this.#deps.commits.untilVisible(one, signal)
      await queue.run(() => this.#beginBranches(open, request.access !== 'read'), signal)
      if (ISOLATION.test(request.sql)) await this.#isolate(open, request, signal)
    } catch (error) {
      await this.#rollBack(open, error)
      // The first failure may be the loss of a branch that had begun.
      await open.lease.promise
    }
    this.#handleFinish(id)
    const lease = {
      next: () => open.lease.promise.then(() => DONE),
      return: () => this.#rollBack(open, null).then(() => DONE),
    }
    return { ...answerOf(open), batches: { [Symbol.asyncIterator]: () => lease } }
  }

  /** Returns null unless the step belongs to a transaction across databases. */
  step(
    request: QueryRequest,
    { id, step }: TransactionStep,
    { remote, signal }: QueryContext,
  ): Promise<QueryResponse> | null {
    const open = this.#open.get(id)
    if (open?.owner !== remote || step === 'begin') return null
    if (open.state !== 'open' || step === 'prepare') return Promise.reject(noSuchTransaction())
    if (step === 'statement') return this.#statement(open, request, signal)
    const ending = step === 'commit' ? this.#commit(open) : this.#rollBack(open, null)
    return ending.then(() => answerOf(open))
  }

  /**
   * Returns the begins of the branches in the order that all nodes use, so that two transactions do
   * not wait for each other's slots. DuckDB comes last: its snapshot should be young.
   */
  #branchRequests(request: QueryRequest): QueryRequest[] {
    const branches = readParts(request)
    const names = branches.map(({ database }) => database)
    const isValid = names.every(isDatabaseName) && new Set(names).size === names.length
    if (!isValid || names.length < 2 || names.length > DATABASES_MAX)
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${JSON.stringify(names).slice(0, 200)} is no list of 2 to ${DATABASES_MAX} databases`,
        {
          nextStep: 'Name each database once, as rdb db:databases does.',
          details: { started: 'no' },
        },
      )
    const duckDb = names.filter((name) => this.#isDuckDb(name))
    if (request.access !== 'read') refuseSeveralSites(duckDb)
    const rankOf = (name: string): string => `${Number(duckDb.includes(name))}${name}`
    return branches
      .sort((one, other) => (rankOf(one.database) < rankOf(other.database) ? -1 : 1))
      .map((branch) => ({ ...request, ...branch, sql: 'BEGIN', parameters: [] }))
  }

  async #beginBranches(open: Open, isWrite: boolean): Promise<void> {
    const { pool, commits, clock } = this.#deps
    const keep = (register: Register): void => {
      if (open.state === 'beginning' && open.register === null) open.register = register
      else pool.release(clock.nowMs(), register)
    }
    for (const branch of open.branches) {
      const offered = isWrite ? pool.take(clock.nowMs(), branch.database) : null
      try {
        await branch.begin(offered, (error) => background(this.#rollBack(open, error)))
      } catch (error) {
        throw branch.named(error)
      } finally {
        if (offered !== null) pool.drop(offered)
      }
      if (branch.register !== null) pool.use(branch.register)
      if (branch.register !== null) keep(branch.register)
      if (open.state !== 'beginning') throw goneError()
    }
    refuseSeveralSites(open.branches.flatMap(({ register }) => register?.decider ?? []))
    if (isWrite && open.register === null) keep(await commits.takeLogRegister().catch(explainLog))
    if (open.state !== 'beginning') throw goneError()
    open.state = 'open'
  }

  /** Sets the isolation level of the branches. DuckDB's snapshot meets every level but one. */
  async #isolate({ branches }: Open, begin: QueryRequest, signal: AbortSignal): Promise<void> {
    const isSerializable = isolationLevelOf(begin.sql) === 'serializable'
    for (const branch of branches) {
      if (this.#isDuckDb(branch.database) && !isSerializable) continue
      const request = { ...begin, database: branch.database, parameters: [] }
      await readToEnd((await branch.statement(request, signal)).batches)
    }
  }

  #isDuckDb(database: string): boolean {
    const owner = this.#deps.databases.get(database)
    return (owner.local?.engine.kind ?? owner.candidates()[0]?.offer.engine) === 'duckdb'
  }

  async #statement(open: Open, request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    const { database } = request
    const branch = open.branches.find((one) => one.database === database)
    if (branch === undefined)
      throw notStarted('ERR_OPTION_INVALID', `the transaction did not begin in ${database}`)
    if (open.brokenIn !== null && open.brokenIn !== database) throw abortedError()
    const explain = (error: unknown): unknown => {
      if (error instanceof MeshError && error.details['transaction'] === 'aborted')
        open.brokenIn = database
      return error
    }
    const handleEnded = (): void => this.#handleFinish(open.id)
    this.#table.handleStart(this.#deps.clock.nowMs(), open.id)
    try {
      const response = await branch.statement(request, signal)
      if (open.brokenIn === database) open.brokenIn = null
      return { ...response, batches: new PassedBatches(response.batches, { explain, handleEnded }) }
    } catch (error) {
      handleEnded()
      throw explain(error)
    }
  }

  /** Neither the client's departure nor a limit changes the outcome from now on. */
  async #commit(open: Open): Promise<void> {
    const { branches, register, session } = open
    if (open.brokenIn !== null) {
      await this.#rollBack(open, null)
      throw abortedError()
    }
    open.state = 'ending'
    try {
      if (register === null) await Promise.all(branches.map((branch) => branch.commit()))
      else await this.#deps.commits.run({ branches, register, session })
    } finally {
      this.#end(open, 'committed')
    }
  }

  async #rollBack(open: Open | undefined, error: unknown): Promise<void> {
    if (open === undefined || open.state === 'ending') return
    const { pool, clock } = this.#deps
    open.state = 'ending'
    // Nothing was prepared, so the next transaction may use the same version.
    if (open.register !== null) pool.release(clock.nowMs(), open.register)
    // Report a loss at once: the client's next step would only learn that the transaction is gone.
    if (error !== null) open.lease.reject(toError(error))
    await Promise.all(open.branches.map((branch) => branch.close()))
    this.#end(open, 'rolled-back')
  }

  #end({ id, lease }: Open, end: 'committed' | 'rolled-back'): void {
    this.#open.delete(id)
    this.#table.end(this.#deps.clock.nowMs(), id, end)
    this.#timer.rearm()
    lease.resolve()
  }

  #handleFinish(id: string): void {
    this.#table.handleFinish(this.#deps.clock.nowMs(), id)
    this.#timer.rearm()
  }
}

/** An answer without rows. It has the route of the first branch, and the positions of all. */
function answerOf({ branches }: Open): QueryResponse {
  return {
    format: 'raw',
    header: writePositions(branches),
    route: branches[0]?.route ?? null,
    batches: { [Symbol.asyncIterator]: () => ({ next: () => Promise.resolve(DONE) }) },
    trailer: () => null,
  }
}

/** @throws MeshError ERR_TRANSACTION_UNSUPPORTED */
function refuseSeveralSites(databases: readonly string[]): void {
  if (databases.length < 2) return
  throw new MeshError(
    'ERR_TRANSACTION_UNSUPPORTED',
    `${databases.join(' and ')} are DuckDB databases, and only one can take part in a transaction: DuckDB cannot prepare a commit`,
    {
      nextStep: 'Keep the tables in one DuckDB database, or move one database to PostgreSQL.',
      details: { started: 'no' },
    },
  )
}

function explainLog(error: unknown): never {
  if (!(error instanceof MeshError)) throw error
  throw new MeshError(
    error.code,
    `a transaction across PostgreSQL databases is decided in the coordination log: ${error.message}`,
    { nextStep: error.nextStep, details: { ...error.details, started: 'no' }, cause: error },
  )
}
