/** The figures of an event, in one round and over all rounds. */
import { medianOf, quantileOf } from '../../sim/statistics.ts'
import type { CombinationName } from './combinations.ts'
import type { EventName, Outcome, Trace } from './events.ts'
import {
  awayShare,
  countSwings,
  NOTICE_MS,
  type Sample,
  secondsUntil,
  timeAt,
  within,
} from './samples.ts'
import type { Engine } from './site.ts'
import type { Way } from './ways.ts'

/** With a smaller share of forwarded reads, the node's CPU time says little about them. */
const FORWARDED_SHARE_MIN = 0.8

/** A peak has no baselines, and nothing leaves or comes back. */
export interface Figures {
  readonly perSecond: number
  readonly medianMs: number
  readonly p95Ms: number
  readonly floorMedianMs?: number
  readonly floorP95Ms?: number
  readonly localMedianMs?: number
  readonly localP95Ms?: number
  readonly awayPercent: number
  readonly leftSeconds?: number
  readonly backSeconds?: number
  readonly swings: number
  readonly cpuPerReadMs: number
  /** All of the node's CPU time over the forwarded reads, so an upper bound. */
  readonly cpuPerForwardedMs?: number
  /** The 95th percentile of the load generator's delay, in the event or its worst baseline. */
  readonly lateMs: number
  /** The use of the load generator's cores, in the event or its worst baseline. */
  readonly machinePercent: number
  /** The reads of the event that ran elsewhere. */
  readonly moved: number
  /** The reads that failed, those of the baselines included. */
  readonly errors: number
}

export interface Row {
  readonly engine: Engine
  readonly way: Way
  readonly combination: CombinationName
  readonly event: EventName
  /** The reads a second that one host answers. */
  readonly capacity: number
  /** The median time of each of the combination's reads at an idle copy. */
  readonly readMs: readonly number[]
  readonly rounds: readonly Figures[]
}

export function nameOf({ engine, way, combination, event }: Omit<Row, 'rounds'>): string {
  return `${engine} ${way} ${combination} ${event}`
}

export function figuresOf(outcome: Outcome): Figures {
  const { mesh, floor, local, cpuMs, leftShare, backSeconds } = outcome
  const all = within(mesh.samples, mesh)
  const counted = outcome.isBrief === true ? all : noticed(mesh)
  // Behind a queue, the node spends its CPU on other reads than those that are due.
  const answered = mesh.samples.filter(
    ({ dueMs, tookMs }) => dueMs + tookMs >= mesh.fromMs + NOTICE_MS && dueMs + tookMs < mesh.toMs,
  )
  const forwardedShare = awayShare(answered)
  const traces = [mesh, floor, local].flatMap((trace) => trace ?? [])
  return {
    perSecond: (1000 * all.length) / (mesh.toMs - mesh.fromMs),
    medianMs: timeAt(counted, 0.5),
    p95Ms: timeAt(counted, 0.95),
    ...(floor && {
      floorMedianMs: timeAt(noticed(floor), 0.5),
      floorP95Ms: timeAt(noticed(floor), 0.95),
    }),
    ...(local && {
      localMedianMs: timeAt(noticed(local), 0.5),
      localP95Ms: timeAt(noticed(local), 0.95),
    }),
    awayPercent: 100 * awayShare(counted),
    ...(leftShare !== undefined && {
      leftSeconds: secondsUntil(mesh.samples, mesh, 'away', leftShare),
    }),
    ...(backSeconds !== undefined && { backSeconds }),
    swings: countSwings(mesh.samples, mesh),
    cpuPerReadMs: cpuMs / answered.length,
    ...(forwardedShare >= FORWARDED_SHARE_MIN && {
      cpuPerForwardedMs: cpuMs / (forwardedShare * answered.length),
    }),
    lateMs: Math.max(...traces.map(latenessOf)),
    machinePercent: Math.max(...traces.map(({ machinePercent }) => machinePercent)),
    moved: all.filter(({ isAway }) => isAway).length,
    errors: errorsOf(outcome).length,
  }
}

export function errorsOf({ mesh, floor, local }: Outcome): string[] {
  return [mesh, floor, local]
    .flatMap((trace) => trace?.samples ?? [])
    .flatMap(({ error }) => error ?? [])
}

/** Returns medians, but the sums of `moved` and `errors`, of which no round may have any. */
export function summaryOf({ rounds }: Row): Figures {
  const names = new Set(rounds.flatMap((round) => Object.keys(round) as Array<keyof Figures>))
  const entries = Array.from(names, (name) => {
    const values = rounds.flatMap((round) => round[name] ?? [])
    const isSum = name === 'moved' || name === 'errors'
    return [name, isSum ? values.reduce((sum, value) => sum + value) : medianOf(values)]
  })
  return Object.fromEntries(entries) as Figures
}

function latenessOf(trace: Trace): number {
  return quantileOf(
    noticed(trace).map(({ lateMs = 0 }) => lateMs),
    0.95,
  )
}

function noticed({ samples, fromMs, toMs }: Trace): Sample[] {
  return within(samples, { fromMs: fromMs + NOTICE_MS, toMs })
}
