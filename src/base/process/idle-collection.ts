/**
 * Returns memory to the system when this process has fallen idle. V8 collects only while a program
 * allocates, so the garbage of the last queries would stay for hours.
 *
 * A collection pauses the whole process, so a library must not start one. In an idle process it
 * also discards optimized code, and the next burst pays half a second of CPU to compile that again.
 */
import type { Timer } from '../time/clock.ts'
import { collection } from './buffer-collection.ts'
import { residentBytes } from './resident-memory.ts'

const CHECK_MS = 5_000
/** Shares of one core. Gossip and health checks stay below the first. */
const CPU_SHARE = { idle: 0.03, busy: 0.1 } as const
/** A trickle of queries looks idle too. Without a burst, collections are this far apart. */
const TRICKLE_MS = 600_000
/** The less the memory has grown, the longer the process must be idle before it collects. */
const WORTHWHILE = [
  { growthBytes: 64 << 20, afterIdleMs: 20_000 },
  { growthBytes: 16 << 20, afterIdleMs: 180_000 },
] as const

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
    const isWorthwhile = WORTHWHILE.some(
      ({ growthBytes, afterIdleMs }) => bytes - lowestBytes >= growthBytes && idleMs >= afterIdleMs,
    )
    if (waitMs > 0 || !isWorthwhile) return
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
