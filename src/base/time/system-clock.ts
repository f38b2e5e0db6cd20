import { performance } from 'node:perf_hooks'
import { Beat } from './beat.ts'
import type { Clock } from './clock.ts'
import { guarded } from '../background.ts'
import { readCpuUse } from '../process/cpu-use.ts'

/**
 * Node fires a timer above 2^31 − 1 ms at once, so longer waits end early and the caller waits
 * again.
 */
const delayMsMax = 2 ** 31 - 1

export interface TimerDelays {
  /** The longest delay of a timer since the last call. */
  takeLongestMs(): number
  close(): void
}

const watchers = new Set<{ longestMs: number }>()

/**
 * Measures by how much this clock's timers are late, which is how long the event loop was busy at a
 * time. Node's own histogram of that wakes up the process ten times a second.
 */
export function watchTimerDelays(): TimerDelays {
  const watcher = { longestMs: 0 }
  watchers.add(watcher)
  return {
    takeLongestMs: () => {
      const { longestMs } = watcher
      watcher.longestMs = 0
      return longestMs
    },
    close: () => {
      watchers.delete(watcher)
    },
  }
}

export const systemClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  cpuUseOf: readCpuUse,
  setTimer(delayMs, callback, timing) {
    if (timing === 'on-beat') return beat.setTimer(delayMs, callback)
    // Node cuts off fractions and counts from the start of the turn, so its timers fire up to a
    // millisecond early. The caller would have to wait again, and the process to wake up twice.
    const waitMs = delayMs > 0 ? Math.min(delayMsMax, Math.ceil(delayMs) + 1) : 1
    const dueMs = performance.now() + waitMs
    const timer = setTimeout(() => {
      const delayedMs = performance.now() - dueMs
      for (const watcher of watchers) watcher.longestMs = Math.max(watcher.longestMs, delayedMs)
      guarded(callback)()
    }, waitMs)
    timer.unref()
    return { cancel: () => clearTimeout(timer) }
  },
}

const beat: Beat = new Beat(systemClock)
