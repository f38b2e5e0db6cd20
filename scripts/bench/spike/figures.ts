/** The figures of an event, in one round and over all rounds. */
import { medianOf } from '../../sim/statistics.ts'
import type { CombinationName } from './combinations.ts'
import type { EventName, Outcome, Trace } from './events.ts'
import { awayShare, countSwings, type Sample, secondsUntil, timeAt, within } from './samples.ts'
import type { Engine } from './site.ts'
import type { Way } from './ways.ts'

/** A node has this long to notice an event. The times of the reads count from then on. */
const NOTICE_MS = 1_000

/** A peak has no baselines, and nothing leaves or comes back. */
export interface Figures {
  readonly medianMs: number
  readonly p95Ms: number
  readonly bestMedianMs?: number
  readonly bestP95Ms?: number
  readonly localMedianMs?: number
  readonly localP95Ms?: number
  readonly awayPercent: number
  readonly leftSeconds?: number
  readonly backSeconds?: number
  readonly swings: number
  readonly cpuPerReadMs: number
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
  readonly rounds: Figures[]
}

export function nameOf({ engine, way, combination, event }: Row): string {
  return `${engine} ${way} ${combination} ${event}`
}

export function figuresOf(outcome: Outcome): Figures {
  const { mesh, best, local, cpuMs, leftShare, backSeconds } = outcome
  const all = within(mesh.samples, mesh)
  const counted = leftShare === undefined ? all : noticed(mesh)
  return {
    medianMs: timeAt(counted, 0.5),
    p95Ms: timeAt(counted, 0.95),
    ...(best && {
      bestMedianMs: timeAt(noticed(best), 0.5),
      bestP95Ms: timeAt(noticed(best), 0.95),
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
    cpuPerReadMs: cpuMs / all.length,
    moved: all.filter(({ isAway }) => isAway).length,
    errors: errorsOf(outcome).length,
  }
}

export function errorsOf({ mesh, best, local }: Outcome): string[] {
  return [mesh, best, local]
    .flatMap((trace) => trace?.samples ?? [])
    .flatMap(({ error }) => error ?? [])
}

/** Returns medians, but the sums of `moved` and `errors`, of which no round may have any. */
export function summaryOf({ rounds }: Row): Figures {
  const names = Object.keys(rounds[0] ?? {}) as Array<keyof Figures>
  const entries = names.map((name) => {
    const values = rounds.map((round) => round[name] ?? NaN)
    const isSum = name === 'moved' || name === 'errors'
    return [name, isSum ? values.reduce((sum, value) => sum + value) : medianOf(values)]
  })
  return Object.fromEntries(entries) as Figures
}

function noticed({ samples, fromMs, toMs }: Trace): Sample[] {
  return within(samples, { fromMs: fromMs + NOTICE_MS, toMs })
}
