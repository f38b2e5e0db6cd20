/** Raises the application's rate in steps until one misses the bound, then kills a replica. */
import { setTimeout as delay } from 'node:timers/promises'
import { worst } from '../../lab/figures.ts'
import type { Answer, Application } from './application.ts'
import type { Host } from './host.ts'

/** A step is within the bound if 99 % of its requests are answered within this time. */
export const BOUND_MS = 200
const WARM_UP_SECONDS = 5
/** The rate doubles in this many steps. */
const STEPS_TO_DOUBLE = 5
/** Rates, as multiples of what one server carries: from 0.4 to 3.2. */
const STEPS = Array.from({ length: 16 }, (_, step) => 0.4 * 2 ** (step / STEPS_TO_DOUBLE))
const KILL_AFTER_SECONDS = 2.5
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
  /** The last step before the first that missed the bound; 0 if there is none. */
  readonly perSecond: number
  /** The 99th percentile of all requests up to that step. */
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
  /** A step has at least this many requests, and lasts at least this long. */
  readonly stepRequests: number
  readonly stepSeconds: number
  /** Steps below this multiple of `capacity` are left out. */
  readonly from: number
  /** Default: `BOUND_MS`. */
  readonly boundMs?: number
  readonly hosts: readonly Host[]
  readonly onStep: (step: Step) => void
}

export async function ramp(application: Pick<Application, 'offer'>, plan: Plan): Promise<Ramp> {
  const { capacity, stepRequests, stepSeconds, from, hosts, boundMs = BOUND_MS } = plan
  const isWithinBound = ({ p99Ms, errors }: Tally): boolean => p99Ms <= boundMs && errors === 0
  // Connections open, and a node compiles its code.
  await application.offer(capacity * (STEPS[0] as number), WARM_UP_SECONDS)
  const steps: Step[] = []
  const answers: Answer[][] = []
  for (const multiple of STEPS.filter((one) => one >= from)) {
    const perSecond = capacity * multiple
    const meters = hosts.map((host) => host.meter())
    const own = await application.offer(perSecond, Math.max(stepSeconds, stepRequests / perSecond))
    const cpuPercents = meters.map((read) => read())
    const step = { perSecond, cpuPercents, ...tally(own) }
    steps.push(step)
    answers.push(own)
    plan.onStep(step)
    if (!isWithinBound(step)) break
  }
  const held = steps.filter(isWithinBound)
  return {
    perSecond: held.at(-1)?.perSecond ?? 0,
    p99Ms: tally(answers.slice(0, held.length).flat()).p99Ms,
    total: tally(answers.flat()),
    steps,
  }
}

/** Kills all processes of the last host, and judges the requests that end after that. */
export async function kill(application: Application, plan: Plan): Promise<Kill> {
  const { capacity, hosts } = plan
  const perSecond = Math.round(KILL_SERVERS * capacity)
  const killing = delay(1000 * KILL_AFTER_SECONDS).then(async () => {
    const atMs = performance.now()
    await hosts.at(-1)?.kill()
    return atMs
  })
  const [answers, killedMs] = await Promise.all([
    application.offer(perSecond, 3 * KILL_AFTER_SECONDS),
    killing,
  ])
  const later = answers.filter(({ endedMs }) => endedMs >= killedMs)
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

export function tally(answers: readonly Answer[]): Tally {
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
