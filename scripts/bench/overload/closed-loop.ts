/** The highest rate without a bound on latency: clients that send requests back to back. */
import { setTimeout as delay } from 'node:timers/promises'
import { drawTable } from '../../../src/cli/output/table.ts'
import { plainOutput } from '../../lab/figures.ts'
import { type Tally, tally } from './tally.ts'
import { LIMIT_FOUND_MS } from './systems.ts'
import { type Load, WITHOUT_NODES } from './workloads.ts'

export interface LoopOptions {
  readonly rounds: number
  /** Before the first round, each load runs this long at a time until it is warm. */
  readonly warmUpSeconds: number
  /** The start of each run does not count: connections open, and nodes notice the load. */
  readonly leadSeconds: number
  readonly seconds: number
}

export const FULL_LOOP: LoopOptions = { rounds: 3, warmUpSeconds: 4, leadSeconds: 3, seconds: 6 }

const WARM_UP_RUNS_MAX = 15

interface Run extends Tally {
  readonly perSecond: number
  /** Use of each host's quota, the primary's first. */
  readonly cpuPercents: readonly number[]
}

/** The run with the median rate. Checks, stale reads and errors are the sums of all rounds. */
export interface Peak extends Run, Pick<Load, 'workload' | 'setup' | 'title' | 'isRelease'> {
  readonly rates: readonly number[]
}

/**
 * Runs every load once in each round, so that a drift of the machine affects all alike. After a
 * seeming loss it adds more rounds, and all of them count.
 */
export async function measurePeaks(
  loads: readonly Load[],
  options: LoopOptions,
  seemsToLose: (peaks: readonly Peak[]) => boolean,
): Promise<Peak[]> {
  if (options.warmUpSeconds > 0) for (const load of loads) await warmUp(load, options.warmUpSeconds)
  await delay(LIMIT_FOUND_MS)
  const measured = new Map(loads.map((load) => [load, [] as Run[]]))
  let { rounds } = options
  for (let round = 1; round <= rounds; round++) {
    for (const [load, runs] of round % 2 === 1 ? measured : [...measured].reverse()) {
      const run = await measure(load, options)
      runs.push(run)
      process.stderr.write(
        `round ${round}, ${load.workload}, ${load.title}: ${run.perSecond.toFixed(1)}/s, CPU of the hosts ${run.cpuPercents.join(', ')} %, ${run.stale} of ${run.checks} stale\n`,
      )
      if (run.firstError !== null) process.stderr.write(`  first error: ${run.firstError}\n`)
    }
    if (round === options.rounds && seemsToLose(peaksOf(measured))) rounds = 3 * rounds - 2
  }
  return peaksOf(measured)
}

function peaksOf(measured: ReadonlyMap<Load, readonly Run[]>): Peak[] {
  return [...measured].map(([{ workload, setup, title, isRelease }, runs]) => {
    const median = runs.toSorted((a, b) => a.perSecond - b.perSecond)[(runs.length - 1) >> 1] as Run
    const sum = (count: 'checks' | 'stale' | 'errors'): number =>
      runs.reduce((total, run) => total + run[count], 0)
    const counts = { checks: sum('checks'), stale: sum('stale'), errors: sum('errors') }
    return {
      workload,
      setup,
      title,
      isRelease,
      ...median,
      ...counts,
      rates: runs.map((run) => run.perSecond),
    }
  })
}

/** Gives each host a whole core, since compiling within the quota would last into the rounds. */
async function warmUp({ run, hosts, setup, warmUps }: Load, seconds: number): Promise<void> {
  for (const host of hosts) host.limit(1)
  let left = WITHOUT_NODES.includes(setup) ? 1 : warmUps
  for (let runs = 0; left > 0 && runs < WARM_UP_RUNS_MAX; runs++)
    left -= (await run(seconds)).length
  for (const host of hosts) host.limit()
}

async function measure({ run, hosts }: Load, { leadSeconds, seconds }: LoopOptions): Promise<Run> {
  const fromMs = performance.now() + 1000 * leadSeconds
  const toMs = fromMs + 1000 * seconds
  const metering = delay(1000 * leadSeconds).then(async () => {
    const meters = hosts.map((host) => host.meter())
    await delay(1000 * seconds)
    return meters.map((read) => read())
  })
  const [answers, cpuPercents] = await Promise.all([run(leadSeconds + seconds), metering])
  const counted = answers.filter(
    ({ outcome, isCheck, endedMs }) =>
      outcome === 'ok' && !isCheck && endedMs >= fromMs && endedMs < toMs,
  )
  return { perSecond: counted.length / seconds, cpuPercents, ...tally(answers) }
}

/** Draws the peaks of one workload. */
export function drawPeaks(peaks: readonly Peak[]): string {
  const titles = ['rate', '× first row', 'all rounds', 'CPU of hosts', 'stale reads', 'errors']
  return drawTable(
    [{ title: 'through' }, ...titles.map((title) => ({ title, align: 'right' as const }))],
    peaks.map(({ title, perSecond, rates, cpuPercents, stale, checks, errors }) => [
      title,
      `${perSecond.toFixed(1)}/s`,
      (perSecond / (peaks[0]?.perSecond ?? NaN)).toFixed(2),
      rates.map(Math.round).join(', '),
      `${cpuPercents.join(', ')} %`,
      `${stale} of ${checks}`,
      `${errors}`,
    ]),
    plainOutput,
  )
}
