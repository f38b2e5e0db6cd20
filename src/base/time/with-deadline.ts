import { raceSignal } from 'race-signal'
import { anySignal } from '../any-signal.ts'
import type { Clock } from './clock.ts'
import { toError } from '../errors.ts'

export interface Deadline {
  readonly clock: Clock
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** Creates the error to reject with when the time is up. */
  readonly timeoutError: () => Error
}

/**
 * Runs work until it settles, its deadline passes or the caller's signal aborts. In the last two
 * cases the promise rejects at once, and the signal given to the work aborts.
 */
export async function withDeadline<T>(
  { clock, timeoutMs, signal, timeoutError }: Deadline,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted()
  const deadline = new AbortController()
  const timer = clock.setTimer(timeoutMs, () => deadline.abort(timeoutError()))
  const either = signal === undefined ? deadline.signal : anySignal([signal, deadline.signal])
  try {
    // With `then()`, the abort also wins against work that settles in its own abort listener.
    return await raceSignal(work(either).then(), either, {
      translateError: ({ reason }) => toError(reason),
    })
  } finally {
    timer.cancel()
  }
}
