import { notStarted } from '../../../base/errors.ts'
import { Semaphore, type SemaphoreOptions } from '../../../base/semaphore.ts'
import { cancelledError } from '../../engine-errors.ts'

/** A semaphore for connections to the server. It throws ERR_OVERLOADED and ERR_QUERY_CANCELLED. */
export function connectionSlots(
  options: Pick<SemaphoreOptions, 'slots' | 'waitingMax' | 'reclaim'>,
): Semaphore {
  return new Semaphore({
    ...options,
    fullError: (waiting) =>
      notStarted(
        'ERR_OVERLOADED',
        `All ${options.slots} connections to the database server are in use, and ${waiting} queries wait for one.`,
      ),
    abortError: cancelledError,
  })
}
