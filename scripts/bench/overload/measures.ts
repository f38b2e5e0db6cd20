/** Raises the application's rate in steps until the system falls behind, then kills a replica. */
import { setTimeout as delay } from 'node:timers/promises'
import { worst } from '../../lab/figures.ts'
import type { Answer, Application } from './application.ts'
import { CORES, type Host } from './host.ts'

/** A step is within the bound if 99 % of its requests are answered within this time. */
export const BOUND_MS = 200
const WARM_UP_SECONDS = 5
/** The steps end once the requests of this many seconds wait. */
const BACKLOG_SECONDS = 0.5
/** Rates, in tenths of what one server carries. */
const TENTHS = Array.from({ length: 31 }, (_, step) => 5 + step)
/** The rate during the kill is more than one server carries, and less than two do. */
const KILL_SERVERS = 1.3

export interface Tally {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly checks: number
  readonly stale: number
  readonly errors: number
  readonly firstError: string | null
}

export interface Step extends Tally {
  readonly perSecond: number
  /** Use of each host's quota, the primary's first. */
  readonly cpuPercents: readonly number[]
}

export interface Ramp {
  /** The highest step within the bound; 0 if there is none. */
  readonly perSecond: number
  /** How many lower steps missed the bound. */
  readonly missedSteps: number
  /** The 99th percentile of all requests up to that step, also of steps that missed the bound. */
  readonly p99Ms: number
  /** Counts over all steps. */
  readonly total: Tally
  readonly steps: readonly Step[]
}

export interface Kill extends Tally {
  readonly perSecond: number
  /** The longest time without any successful answer. */
  readonly pauseMs: number
  readonly slowestMs: number
}

export interface Plan {
  /** Reads a second that one server carries. */
  readonly capacity: number
  readonly stepSeconds: number
  /** Steps below this multiple of `capacity` are left out. */
  readonly from: number
  readonly hosts: readonly Host[]
}

export async function ramp(application: Application, plan: Plan): Promise<Ramp> {
  const { capacity, stepSeconds, from, hosts } = plan
  const rates = TENTHS.filter((tenths) => tenths / 10 >= from).map((tenths) =>
    Math.round((capacity * tenths) / 10),
  )
  // Connections open, and a node compiles its code.
  const warmUp = await application.offer(capacity / 2, WARM_UP_SECONDS)
  await warmUp.answers
  const offered = []
  for (const perSecond of rates) {
    const before = hosts.map((host) => host.cpuMs())
    const { answers } = await application.offer(perSecond, stepSeconds)
    const cpuPercents = hosts.map((host, at) =>
      Math.round((host.cpuMs() - (before[at] ?? NaN)) / (10 * stepSeconds * CORES)),
    )
    offered.push({ perSecond, cpuPercents, answers })
    // Below what one server carries, a backlog is a stall that passes.
    if (perSecond >= capacity && application.pending > BACKLOG_SECONDS * perSecond) break
  }
  const answers = await Promise.all(offered.map((step) => step.answers))
  const steps = offered.map(({ perSecond, cpuPercents }, at) => ({
    perSecond,
    cpuPercents,
    ...tally(answers[at] ?? []),
  }))
  const best = steps.findLastIndex(isWithinBound)
  return {
    perSecond: steps[best]?.perSecond ?? 0,
    missedSteps: steps.slice(0, best + 1).filter((step) => !isWithinBound(step)).length,
    p99Ms: tally(answers.slice(0, best + 1).flat()).p99Ms,
    total: tally(answers.flat()),
    steps,
  }
}

function isWithinBound({ p99Ms, errors }: Tally): boolean {
  return p99Ms <= BOUND_MS && errors === 0
}

/** Kills all processes of the last host, and judges the requests that end after that. */
export async function kill(application: Application, plan: Plan): Promise<Kill> {
  const { capacity, stepSeconds, hosts } = plan
  const perSecond = Math.round(KILL_SERVERS * capacity)
  const killing = delay(1000 * stepSeconds).then(async () => {
    const atMs = performance.now()
    await hosts.at(-1)?.kill()
    return atMs
  })
  const [{ answers }, killedMs] = await Promise.all([
    application.offer(perSecond, 3 * stepSeconds),
    killing,
  ])
  const later = (await answers).filter(({ endedMs }) => endedMs >= killedMs)
  const ends = later
    .filter(({ outcome }) => outcome === 'ok')
    .map(({ endedMs }) => endedMs)
    .sort((a, b) => a - b)
  const lastMs = worst(later.map(({ endedMs }) => endedMs))
  return {
    perSecond,
    ...tally(later),
    pauseMs: worst([...ends, lastMs].map((endedMs, at) => endedMs - (ends[at - 1] ?? killedMs))),
    slowestMs: worst(later.map(({ dueMs, endedMs }) => endedMs - dueMs)),
  }
}

function tally(answers: readonly Answer[]): Tally {
  const timesMs = answers.map(({ dueMs, endedMs }) => endedMs - dueMs).sort((a, b) => a - b)
  const quantile = (share: number): number => timesMs[Math.ceil(share * timesMs.length) - 1] ?? NaN
  const errors = answers.flatMap(({ outcome }) => (outcome instanceof Error ? [outcome] : []))
  return {
    p50Ms: quantile(0.5),
    p99Ms: quantile(0.99),
    checks: answers.filter(({ isCheck }) => isCheck).length,
    stale: answers.filter(({ outcome }) => outcome === 'stale').length,
    errors: errors.length,
    firstError: errors[0]?.message ?? null,
  }
}
