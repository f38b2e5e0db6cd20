/**
 * Returns memory to the system when this process has fallen idle. V8 collects only while a program
 * allocates, so the garbage of the last queries would stay for hours.
 *
 * A collection pauses the whole process, so a library must not start one.
 */
import type { Timer } from '../time/clock.ts'
import { collection } from './buffer-collection.ts'
import { residentBytes } from './resident-memory.ts'

const CHECK_MS = 5_000
/** Shares of one core. Gossip and health checks stay below the first. */
const CPU_SHARE = { idle: 0.03, busy: 0.1 } as const
const IDLE_MS_MIN = 20_000
/** A trickle of queries looks idle too. Without a burst, collections are this far apart. */
const TRICKLE_MS = 600_000
/** Less growth since the last collection is not worth a pause. */
const GROWTH_BYTES_MIN = 16 << 20

export function collectWhenIdle(collect: (type: 'major') => void = collection()): Timer {
  let cpuMs = usedCpuMs()
  let lowestBytes = residentBytes()
  let idleMs = 0
  let waitMs = 0
  const timer = setInterval(() => {
    const beforeMs = cpuMs
    cpuMs = usedCpuMs()
    const share = (cpuMs - beforeMs) / CHECK_MS
    // The CPU time of the collection itself is no burst.
    const isBurst = share >= CPU_SHARE.busy && waitMs < TRICKLE_MS
    idleMs = share < CPU_SHARE.idle ? idleMs + CHECK_MS : 0
    waitMs = isBurst ? 0 : waitMs - CHECK_MS
    const bytes = residentBytes()
    lowestBytes = Math.min(lowestBytes, bytes)
    if (idleMs < IDLE_MS_MIN || waitMs > 0 || bytes - lowestBytes < GROWTH_BYTES_MIN) return
    lowestBytes = bytes
    waitMs = TRICKLE_MS
    collect('major')
  }, CHECK_MS).unref()
  return { cancel: () => clearInterval(timer) }
}

function usedCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
