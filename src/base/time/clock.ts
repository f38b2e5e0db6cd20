/** The clock of adapters and drivers. Pure machines get the time as a number. */
export interface Clock {
  /** Monotonic milliseconds with a finer fraction. Not comparable between nodes. */
  nowMs(): number
  /** Unix milliseconds, for times that leave the process. */
  wallMs(): number
  /**
   * Calls back once, after `delayMs` or 24 days, whichever is less. The timer does not keep the
   * process alive. An error of the callback is reported as unexpected.
   *
   * Pass `on-beat` for periodic work that need not be exact. The clock may then move the call by up
   * to half a second, to run it together with other such work.
   */
  setTimer(delayMs: number, callback: () => void, timing?: 'on-beat'): Timer
  /** Reads a process's CPU time. Without it, as in virtual time, watchdogs are plain timers. */
  readonly cpuUseOf?: (pid: number) => CpuUse
}

/** A runnable process has or waits for a CPU. A held one is stopped, or waits for a disk. */
export type CpuUse =
  | { readonly state: 'runnable' | 'held' | 'asleep'; readonly usedMs: number }
  | { readonly state: 'unknown'; readonly loadPerCpu: number }

export interface Timer {
  cancel(): void
}

/** Resolves after `ms`, or as soon as the signal aborts. */
export async function pause(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted !== true) await waitAtMost(clock, ms, new Promise(() => undefined), signal)
}

/**
 * Returns the result of the work, or undefined after `ms` or as soon as the signal aborts. The work
 * then continues in the background.
 */
export async function waitAtMost<T>(
  clock: Pick<Clock, 'setTimer'>,
  ms: number,
  work: Promise<T>,
  signal?: AbortSignal,
): Promise<T | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  const end = (): void => resolve(undefined)
  const timer = ms === Infinity ? null : clock.setTimer(ms, end)
  work.then(resolve, reject)
  if (signal?.aborted === true) end()
  signal?.addEventListener('abort', end)
  try {
    return await promise
  } finally {
    signal?.removeEventListener('abort', end)
    timer?.cancel()
  }
}

/**
 * Jitter between the clocks: the wall clock has whole milliseconds, and the two are read one after
 * the other. A larger difference means that the wall clock was set or has drifted.
 */
const offsetJitterMs = 2
const offsetsMs = new WeakMap<Clock, number>()

/**
 * Converts a monotonic time to wall-clock time. Two times keep their order, unless the wall clock
 * was set between them.
 */
export function wallOf(clock: Clock, monotonicMs: number): number {
  const readMs = clock.wallMs() - clock.nowMs()
  const cachedMs = offsetsMs.get(clock)
  const offsetMs =
    cachedMs !== undefined && Math.abs(readMs - cachedMs) <= offsetJitterMs ? cachedMs : readMs
  offsetsMs.set(clock, offsetMs)
  return Math.round(offsetMs + monotonicMs)
}
