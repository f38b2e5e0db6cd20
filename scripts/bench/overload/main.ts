/** The rate that an application reaches through the mesh, beside PgBouncer and Pgpool-II. */
import { writeFileSync } from 'node:fs'
import { drawTable } from '../../../src/cli/output/table.ts'
import { pgbouncerBin } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { plainOutput } from '../../lab/figures.ts'
import { Application } from './application.ts'
import { CORES, Host } from './host.ts'
import { BOUND_MS, type Kill, kill, type Ramp, ramp, type Step } from './measures.ts'
import { pgpoolBin } from './pgpool.ts'
import { ALONE, type System, SYSTEMS } from './systems.ts'

type Name = keyof typeof SYSTEMS
const NAMES = Object.keys(SYSTEMS) as Name[]
/** The least rate of one system, as a multiple of another's. */
const TARGETS = [
  ['mesh', 'pgbouncer', 2],
  ['mesh', 'pgpool', 1],
  ['mesh-primary', 'pgbouncer', 2],
  ['duckdb', 'duckdb-one', 2],
  ['written', 'written-one', 1.5],
] as const
/** Five requests of such a step lie above its p99, and it outlasts the load readings of a node. */
const STEP = { requests: 500, seconds: 5 }

const usage = `npm run bench:overload [-- options]

Raises the rate of an application until a step misses the bound, then kills a replica. A round
takes about 15 minutes. Needs root, control groups, PostgreSQL, PgBouncer and Pgpool-II.

  --check       exit with 1 on a stale read of a node, with easier steps or bound, or below
                ${TARGETS.map(([name, other, ratio]) => `${name}: ${ratio} × ${other}`).join(`\n${' '.repeat(16)}`)}
  --short       one round with steps of 1 s, to see that the bench runs; too short for figures
  --only NAMES  some of ${NAMES.join(',')}
  --rounds N    how often each system runs; its round with the median rate counts (3)
  --seconds N   length of a step (${STEP.requests} requests, and at least ${STEP.seconds} s)
  --from N      leave out the steps below this multiple of what one server carries
  --bound MS    the bound of the p99 (${BOUND_MS}), for machines where one server misses the first step
  --json FILE   the figures of every step, for programs`
const { values: flags } = readFlags(usage, {
  options: {
    check: { type: 'boolean', default: false },
    only: { type: 'string', default: NAMES.join() },
    short: { type: 'boolean', default: false },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    from: { type: 'string', default: '0' },
    bound: { type: 'string', default: `${BOUND_MS}` },
    json: { type: 'string' },
  },
})
const chosen = flags.only.split(',') as Name[]
const rounds = Number(flags.rounds ?? (flags.short ? 1 : 3))
const stepSeconds = Number(flags.seconds ?? (flags.short ? 1 : STEP.seconds))
const stepRequests = flags.seconds === undefined && !flags.short ? STEP.requests : 0
const from = Number(flags.from)
const boundMs = Number(flags.bound)
const areNumbers =
  Number.isInteger(rounds) && rounds > 0 && stepSeconds > 0 && boundMs > 0 && from <= 3
if (!chosen.every((name) => NAMES.includes(name)) || !areNumbers) {
  process.stderr.write(
    `error: --only takes names of systems, --rounds, --seconds and --bound numbers above 0, --from one up to 3\n${usage}\n`,
  )
  process.exit(2)
}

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

const undos: Array<() => Promise<void>> = []
let undoing = Promise.resolve()
/** Runs in turns, since a signal also makes the measuring fail, which cleans up as well. */
function undoAll(): Promise<void> {
  return (undoing = undoing.then(async () => {
    for (let undo = undos.pop(); undo !== undefined; undo = undos.pop()) await undo()
  }))
}
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void undoAll().then(() => process.exit(130)))

/** Starts a system on fresh hosts, and removes everything after `use`. */
async function withSystem<T>(
  { start, hosts: count, written }: Pick<System, 'start' | 'hosts' | 'written'>,
  use: (application: Application, hosts: readonly Host[]) => Promise<T>,
): Promise<T> {
  try {
    const hosts = Array.from({ length: count }, (_, at) => {
      const host = new Host(`host${at + 1}`)
      undos.push(() => host.remove())
      return host
    })
    const application = new Application(await start(hosts, (undo) => undos.push(undo)), written)
    const result = await use(application, hosts)
    await application.close()
    return result
  } finally {
    await undoAll()
  }
}

/** Says what this machine lacks; null if the bench can run. */
async function findLack(): Promise<string | null> {
  const needsServer = chosen.some((name) => SYSTEMS[name].engine === 'postgres')
  const isMissing =
    (needsServer && postgresBin === null) ||
    (chosen.includes('pgbouncer') && pgbouncerBin === null) ||
    (chosen.includes('pgpool') && pgpoolBin === null)
  if (isMissing) return 'a program is missing (apt-get install postgresql pgbouncer pgpool2)'
  try {
    await new Host('probe').remove()
    return null
  } catch (error) {
    return `limiting the CPU needs root and control groups: ${(error as Error).message}`
  }
}

const ms = (value: number): string => (Number.isNaN(value) ? '' : `${Math.round(value)} ms`)

function drawResults(results: ReadonlyMap<Name, Summary>): string {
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
function judge(results: ReadonlyMap<Name, Summary>): Array<{ what: string; isMet: boolean }> {
  const rates = TARGETS.flatMap(([name, other, target]) => {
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

const lack = await findLack()
if (lack !== null) {
  process.stderr.write(`SKIPPED: ${lack}\n`)
  process.exit(flags.check ? 1 : 0)
}

const capacities: Partial<Record<System['engine'], number>> = {}

function printStep({ perSecond, p50Ms, p99Ms, cpuPercents }: Step): void {
  process.stderr.write(
    `  ${Math.round(perSecond)}/s: p50 ${ms(p50Ms)}, p99 ${ms(p99Ms)}, CPU of the hosts ${cpuPercents.join(', ')} %\n`,
  )
}

/** Runs one round of a system, and reports its steps. */
async function measure(name: Name): Promise<Result> {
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
    const plan = { capacity, stepRequests, stepSeconds, from, boundMs, hosts, onStep: printStep }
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

const measured = new Map(chosen.map((name) => [name, [] as Result[]]))
for (let round = 0; round < rounds; round++)
  for (const [name, all] of measured) all.push(await measure(name))
const results = new Map([...measured].map(([name, all]) => [name, summarize(all)]))

const checks = judge(results)
process.stdout.write(
  `The highest rate up to which every step has a p99 of at most ${boundMs} ms:\n`,
)
process.stdout.write(drawResults(results))
process.stdout.write(
  'After the kill: pause is the longest time without an answer, slowest the longest request.\n',
)
for (const { what, isMet } of checks) process.stdout.write(`${isMet ? 'met' : 'MISSED'}: ${what}\n`)
if (flags.json !== undefined) {
  const systems = Object.fromEntries(results)
  const figures = {
    cores: CORES,
    boundMs,
    stepRequests,
    stepSeconds,
    capacities,
    systems,
    checks,
  }
  writeFileSync(flags.json, `${JSON.stringify(figures, null, 2)}\n`)
}
process.exit(flags.check && checks.some(({ isMet }) => !isMet) ? 1 : 0)
