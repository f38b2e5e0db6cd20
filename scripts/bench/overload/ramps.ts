/** The highest rate within a bound on latency: runs the ramps, and reports them. */
import { setTimeout as delay } from 'node:timers/promises'
import { drawTable } from '../../../src/cli/output/table.ts'
import { plainOutput } from '../../lab/figures.ts'
import { Application } from './application.ts'
import { createHosts, defer, undoAll } from './cleanup.ts'
import type { Host } from './host.ts'
import { BOUND_MS, type Kill, kill, type Plan, type Ramp, ramp, type Step } from './measures.ts'
import { ALONE, LIMIT_FOUND_MS, type System, type SystemName, SYSTEMS } from './systems.ts'
import { type Check, RAMP_TARGETS } from './targets.ts'

/** Five requests of such a step lie above its p99, and it outlasts the load readings of a node. */
export const STEP = { requests: 500, seconds: 5 }

type RampOptions = Required<Pick<Plan, 'stepRequests' | 'stepSeconds' | 'from' | 'boundMs'>>

interface Result {
  readonly ramp: Ramp
  /** Null for a system without replicas. */
  readonly kill: Kill | null
}

/** The rounds of one system. */
interface Summary extends Result {
  /** The rates of all rounds, the lowest first. `ramp` and `kill` are of the median round. */
  readonly rates: readonly number[]
  /** Stale reads, and checks of a write, in all rounds together. */
  readonly stale: number
  readonly checks: number
}

function summarize(results: readonly Result[]): Summary {
  const sorted = results.toSorted((a, b) => a.ramp.perSecond - b.ramp.perSecond)
  const tallies = results.flatMap(({ ramp, kill }) => [
    ramp.total,
    ...(kill === null ? [] : [kill]),
  ])
  return {
    ...(sorted[(sorted.length - 1) >> 1] as Result),
    rates: sorted.map(({ ramp }) => ramp.perSecond),
    stale: tallies.reduce((sum, { stale }) => sum + stale, 0),
    checks: tallies.reduce((sum, { checks }) => sum + checks, 0),
  }
}

/** Starts a system on fresh hosts, and removes everything after `use`. */
async function withSystem<T>(
  { start, hosts: count, written }: Pick<System, 'start' | 'hosts' | 'written'>,
  use: (application: Application, hosts: readonly Host[]) => Promise<T>,
): Promise<T> {
  try {
    const hosts = createHosts(count)
    const application = new Application(await start(hosts, defer), written)
    await delay(LIMIT_FOUND_MS)
    const result = await use(application, hosts)
    await application.close()
    return result
  } finally {
    await undoAll()
  }
}

const ms = (value: number): string => (Number.isNaN(value) ? '' : `${Math.round(value)} ms`)

function drawResults(results: ReadonlyMap<SystemName, Summary>): string {
  const titles = [
    'rate',
    'all rounds',
    'p99 up to it',
    'stale reads',
    'errors',
    'kill: errors',
    'pause',
    'slowest',
  ]
  return drawTable(
    [{ title: 'through' }, ...titles.map((title) => ({ title, align: 'right' as const }))],
    [...results].map(([name, { ramp, kill, rates, stale, checks }]) => [
      SYSTEMS[name].title,
      `${Math.round(ramp.perSecond)}/s`,
      rates.map(Math.round).join(', '),
      ms(ramp.p99Ms),
      `${stale} of ${checks}`,
      `${ramp.total.errors}`,
      ...(kill === null ? ['', '', ''] : [`${kill.errors}`, ms(kill.pauseMs), ms(kill.slowestMs)]),
    ]),
    plainOutput,
  )
}

/** Judges the targets whose systems have run. */
function judge(
  results: ReadonlyMap<SystemName, Summary>,
  { stepSeconds, stepRequests, from, boundMs }: RampOptions,
): Check[] {
  const rates = RAMP_TARGETS.flatMap(([name, other, target]) => {
    const [own, theirs] = [results.get(name)?.ramp, results.get(other)?.ramp]
    if (own === undefined || theirs === undefined) return []
    if (theirs.perSecond === 0)
      return [{ what: `${other} misses the first step, so ${name} has no ratio`, isMet: false }]
    // Five steps make exactly 2, except for the rounding of floats.
    const ratio = Number((own.perSecond / theirs.perSecond).toFixed(6))
    const what = `${name} has ${ratio.toFixed(2)} × the rate of ${other} (target: ${target})`
    return [{ what, isMet: ratio >= target }]
  })
  const fresh = [...results]
    .filter(([name]) => name !== 'pgbouncer' && name !== 'pgpool')
    .map(([name, { stale }]) => ({
      what: `${name} has ${stale} stale reads (target: 0)`,
      isMet: stale === 0,
    }))
  const isLong = ({ perSecond }: Step): boolean =>
    stepSeconds >= STEP.seconds && Math.max(stepRequests, perSecond * stepSeconds) >= STEP.requests
  const isWhole = from === 0 && [...results.values()].every(({ ramp }) => ramp.steps.every(isLong))
  return [
    ...rates,
    ...fresh,
    { what: 'all steps have run, at full length', isMet: isWhole },
    { what: `the bound is at most ${BOUND_MS} ms`, isMet: boundMs <= BOUND_MS },
  ]
}

const capacities: Partial<Record<System['engine'], number>> = {}

function printStep({ perSecond, p50Ms, p99Ms, cpuPercents }: Step): void {
  process.stderr.write(
    `  ${Math.round(perSecond)}/s: p50 ${ms(p50Ms)}, p99 ${ms(p99Ms)}, CPU of the hosts ${cpuPercents.join(', ')} %\n`,
  )
}

/** Runs one round of a system, and reports its steps. */
async function measure(name: SystemName, options: RampOptions): Promise<Result> {
  const { stepSeconds } = options
  const system: System = SYSTEMS[name]
  const { engine } = system
  const capacity = (capacities[engine] ??= await withSystem(
    { start: ALONE[engine], hosts: 1 },
    async (application) => {
      await application.saturate(stepSeconds)
      return Math.round(await application.saturate(stepSeconds))
    },
  ))
  process.stderr.write(`${system.title}; one server alone carries ${capacity} reads a second\n`)
  const result = await withSystem(system, async (application, hosts) => {
    const plan = { ...options, capacity, hosts, onStep: printStep }
    return {
      ramp: await ramp(application, plan),
      kill: hosts.length > 1 ? await kill(application, plan) : null,
    }
  })
  for (const [when, tally] of [
    ['in the steps', result.ramp.total],
    ['after the kill', result.kill],
  ] as const)
    if (tally?.firstError) process.stderr.write(`  first error ${when}: ${tally.firstError}\n`)
  return result
}

export async function runRamps(
  names: readonly SystemName[],
  rounds: number,
  options: RampOptions,
): Promise<{ checks: Check[]; figures: object }> {
  const measured = new Map(names.map((name) => [name, [] as Result[]]))
  for (let round = 0; round < rounds; round++)
    for (const [name, all] of measured) all.push(await measure(name, options))
  const results = new Map([...measured].map(([name, all]) => [name, summarize(all)]))
  process.stdout.write(
    `The highest rate up to which every step has a p99 of at most ${options.boundMs} ms:\n`,
  )
  process.stdout.write(drawResults(results))
  process.stdout.write(
    'After the kill: pause is the longest time without an answer, slowest the longest request.\n',
  )
  return {
    checks: judge(results, options).map(({ what, isMet }) => ({ what: `ramps: ${what}`, isMet })),
    figures: { ...options, capacities, systems: Object.fromEntries(results) },
  }
}
