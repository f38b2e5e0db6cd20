/** Runs writes at a primary that may be taken over: none is acknowledged before it is confirmed. */
import { errorMessage, notStarted } from '../../../base/errors.ts'
import type { BeginOptions, EngineRequest, EngineTransaction } from '../../../engines/engine.ts'
import type { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import { type EngineResult, readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import type { WriteGate } from '../write-gate.ts'
import type { Tenure } from './tenure.ts'

/** A refused write waits at its entry node, where it takes no slot from reads. */
const BEGIN_WAIT_MS = 250
const COMMIT_WAIT_MS = 10_000
/** DuckDB takes the snapshot of a transaction when a statement first looks into the catalogue. */
const TAKES_SNAPSHOT = 'SELECT count(*) FROM duckdb_schemas()'

interface Primary {
  readonly engine: RemoteEngine
  readonly tenure: Tenure
  readonly gate: WriteGate
}

export async function confirmedResult(
  primary: Primary,
  request: EngineRequest,
): Promise<EngineResult> {
  const { engine, tenure } = primary
  const { sql, signal, isWrite } = request
  if (isWrite !== true && (await engine.classify(sql, signal)) === 'read')
    return await engine.execute(request)
  await tenure.admit(BEGIN_WAIT_MS)
  let result: EngineResult | undefined
  try {
    return await confirmed(primary, async () => (result = await engine.execute(request)))
  } catch (error) {
    await result?.batches[Symbol.asyncIterator]().return?.()
    throw error
  }
}

export async function confirmedTransaction(
  primary: Primary,
  options: BeginOptions,
): Promise<EngineTransaction> {
  const { engine, tenure } = primary
  if (options.access === 'read') return await withSnapshot(await engine.begin(options), options)
  await tenure.admit(BEGIN_WAIT_MS)
  const transaction = await engine.begin(options)
  return {
    execute: (request) => transaction.execute(request),
    rollback: () => transaction.rollback(),
    commit: async () => {
      await tenure.admit(COMMIT_WAIT_MS).catch(async (error: unknown) => {
        await transaction.rollback()
        throw notStarted('ERR_TRANSACTION_LOST', errorMessage(error))
      })
      await confirmed(primary, () => transaction.commit())
    },
  }
}

async function confirmed<T>({ tenure, gate }: Primary, commit: () => Promise<T>): Promise<T> {
  gate.unconfirmed++
  try {
    const outcome = await commit()
    await tenure.confirmWrite()
    return outcome
  } finally {
    gate.unconfirmed--
  }
}

/** The begin of a strong transaction is confirmed, so it must see no later commit. */
async function withSnapshot(
  transaction: EngineTransaction,
  { signal }: BeginOptions,
): Promise<EngineTransaction> {
  try {
    const { batches } = await transaction.execute({ sql: TAKES_SNAPSHOT, parameters: [], signal })
    await readToEnd(batches)
    return transaction
  } catch (error) {
    await transaction.rollback()
    throw error
  }
}
