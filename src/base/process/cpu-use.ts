/** Reads whether a process of this host works or wants to work, for watchdogs. */
import { existsSync, readdirSync } from 'node:fs'
import { availableParallelism, loadavg } from 'node:os'
import { performance } from 'node:perf_hooks'
import type { CpuUse } from '../time/clock.ts'
import { readStatFields } from './process-identity.ts'

/** Linux reports CPU time in hundredths of a second. */
const TICK_MS = 10
/** Many watchdogs may ask about one process at once. */
const CACHED_MS = 50

let last: { readonly pid: number; readonly atMs: number; readonly use: CpuUse } | null = null
let lastLoop = performance.eventLoopUtilization()

export function readCpuUse(pid: number): CpuUse {
  const atMs = performance.now()
  if (last?.pid !== pid || atMs - last.atMs > CACHED_MS) last = { pid, atMs, use: read(pid) }
  return last.use
}

function read(pid: number): CpuUse {
  try {
    const fields = readStatFields(`/proc/${pid}/stat`)
    if (fields === null)
      return existsSync('/proc/self/stat') ? { state: 'asleep', usedMs: 0 } : hostLoad()
    const usedMs = (Number(fields[11]) + Number(fields[12])) * TICK_MS
    if (readdirSync(`/proc/${pid}/task`).some((thread) => isRunnable(pid, Number(thread))))
      return { state: 'runnable', usedMs }
    return { state: /[TtD]/.test(fields[0] ?? '') ? 'held' : 'asleep', usedMs }
  } catch {
    // The process has just ended, or this one has no file descriptor left.
    return hostLoad()
  }
}

function isRunnable(pid: number, thread: number): boolean {
  if (thread !== process.pid) return readStatFields(`/proc/${pid}/task/${thread}/stat`)?.[0] === 'R'
  // The thread that asks always runs, so its event loop tells whether it has other work.
  const before = lastLoop
  lastLoop = performance.eventLoopUtilization()
  return performance.eventLoopUtilization(lastLoop, before).utilization > 0.5
}

function hostLoad(): CpuUse {
  return { state: 'unknown', loadPerCpu: (loadavg()[0] ?? 0) / availableParallelism() }
}
