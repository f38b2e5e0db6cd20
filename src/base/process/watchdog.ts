/**
 * A time limit for a process of this host that tells slow from stuck. It counts the time in which
 * the process sleeps, is stopped or computes, but not the time in which it waits for a CPU. So a
 * deadlock or an endless loop is found at the limit, and a starved process gets the time it needs.
 */
import type { Clock, Timer } from '../time/clock.ts'
import { systemClock } from '../time/system-clock.ts'

const SAMPLE_MS = 500
/** Even a starved process gets at most this multiple of its limit, and this much extra time. */
const STRETCH_MAX = { factor: 40, extraMs: 15 * 60_000 } as const
const RETRY_FACTOR_MAX = 8

export interface WatchdogOptions {
  readonly limitMs: number
  /** Default: this process. */
  readonly pid?: number | undefined
  readonly clock?: Clock
}

/** Calls back once, when the limit is used up. The timer does not keep this process alive. */
export function setWatchdog(
  { limitMs, pid = process.pid, clock = systemClock }: WatchdogOptions,
  onExpired: () => void,
): Timer {
  const { cpuUseOf } = clock
  if (cpuUseOf === undefined) return clock.setTimer(limitMs, onExpired)
  const stepMs = Math.min(SAMPLE_MS, limitMs)
  let leftMs = Math.min(limitMs * STRETCH_MAX.factor, limitMs + STRETCH_MAX.extraMs)
  let idleMs = 0
  let workedMs = 0
  let usedBeforeMs: number | null = null
  // A late sample counts as one step: this process was held up, and an answer may wait unread.
  const sample = (): void => {
    const use = cpuUseOf(pid)
    if (use.state === 'unknown') idleMs += stepMs / Math.max(1, use.loadPerCpu)
    else {
      const gainedMs = Math.max(0, use.usedMs - (usedBeforeMs ?? use.usedMs))
      usedBeforeMs = use.usedMs
      // A process that swaps, or that a limiter stops and resumes, advances between its pauses.
      const isThrottled = use.state === 'held' && gainedMs > 0
      if (isThrottled) idleMs = 0
      if (isThrottled || use.state === 'runnable') workedMs += Math.min(stepMs, gainedMs)
      else idleMs += stepMs
    }
    leftMs -= stepMs
    if (idleMs + workedMs >= limitMs || leftMs <= 0) onExpired()
    else timer = clock.setTimer(stepMs, sample)
  }
  let timer = clock.setTimer(stepMs, sample)
  return { cancel: () => timer.cancel() }
}

/** A watchdog in place of `AbortSignal.timeout`. Cancel it when the wait has ended. */
export function watchdogSignal(options: WatchdogOptions): Timer & { readonly signal: AbortSignal } {
  const expiry = new AbortController()
  const timer = setWatchdog(options, () =>
    expiry.abort(new DOMException(`timed out after ${options.limitMs} ms`, 'TimeoutError')),
  )
  return { signal: expiry.signal, cancel: () => timer.cancel() }
}

/** Doubles a limit for each earlier try that has timed out, up to a bound. */
export function retryLimitMs(limitMs: number, timeouts: number): number {
  return limitMs * Math.min(RETRY_FACTOR_MAX, 2 ** timeouts)
}
