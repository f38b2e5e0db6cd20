/** Runs the queries and transactions that a node sends to its engine process. */
import { MeshError, notStarted } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import type { EngineRequest, EngineTransaction } from '../../engine.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import type { QueryContext, QueryHandler, QueryResponse } from '../../../query-protocol/types.ts'
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import { PassedBatches } from '../../../query-protocol/passed-batches.ts'
import { unknownOutcome } from '../../../query-protocol/write-outcome.ts'
import type { HostedDatabases } from './hosted-databases.ts'

const noBytes = new Uint8Array(0)
const ENDED = { done: true, value: undefined } as const

interface Open {
  readonly transaction: EngineTransaction
  /** Ends the response to `begin`. */
  readonly lease: PromiseWithResolvers<void>
}

export class HostedQueries {
  readonly #databases: Pick<HostedDatabases, 'engine'>
  readonly #open = new Map<string, Open>()

  constructor(databases: Pick<HostedDatabases, 'engine'>) {
    this.#databases = databases
  }

  readonly handle: QueryHandler = async (request, context) => {
    const { transaction } = request
    if (transaction === undefined) {
      const engine = await this.#databases.engine(request.database)
      if (request.access !== 'write')
        return answer(await engine.execute(engineRequest(request, context)))
      context.beginWrite?.()
      const result = await engine.execute(engineRequest(request, context))
      // DuckDB commits before the first row, so no later error may say that nothing was kept.
      return answer({
        ...result,
        batches: new PassedBatches(result.batches, { explain: unknownOutcome }),
      })
    }
    const { id, step } = transaction
    if (step === 'begin') return await this.#begin(id, request, context)
    const open = this.#open.get(id)
    if (open === undefined)
      throw notStarted('ERR_TRANSACTION_LOST', 'the transaction is not open in its engine process')
    if (step === 'statement')
      return answer(await open.transaction.execute(engineRequest(request, context)))
    if (step === 'rollback') {
      await this.#rollBack(id)
      return answer(NO_ROWS)
    }
    try {
      await open.transaction.commit()
    } catch (error) {
      // The transaction stays open, unlike after every other failure.
      if (error instanceof MeshError && error.code === 'ERR_TRANSACTION_BUSY') throw error
      this.#end(id)
      throw error
    }
    this.#end(id)
    return answer(NO_ROWS)
  }

  /** The response ends with the transaction. Abandoning it rolls the transaction back. */
  async #begin(
    id: string,
    { database, access }: QueryRequest,
    { signal }: QueryContext,
  ): Promise<QueryResponse> {
    const engine = await this.#databases.engine(database)
    if (engine.begin === undefined)
      throw notStarted('ERR_TRANSACTION_UNSUPPORTED', `${database} has no transactions`)
    const transaction = await engine.begin({ access: access === 'read' ? 'read' : 'write', signal })
    const lease = Promise.withResolvers<void>()
    this.#open.set(id, { transaction, lease })
    const rollBack = (): Promise<void> => this.#rollBack(id)
    signal.addEventListener('abort', () => background(rollBack()), { once: true })
    if (signal.aborted) await rollBack()
    const batches = {
      next: () => lease.promise.then(() => ENDED),
      return: () => rollBack().then(() => ENDED),
    }
    return answer({ ...NO_ROWS, batches: { [Symbol.asyncIterator]: () => batches } })
  }

  async #rollBack(id: string): Promise<void> {
    await this.#open.get(id)?.transaction.rollback()
    this.#end(id)
  }

  #end(id: string): void {
    this.#open.get(id)?.lease.resolve()
    this.#open.delete(id)
  }
}

const NO_ROWS: EngineResult = {
  format: 'raw',
  header: noBytes,
  batches: { [Symbol.asyncIterator]: () => ({ next: () => Promise.resolve(ENDED) }) },
}

function engineRequest(
  { sql, parameters, timeoutMs, timeZone, dividesIntegers, lockTimeoutMs, access }: QueryRequest,
  { signal }: QueryContext,
): EngineRequest {
  return {
    sql,
    parameters,
    timeoutMs,
    timeZone,
    dividesIntegers,
    lockTimeoutMs,
    isWrite: access === 'write',
    signal,
  }
}

/** The node counts rows and time itself. */
function answer(result: EngineResult): QueryResponse {
  return { ...result, route: null, trailer: () => null }
}
