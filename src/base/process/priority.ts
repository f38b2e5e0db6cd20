/**
 * Lets this process have the CPU before the work that it relieves. A forwarded read wakes the node
 * several times, and on an overloaded host it would wait behind the busy processes each time.
 *
 * Linux keeps a priority for each thread, and children inherit that of the thread that starts them.
 * A library must not change the priority of its program.
 */
import { existsSync, readdirSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import type { Clock, Timer } from '../time/clock.ts'
import { grantedCores } from './granted.ts'

const NORMAL = 0
/** At this nice value, a thread weighs as much as nine ordinary ones. */
const RAISED = -10
/** A process that uses more of its host than this steps back, to leave the rest to the server. */
const SHARE_MAX = 2 / 3
/** A step changes a thread's weight by about half. */
const STEP = 2
const REVIEW_MS = 1_000
/** A process that uses fewer cores starves nobody, so the limits of its host need not be read. */
const FEW_CORES = 0.05
const THREADS = '/proc/self/task'

interface Raised {
  nice: number
  timer?: Timer
}

/** Null while the priority is the one that the process was started with. */
let raised: Raised | null = null

/** Raises the priority if the system allows it, and keeps it as high as the host can bear. */
export function raisePriority(clock: Clock): void {
  // Whoever starts a node with `nice` has chosen its priority.
  if (process.platform !== 'linux' || getPriority() !== NORMAL || !trySet(0, RAISED)) return
  const state: Raised = (raised = { nice: RAISED })
  setAllThreads(RAISED)
  let before = { atMs: clock.nowMs(), usedMs: usedCpuMs() }
  const review = (): void => {
    const after = { atMs: clock.nowMs(), usedMs: usedCpuMs() }
    const cores = (after.usedMs - before.usedMs) / (after.atMs - before.atMs)
    before = after
    state.timer = clock.setTimer(REVIEW_MS, review, 'on-beat')
    try {
      const nice = nextNice(state.nice, cores < FEW_CORES ? 0 : cores / grantedCores())
      if (nice !== state.nice) setAllThreads(nice)
      state.nice = nice
    } catch {
      // The process is out of file descriptors, which the load reading reports. The next review
      // tries again.
    }
  }
  state.timer = clock.setTimer(REVIEW_MS, review, 'on-beat')
}

/** Returns the nice value for a process that has just used this share of its host. */
export function nextNice(nice: number, share: number): number {
  return share > SHARE_MAX ? Math.min(NORMAL, nice + STEP) : Math.max(RAISED, nice - STEP)
}

/** Call it before the process ends or is replaced. */
export function restorePriority(): void {
  if (raised === null) return
  raised.timer?.cancel()
  setAllThreads(NORMAL)
  raised = null
}

/** Wraps the start of a child process, which then has the normal priority. */
export function atNormalPriority<Child>(start: () => Child): Child {
  if (raised === null) return start()
  const { nice } = raised
  trySet(0, NORMAL)
  try {
    return start()
  } finally {
    trySet(0, nice)
  }
}

function setAllThreads(nice: number): void {
  trySet(0, nice)
  if (!existsSync(THREADS)) return
  for (const thread of readdirSync(THREADS)) trySet(Number(thread), nice)
}

/** Returns false if the system forbids it, or the thread has ended. Thread 0 is the caller. */
function trySet(thread: number, nice: number): boolean {
  try {
    setPriority(thread, nice)
    return true
  } catch {
    return false
  }
}

function usedCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}
