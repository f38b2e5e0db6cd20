/** The clock of adapters and drivers. Pure machines get the time as a number. */
export interface Clock {
  /** Monotonic milliseconds with a finer fraction. Not comparable between nodes. */
  nowMs(): number
  /** Unix milliseconds, for times that leave the process. */
  wallMs(): number
  /**
   * Calls back once, after `delayMs` or 24 days, whichever is less. The timer does not keep the
   * process alive.
   */
  setTimer(delayMs: number, callback: () => void): Timer
}

export interface Timer {
  cancel(): void
}

/** Resolves after the time, or as soon as the signal aborts. */
export async function pause(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return
  const { promise, resolve } = Promise.withResolvers<void>()
  const end = (): void => resolve()
  const timer = clock.setTimer(ms, end)
  signal?.addEventListener('abort', end, { once: true })
  await promise
  signal?.removeEventListener('abort', end)
  timer.cancel()
}
