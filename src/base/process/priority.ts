/**
 * Lets this process have the CPU before the work that it relieves. A forwarded read wakes the node
 * several times, and on an overloaded host it would wait behind the busy processes each time.
 *
 * Linux keeps a priority for each thread, and children inherit that of the thread that starts them.
 * The nice value ranks a thread only inside its group, which is a control group or a session.
 * A library must not change the priority of its program.
 */
import type { ChildProcess } from 'node:child_process'
import { readdirSync, readlinkSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { type Clock, pause, type Timer } from '../time/clock.ts'
import { ownsAutogroup, trySetAutogroup } from './autogroup.ts'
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
/**
 * The nice values of engines whose node may not raise its priority. In a group of the node's own,
 * a third of the node's weight costs them nothing against other programs. In a shared group they
 * also fall behind those programs, so they keep two thirds. Without the right, a lowered priority
 * cannot be raised again, so neither value may starve the engines beside a node that never rests.
 */
const ENGINE_NICE = { inOwnGroup: 5, inSharedGroup: 2 } as const
const RESTORE = { tries: 5, pauseMs: 110 } as const

/** `unchanged`: the operator has chosen the priority, or the node runs inside a program. */
export type PriorityState = 'raised' | 'forbidden' | 'unchanged'

export interface PriorityPlan {
  readonly state: PriorityState
  /** Whether the node raises its session too, which its engines must then leave. */
  readonly raisesSession: boolean
  /** Null if engines keep the nice value that they start with. */
  readonly engineNice: number | null
}

export interface Circumstances {
  readonly startNice: number
  readonly mayRaise: boolean
  readonly ownsSession: boolean
  /** Whether the node is the main process of a container, which is a control group. */
  readonly ownsContainer: boolean
}

interface Raised {
  nice: number
  sessionNice: number
  readonly clock: Clock
  timer?: Timer
}

const UNCHANGED: PriorityPlan = { state: 'unchanged', raisesSession: false, engineNice: null }

let plan = UNCHANGED
/** Null while the priority is the one that the process was started with. */
let raised: Raised | null = null

export function priorityPlanOf(circumstances: Circumstances): PriorityPlan {
  const { startNice, mayRaise, ownsSession, ownsContainer } = circumstances
  // Whoever starts a node with `nice` has chosen its priority. Engines inherit no advantage.
  if (startNice !== NORMAL) return { ...UNCHANGED, engineNice: startNice < NORMAL ? NORMAL : null }
  if (mayRaise) return { state: 'raised', raisesSession: ownsSession, engineNice: null }
  const engineNice = ENGINE_NICE[ownsSession || ownsContainer ? 'inOwnGroup' : 'inSharedGroup']
  return { state: 'forbidden', raisesSession: false, engineNice }
}

/** Decides how the node comes before its engines. Call it before the first engine starts. */
export function planPriority(): void {
  if (process.platform !== 'linux') return
  const startNice = getPriority()
  plan = priorityPlanOf({
    startNice,
    mayRaise: startNice === NORMAL && trySet(0, RAISED) && trySet(0, NORMAL),
    ownsSession: ownsAutogroup(),
    ownsContainer: process.pid === 1,
  })
}

export function priorityState(): PriorityState {
  return plan.state
}

/** Raises the priority if the plan allows it, and keeps it as high as the host can bear. */
export function raisePriority(clock: Clock): void {
  if (plan.state !== 'raised') return
  const state: Raised = (raised = { nice: NORMAL, sessionNice: NORMAL, clock })
  const apply = (nice: number): void => {
    if (nice !== state.nice) setAllThreads(process.pid, nice)
    state.nice = nice
    // After a refusal, the next review tries again.
    if (plan.raisesSession && nice !== state.sessionNice && trySetAutogroup(nice))
      state.sessionNice = nice
  }
  apply(RAISED)
  let before = { atMs: clock.nowMs(), usedMs: usedCpuMs() }
  const review = (): void => {
    const after = { atMs: clock.nowMs(), usedMs: usedCpuMs() }
    const cores = (after.usedMs - before.usedMs) / (after.atMs - before.atMs)
    before = after
    state.timer = clock.setTimer(REVIEW_MS, review, 'on-beat')
    try {
      apply(nextNice(state.nice, cores < FEW_CORES ? 0 : cores / grantedCores()))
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
export async function restorePriority(): Promise<void> {
  if (raised === null) return
  const { timer, sessionNice, clock } = raised
  raised = null
  timer?.cancel()
  setAllThreads(process.pid, NORMAL)
  if (sessionNice === NORMAL) return
  for (let tries = 1; !trySetAutogroup(NORMAL) && tries < RESTORE.tries; tries++)
    await pause(clock, RESTORE.pauseMs)
}

/** Wraps the start of an engine process, which then comes after the node. */
export function atEnginePriority(
  start: (options: { readonly detached: boolean }) => ChildProcess,
): ChildProcess {
  const child = atNormalPriority(() => start({ detached: plan.raisesSession }))
  if (plan.engineNice !== null && child.pid !== undefined) setAllThreads(child.pid, plan.engineNice)
  return child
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

function setAllThreads(pid: number, nice: number): void {
  // The main thread is first, so that the threads that it starts meanwhile inherit the value.
  trySet(pid, nice)
  for (const thread of threadsOf(pid)) trySet(thread, nice)
}

function threadsOf(pid: number): number[] {
  try {
    // A sandbox with its own PIDs may show the host's /proc, where they mean other processes.
    if (readlinkSync('/proc/self') !== String(process.pid)) return []
    return readdirSync(`/proc/${pid}/task`).map(Number)
  } catch {
    // The process has ended, or /proc cannot be read. The main thread matters most.
    return []
  }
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
