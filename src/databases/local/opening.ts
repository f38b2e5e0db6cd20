/**
 * Opens a database within a time limit. A file on a server that is gone neither opens nor fails,
 * and its open call cannot be cancelled. It keeps one of the process's few threads until it ends,
 * so the number of abandoned calls is bounded.
 */
import { raceSignal } from 'race-signal'
import { abandonedWork, handleAbandoned } from '../../base/process/abandoned-work.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { setWatchdog } from '../../base/process/watchdog.ts'

/** Recovering the last writes of a large file takes time, and the start of a node can wait. */
export const START_OPEN_TIMEOUT_MS = 300_000
export const REGISTER_OPEN_TIMEOUT_MS = 60_000
const warnAfterMs = 10_000
/** Bounds the abandoned open calls, because files and engines share 16 threads. */
const abandonedMax = 4

export interface EngineOpening {
  readonly database: string
  readonly open: () => Promise<QueryEngine>
  readonly timeoutMs: number
  /** Aborts when the caller has gone or the node stops. */
  readonly signal?: AbortSignal | undefined
  readonly clock: Clock
  readonly log: Log
}

/**
 * Closes an engine that opens too late.
 * @throws MeshError ERR_DATABASE_PATH, what `open` throws, the signal's reason
 */
export async function openInTime({
  database,
  open,
  timeoutMs,
  signal,
  clock,
  log,
}: EngineOpening): Promise<QueryEngine> {
  signal?.throwIfAborted()
  const details = { database }
  if (abandonedWork() >= abandonedMax)
    throw new MeshError(
      'ERR_DATABASE_PATH',
      `Database ${database}: ${abandonedMax} databases still have not answered an earlier attempt to open them, and each holds a thread.`,
      { nextStep: 'Make their files answer, or restart the node.', details },
    )
  const { promise: ended, reject } = Promise.withResolvers<never>()
  const seconds = timeoutMs / 1000
  const timers = [
    clock.setTimer(Math.min(warnAfterMs, timeoutMs / 2), () => {
      log.warn(
        details,
        `${database} has not opened yet; waiting for ${seconds} s in all, or longer on a busy host`,
      )
    }),
    setWatchdog({ clock, limitMs: timeoutMs }, () => {
      reject(
        new MeshError(
          'ERR_DATABASE_PATH',
          `Database ${database} did not open within ${seconds} s.`,
          {
            nextStep:
              'Check that its files can be read, for example with cat: a file server that is gone does not answer. Put a database that takes long to open into the configuration file: the start of a node waits 5 minutes.',
            details,
          },
        ),
      )
    }),
  ]
  const opening = open()
  try {
    return await raceSignal(Promise.race([opening, ended]), signal)
  } catch (error) {
    handleAbandoned(
      opening.then(
        (engine) => engine.close(),
        () => undefined,
      ),
    )
    throw error
  } finally {
    for (const timer of timers) timer.cancel()
  }
}
