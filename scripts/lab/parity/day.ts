/** Plans the clients of a day from a seed, and runs them against a server or a node. */
import { Chance } from '../../../test/conformance/differential/chance.ts'
import type { DayClock } from './clock.ts'
import type { Answer, Transcript, Visit } from './events.ts'
import type { Form } from './forms.ts'
import { Link } from './link.ts'
import { Session, type Target } from './session.ts'
import { DRIVERS } from './work/drivers.ts'
import { JOB, MIGRATED, UNEVEN } from './work/events.ts'
import { CANCEL, LARGE_EXPORTS, longExports, SLOW_EXPORTS } from './work/exports.ts'
import { MIGRATIONS, VACUUM } from './work/maintenance.ts'
import { PAGES } from './work/pages.ts'
import { REPORTS } from './work/reports.ts'
import type { Work } from './work/work.ts'

/** A slow consumer takes up to 64 KiB in this time. */
const SLOW_CHUNK_MS = 15
/** A client that falls this far behind its plan gives up, which the judge reports. */
const LATE_MAX_MS = 120_000
/** Long enough for one whole batch job. */
const EVENING_MS = 9000
const MORNING_MS = 6000

export interface ClientPlan {
  readonly isSlow?: boolean
  readonly visits: ReadonlyArray<Work & { readonly atMs: number; readonly seed: number }>
}

type Planner = (gapMs: number, works: readonly Work[], fromMs?: number) => ClientPlan

/**
 * Returns a planner of clients. Each kind of work has its turn before any is repeated. On a slow
 * machine, clients that come more than once a second pause `slowness` times as long.
 */
function plannerOf(seed: number, dayMs: number, slowness: number): Planner {
  const chance = new Chance(seed)
  return (wantedGapMs, works, fromMs = 0) => {
    const gapMs = wantedGapMs < 1000 ? wantedGapMs * slowness : wantedGapMs
    const count = Math.floor((dayMs - fromMs) / gapMs)
    const chosen: Work[] = []
    while (chosen.length < count) chosen.push(...chance.some(works, count - chosen.length))
    return {
      visits: chosen.map((work, index) => ({
        ...work,
        atMs: fromMs + index * gapMs,
        seed: chance.between(0, 2 ** 30),
      })),
    }
  }
}

/** A client's place in the result is its tenant. */
export function planDay(seed: number, form: Form, slowness: number): ClientPlan[] {
  const { dayMs, pagesPerClient, conflictMs } = form
  const every = plannerOf(seed, dayMs, slowness)
  const longestMs = conflictMs + 4000
  return [
    ...Array.from({ length: 7 }, () => every(dayMs / pagesPerClient, PAGES)),
    ...Array.from({ length: 2 }, () => every(700, REPORTS)),
    every(dayMs / LARGE_EXPORTS.length, LARGE_EXPORTS),
    { ...every(6000, SLOW_EXPORTS), isSlow: true },
    every(4000, longExports(2000)),
    every(longestMs + 3000, longExports(longestMs)),
    every(7000, [CANCEL]),
    every(1000, [VACUUM]),
    every(dayMs / 12, MIGRATIONS, dayMs / 8),
    every(110, DRIVERS),
    every(250, [MIGRATED]),
    every(100, [JOB]),
    every(250, [UNEVEN]),
  ]
}

/** Plans the pages that let a new node load and compile its code before the first fault. */
export function planMorning(seed: number, slowness: number): ClientPlan[] {
  const every = plannerOf(seed, MORNING_MS, slowness)
  return [...Array.from({ length: 7 }, () => every(150, PAGES)), every(110, DRIVERS)]
}

/** Plans the short requests and the batch job that follow the promotion at `fromMs`. */
export function planEvening(seed: number, fromMs: number, slowness: number): ClientPlan[] {
  const every = plannerOf(seed, fromMs + EVENING_MS, slowness)
  return [
    ...Array.from({ length: 3 }, () => every(150, PAGES, fromMs)),
    every(110, DRIVERS, fromMs),
    every(100, [JOB], fromMs),
    every(250, [UNEVEN], fromMs),
  ]
}

export async function runDay(
  plans: readonly ClientPlan[],
  target: Target,
  clock: DayClock,
): Promise<Transcript> {
  const visits = await Promise.all(
    plans.map((plan, tenant) => runClient(plan, tenant, target, clock)),
  )
  return new Map(
    visits.flatMap((own) => own.map((visit, index) => [`${visit.client}, visit ${index}`, visit])),
  )
}

async function runClient(
  plan: ClientPlan,
  tenant: number,
  target: Target,
  clock: DayClock,
): Promise<Visit[]> {
  const link = plan.isSlow ? await Link.start(target.port, SLOW_CHUNK_MS) : null
  const answers: Answer[] = []
  const session = new Session({ ...target, port: link?.port ?? target.port }, clock, (answer) =>
    answers.push(answer),
  )
  const other = new Session(target, clock, (answer) =>
    answers.push({ ...answer, sql: `${answer.sql} -- second connection` }),
  )
  const disconnect = (): void => {
    session.close()
    other.close()
  }
  const visits: Visit[] = []
  for (const [index, { kind, run, atMs, seed }] of plan.visits.entries()) {
    if (clock.nowMs > atMs + LATE_MAX_MS) break
    await clock.until(atMs)
    await run({ session, other, tenant, index, chance: new Chance(seed) })
    // New connections keep one failure from spoiling all later visits.
    if (answers.some(({ error, isErrorExpected }) => error !== null && !isErrorExpected))
      disconnect()
    visits.push({ client: `tenant ${tenant}`, kind, answers: answers.splice(0) })
  }
  disconnect()
  link?.stop()
  return visits
}
