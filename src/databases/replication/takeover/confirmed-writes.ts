/**
 * Runs writes at a primary that may be taken over: none is acknowledged before it is confirmed, and
 * no error or statement of a write transaction shows a commit that a takeover could still undo.
 */
import { raceSignal } from 'race-signal'
import { anySignal } from '../../../base/any-signal.ts'
import { errorMessage, MeshError, notStarted } from '../../../base/errors.ts'
import { cancelledError } from '../../../engines/engine-errors.ts'
import type { BeginOptions, EngineRequest, EngineTransaction } from '../../../engines/engine.ts'
import type { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import { type EngineResult, readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import type { WriteGate } from '../write-gate.ts'
import type { WriterLease } from './writer-lease.ts'

/** A refused write waits at its entry node, where it takes no slot from reads. */
const BEGIN_WAIT_MS = 250
/** The wait ends this long before the client's deadline, so that the refusal reaches the client. */
const ANSWER_MS = 100
const COMMIT_WAIT_MS = 10_000
/** DuckDB takes the snapshot of a transaction when a statement first looks into the catalogue. */
const TAKES_SNAPSHOT = 'SELECT count(*) FROM duckdb_schemas()'

/** Errors that may depend on the commits of others, such as a duplicate key. */
const SHOWS_DATA: ReadonlySet<string> = new Set(['ERR_SQL', 'ERR_TRANSACTION_CONFLICT'])

interface Primary {
  readonly engine: RemoteEngine
  readonly lease: WriterLease
  readonly gate: WriteGate
}

export async function confirmedResult(
  primary: Primary,
  request: EngineRequest,
): Promise<EngineResult> {
  const { engine, lease } = primary
  const { sql, signal, isWrite } = request
  if (isWrite !== true && (await engine.classify(sql, signal)) === 'read')
    return await engine.execute(request)
  await lease.admit(beginWaitMs(request.timeoutMs), signal)
  let result: EngineResult | undefined
  try {
    return await confirmed(primary, async () => (result = await engine.execute(request)), signal)
  } catch (error) {
    await result?.batches[Symbol.asyncIterator]().return?.()
    // Nothing was kept, so the write may run again at the next primary.
    if (showsData(error)) await confirmShown(lease.confirmWrite(), 'ERR_NOT_PRIMARY', signal)
    throw error
  }
}

export async function confirmedTransaction(
  primary: Primary,
  options: BeginOptions,
): Promise<EngineTransaction> {
  const { engine, lease, gate } = primary
  if (options.access === 'read') return await withSnapshot(await engine.begin(options), options)
  await lease.admit(beginWaitMs(options.beginTimeoutMs), options.signal)
  const transaction = await engine.begin(options)
  const confirmStatement = ({ signal }: EngineRequest): Promise<void> => {
    const confirming = lease.confirmWrite(true).catch(async (error: unknown) => {
      await transaction.rollback()
      throw error
    })
    return confirmShown(confirming, 'ERR_TRANSACTION_LOST', anySignal([signal, options.signal]))
  }
  return {
    execute: async (request) => {
      let result: EngineResult | undefined
      try {
        result = await transaction.execute(request)
        // Any statement may take a newer snapshot, and the transaction may end without a commit.
        if (gate.unconfirmed > 0 || gate.doubt !== null) await confirmStatement(request)
        return result
      } catch (error) {
        await result?.batches[Symbol.asyncIterator]().return?.()
        lease.handleError(error)
        if (showsData(error)) await confirmStatement(request)
        throw error
      }
    },
    rollback: () => transaction.rollback(),
    commit: async () => {
      await lease.admit(COMMIT_WAIT_MS).catch(async (error: unknown) => {
        await transaction.rollback()
        throw notStarted('ERR_TRANSACTION_LOST', errorMessage(error))
      })
      await confirmed(primary, () => transaction.commit()).catch(async (error: unknown) => {
        lease.handleError(error)
        if (showsData(error)) await confirmShown(lease.confirmWrite(), 'ERR_TRANSACTION_LOST')
        throw error
      })
    },
  }
}

function beginWaitMs(timeoutMs = Infinity): number {
  return Math.min(BEGIN_WAIT_MS, timeoutMs - ANSWER_MS)
}

async function confirmed<T>(
  { lease, gate }: Primary,
  commit: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  gate.unconfirmed++
  try {
    const outcome = await commit()
    const { doubt } = gate
    await lease.confirmWrite(false, signal)
    if (gate.doubt === doubt) gate.doubt = null
    return outcome
  } catch (error) {
    if (!showsData(error)) gate.doubt = Symbol()
    throw error
  } finally {
    gate.unconfirmed--
  }
}

function showsData(error: unknown): boolean {
  return error instanceof MeshError && SHOWS_DATA.has(error.code) && error.details['kind'] !== 'IO'
}

/**
 * Waits until the commits that a statement has seen are confirmed. The statement itself has
 * committed nothing, so a cancel ends the wait.
 * @throws MeshError with `code` if they are not; ERR_QUERY_CANCELLED
 */
async function confirmShown(
  confirmation: Promise<void>,
  code: 'ERR_NOT_PRIMARY' | 'ERR_TRANSACTION_LOST',
  signal?: AbortSignal,
): Promise<void> {
  const confirming = confirmation.catch((cause: unknown) => {
    const message =
      'the statement has seen commits that the primary could not get confirmed, and nothing of it was kept'
    throw new MeshError(code, message, { details: { started: 'no' }, cause })
  })
  await raceSignal(confirming, signal, { translateError: () => cancelledError() })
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
