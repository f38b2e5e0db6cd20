/** Ends the wait for a frozen engine process, for callers that can do without its answer. */
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'

const CHECK_MS = 50

/**
 * Returns the answer, unless `givesUp` is true first. The question then stays open, and `ask` is
 * not called at all if `givesUp` is true from the start.
 * @throws MeshError ERR_NOT_SERVING with the reason `frozen`; the error of `ask`
 */
export async function unlessFrozen<T>(
  clock: Clock,
  givesUp: () => boolean,
  ask: () => Promise<T>,
): Promise<T> {
  if (givesUp()) throw frozenError()
  const frozen = Promise.withResolvers<never>()
  const check = (): void => {
    if (givesUp()) frozen.reject(frozenError())
    else timer = clock.setTimer(CHECK_MS, check)
  }
  let timer: Timer = clock.setTimer(CHECK_MS, check)
  try {
    return await Promise.race([ask(), frozen.promise])
  } finally {
    timer.cancel()
  }
}

function frozenError(): MeshError {
  return new MeshError('ERR_NOT_SERVING', 'the engine process does not respond', {
    details: { started: 'no', reason: 'frozen' },
  })
}
