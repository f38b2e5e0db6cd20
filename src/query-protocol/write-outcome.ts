/**
 * Makes the error of a write outside a transaction say what happened. Only the engine knows whether
 * a write that is stopped has committed. So each hop passes the stop on, and waits briefly for the
 * answer: a result, or an error after which nothing was kept. Without one the outcome is unknown.
 */
import { errorMessage, MeshError } from '../base/errors.ts'
import type { Clock, Timer } from '../base/time/clock.ts'
import { looksLikeRead } from '../sql/statements.ts'
import { withBlockingCause } from './blocked-write.ts'
import { UNANSWERED } from './transaction-loss.ts'
import type { QueryRequest } from './wire/types.ts'

/** Longest wait for the answer to a write after its timeout or cancellation. */
export const OUTCOME_WAIT_MS = 2_000

/** Errors with which a node or an engine reports that it has stopped a write and undone it. */
const STOPS: ReadonlySet<string> = new Set([
  'ERR_QUERY_TIMEOUT',
  'ERR_QUERY_CANCELLED',
  'ERR_DRAINING',
])
/** Errors that leave no doubt among the rows: PostgreSQL commits a write after its last row. */
const REFUSALS: ReadonlySet<string> = new Set(['ERR_SQL', 'ERR_TRANSACTION_CONFLICT'])

/** Whether a request may commit by itself. Where no parser has judged it, its text decides. */
export function mayCommit({ transaction, access, sql }: QueryRequest): boolean {
  if (transaction !== undefined || access === 'read') return false
  return access === 'write' || !looksLikeRead(sql)
}

/** Whether the error ends a statement that may have been running. */
export function isStop({ code, details }: MeshError): boolean {
  return STOPS.has(code) && details['started'] !== 'no'
}

/** Whether the error took the place of an answer, as that of a broken connection does. */
export function isUnanswered({ code, details }: MeshError): boolean {
  // ERR_NO_NODE has no detail `started` if no connection was made.
  const started = details['started'] ?? (code === 'ERR_NO_NODE' ? 'no' : 'unknown')
  return UNANSWERED.has(code) && !STOPS.has(code) && started !== 'no'
}

/** Turns any error into ERR_QUERY_AMBIGUOUS. */
export function unknownOutcome(error: unknown): MeshError {
  if (error instanceof MeshError && error.code === 'ERR_QUERY_AMBIGUOUS') return error
  return new MeshError(
    'ERR_QUERY_AMBIGUOUS',
    `the write may have taken effect: ${errorMessage(error)}`,
    { details: { started: 'unknown' }, cause: error },
  )
}

/** The error for a write whose result has begun, and then fails. */
export function amongRows(error: MeshError): MeshError {
  return REFUSALS.has(error.code) ? error : unknownOutcome(error)
}

/** A write at one hop. */
export class PendingWrite {
  readonly #clock: Clock
  readonly #giveUp: (error: MeshError) => void
  #isAnswered = false
  #stop: {
    readonly reason: MeshError
    readonly timer: Timer
    readonly ended: PromiseWithResolvers<void>
  } | null = null

  /** `giveUp` ends the query at once, when no answer has come in time. */
  constructor(clock: Clock, giveUp: (error: MeshError) => void) {
    this.#clock = clock
    this.#giveUp = giveUp
  }

  /** Resolves when a stopped write has ended. */
  async untilEnded(): Promise<void> {
    await this.#stop?.ended.promise
  }

  /** Returns true if the hop must pass the stop on and wait; false if it may end the query now. */
  waitsAfter(reason: MeshError): boolean {
    if (this.#isAnswered) return false
    this.#stop ??= {
      reason,
      timer: this.#clock.setTimer(OUTCOME_WAIT_MS, () => this.#giveUp(unknownOutcome(reason))),
      ended: Promise.withResolvers(),
    }
    return true
  }

  /** The result has begun, so the write may have committed. */
  handleAnswer(): void {
    this.#isAnswered = true
  }

  handleEnded(): void {
    this.#stop?.timer.cancel()
    this.#stop?.ended.resolve()
  }

  /** Returns the error for the caller: the reason of the stop only if nothing was kept. */
  explain(error: MeshError): MeshError {
    if (this.#isAnswered) return amongRows(error)
    if (error.code === 'ERR_QUERY_AMBIGUOUS' || isUnanswered(error)) return unknownOutcome(error)
    return this.#stop === null ? error : withBlockingCause(this.#stop.reason, error)
  }
}
