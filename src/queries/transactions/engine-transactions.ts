/** Time limits for the begin and commit of an engine, and the errors of transactions. */
import { withDeadline } from '../../base/time/with-deadline.ts'
import { raceSignal } from 'race-signal'
import { anySignal } from '../../base/any-signal.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { EngineTransaction, QueryEngine } from '../../engines/engine.ts'
import type { TransactionOptions } from './core/transaction-table.ts'

/** Timeout for a commit: twice as long as clients wait for it. */
const COMMIT_TIMEOUT_MS = 60_000

/** Errors of a statement that change nothing about its transaction. */
const harmless: ReadonlySet<string> = new Set([
  'ERR_TRANSACTION_BUSY',
  'ERR_TRANSACTION_ABORTED',
  'ERR_TRANSACTION_LOST',
])

/** If the engine begins too late, or the caller is gone, the transaction is rolled back. */
export async function beginWithin(
  clock: Clock,
  boundMs: number,
  signal: AbortSignal,
  begin: (life: AbortSignal) => Promise<EngineTransaction>,
): Promise<EngineTransaction> {
  const late = new AbortController()
  const life = anySignal([signal, late.signal])
  const timer = clock.setTimer(Math.max(0, boundMs - clock.nowMs()), () => {
    late.abort(notStarted('ERR_NOT_SERVING', 'the engine did not begin the transaction in time'))
  })
  const beginning = begin(life)
  try {
    // With `then()`, the signal's reason wins against the engine's own error for the abort.
    return await raceSignal(beginning.then(), life)
  } catch (error) {
    beginning.then(
      (transaction) => transaction.rollback(),
      () => undefined,
    )
    throw error
  } finally {
    timer.cancel()
  }
}

/** Commits with a timeout, so that an engine that never answers cannot hold a slot for ever. */
export async function commitWithin(clock: Clock, transaction: EngineTransaction): Promise<void> {
  const message = `the engine did not answer the commit for ${COMMIT_TIMEOUT_MS} ms`
  const timeoutError = (): Error => new MeshError('ERR_QUERY_AMBIGUOUS', message)
  const deadline = { clock, timeoutMs: COMMIT_TIMEOUT_MS, timeoutError }
  await withDeadline(deadline, () => transaction.commit())
}

export function unsupportedError({ kind, database }: QueryEngine): MeshError {
  return notStarted(
    'ERR_TRANSACTION_UNSUPPORTED',
    `the ${kind} engine of ${database} runs single statements only`,
  )
}

export function noSuchTransaction(): MeshError {
  return notStarted('ERR_TRANSACTION_LOST', 'this transaction is not open here')
}

export function limitError(options: TransactionOptions, reason: 'idle' | 'lifetime'): MeshError {
  const bound =
    reason === 'idle'
      ? `had no statement for ${options.idleMs} ms`
      : `was open for ${options.lifetimeMs} ms`
  const message = `the transaction ${bound}, which is the limit, and was rolled back`
  return new MeshError('ERR_TRANSACTION_LOST', message, { details: { reason } })
}

export function goneError(): MeshError {
  return new MeshError('ERR_TRANSACTION_LOST', 'the caller that began the transaction is gone')
}

/** Adds to the error of a statement that the earlier statements were rolled back too. */
export function withConsequence(error: unknown): unknown {
  if (!(error instanceof MeshError)) return error
  const { savepoint } = error.details
  if (harmless.has(error.code) && typeof savepoint !== 'string') return error
  const consequence =
    typeof savepoint === 'string'
      ? `Go on with ROLLBACK TO ${savepoint}, or nothing of the transaction is kept.`
      : 'The transaction is broken: none of its other statements is kept either.'
  return new MeshError(error.code, error.message, {
    nextStep: `${error.nextStep} ${consequence}`,
    details: { ...error.details, transaction: 'aborted' },
    cause: error.cause,
  })
}
