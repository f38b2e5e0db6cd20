/** Stands for the query plane: carries the steps of a branch to the node with its database. */
import { MeshError, notStarted } from '../../../src/base/errors.ts'
import type { EngineTransaction, QueryEngine } from '../../../src/engines/engine.ts'
import type { AcrossDatabases } from '../../../src/queries/transactions/across-databases.ts'
import type { QueryContext, QueryResponse } from '../../../src/query-protocol/types.ts'
import type {
  QueryRequest,
  QueryTrailer,
  TransactionStep,
} from '../../../src/query-protocol/wire/types.ts'
import type { Network } from '../processes/network.ts'
import type { Process } from '../processes/scheduler.ts'
import { emptyResult } from './store.ts'

const STEP_TIMEOUT_MS = 3_000
const LIVENESS_MS = 500

export interface BranchServiceDeps {
  readonly process: Process
  readonly network: Network
  readonly engine: QueryEngine
  readonly onStatement: (sql: string) => void
  /** The service of the last process beside a database. */
  readonly serviceOf: (database: string) => BranchService
}

export class BranchService {
  across!: AcrossDatabases
  /** The writes and positions that commits have reported to placement. */
  readonly reported: string[] = []
  readonly placement = { handleWritten: (...given: unknown[]) => this.reported.push(given.join()) }
  readonly sessions = { handlePosition: this.placement.handleWritten }
  /** The branches that run here, by their id. */
  readonly open = new Map<string, EngineTransaction>()
  /** Called when a step of an open branch arrives here. */
  onStep: (step: TransactionStep['step']) => void = () => undefined
  readonly #deps: BranchServiceDeps
  /** Ends the begin of each branch that this node has begun. */
  readonly #leases = new Map<string, () => void>()

  constructor(deps: BranchServiceDeps) {
    this.#deps = deps
  }

  async handleStep(
    request: QueryRequest,
    { id, step }: TransactionStep,
    { signal }: QueryContext,
  ): Promise<QueryResponse> {
    const { process, network, serviceOf } = this.#deps
    const other = serviceOf(request.database)
    const ask = <T>(work: () => Promise<T>): Promise<T> =>
      network.call(process, other.#deps.process, { timeoutMs: STEP_TIMEOUT_MS, signal }, work)
    const route = { executedBy: { peerId: request.database } } as QueryResponse['route']
    const trailer = () => ({ position: `${step} at ${request.database}` }) as QueryTrailer
    const answer = { ...emptyResult(), route, trailer }
    if (step !== 'begin') {
      await ask(() => other.#run(request, id, step))
      if (step === 'commit' || step === 'rollback') this.#leases.get(id)?.()
      return answer
    }
    const lease = Promise.withResolvers<IteratorResult<never>>()
    this.#leases.set(id, () => lease.resolve({ done: true, value: undefined }))
    const isWanted = (): boolean => process.isAlive && !signal.aborted && this.#leases.has(id)
    const forwarded = { ...request, visited: [process.name] }
    const header = await ask(() => other.#begin(forwarded, id, isWanted)).catch(
      (error: unknown) => {
        this.#leases.delete(id)
        throw error
      },
    )
    const watch = (): void => {
      if (signal.aborted) lease.reject(signal.reason)
      else if (other.#deps.process.isAlive) process.setTimer(LIVENESS_MS, watch)
      else lease.reject(new MeshError('ERR_TRANSACTION_LOST', `${request.database} is gone`))
    }
    watch()
    const batches = { [Symbol.asyncIterator]: () => ({ next: () => lease.promise }) }
    return { ...answer, header, batches }
  }

  /** The branch is rolled back soon after its coordinator has left it. */
  async #begin(request: QueryRequest, id: string, isWanted: () => boolean): Promise<Uint8Array> {
    const { engine, process } = this.#deps
    const options = { access: 'write', signal: new AbortController().signal } as const
    const transaction =
      request.access === 'read'
        ? { ...((await engine.begin?.(options)) as EngineTransaction), header: new Uint8Array() }
        : await this.across.beginBranch(engine, request, options)
    this.open.set(id, transaction)
    const watch = (): void => {
      if (isWanted()) process.setTimer(LIVENESS_MS, watch)
      else if (this.open.delete(id)) void transaction.rollback()
    }
    watch()
    return transaction.header
  }

  async #run(request: QueryRequest, id: string, step: TransactionStep['step']): Promise<void> {
    this.onStep(step)
    const transaction = this.open.get(id)
    if (transaction === undefined) throw notStarted('ERR_TRANSACTION_LOST', 'it is not open here')
    if (step === 'prepare') return await transaction.prepare?.(request.parameters[0] as string)
    if (step === 'statement') this.#deps.onStatement(request.sql)
    if (step === 'statement')
      return void (await transaction.execute({ ...request, signal: new AbortController().signal }))
    this.open.delete(id)
    await (step === 'commit' ? transaction.commit() : transaction.rollback())
  }
}
