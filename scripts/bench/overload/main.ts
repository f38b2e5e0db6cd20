/** The rate that an application reaches through the mesh, beside PgBouncer and Pgpool-II. */
import { writeFileSync } from 'node:fs'
import { drawTable } from '../../../src/cli/output/table.ts'
import { pgbouncerBin } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { plainOutput } from '../../lab/figures.ts'
import { Application } from './application.ts'
import { CORES, Host } from './host.ts'
import { BOUND_MS, type Kill, kill, type Ramp, ramp } from './measures.ts'
import { pgpoolBin } from './pgpool.ts'
import { ALONE, type System, SYSTEMS } from './systems.ts'

type Name = keyof typeof SYSTEMS
const NAMES = Object.keys(SYSTEMS) as Name[]
/** The least rate of one system, as a multiple of another's. */
const TARGETS = [
  ['mesh', 'pgbouncer', 2],
  ['mesh', 'pgpool', 1],
  ['mesh-primary', 'pgbouncer', 2],
] as const

const usage = `npm run bench:overload [-- options]

Raises the rate of an application past what one server carries, then kills a replica. Takes about
6 minutes. Needs root, control groups, PostgreSQL, PgBouncer and Pgpool-II.

  --check       exit with 1 unless the mesh reaches 2 times PgBouncer's rate and Pgpool-II's rate,
                and gives no stale read
  --only NAMES  some of ${NAMES.join(',')}
  --seconds N   length of a step (2.5)
  --from N      the first step, as a multiple of what one server carries (0.5)
  --json FILE   the figures of every step, for programs`
const { values: flags } = readFlags(usage, {
  options: {
    check: { type: 'boolean', default: false },
    only: { type: 'string', default: NAMES.join() },
    seconds: { type: 'string', default: '2.5' },
    from: { type: 'string', default: '0.5' },
    json: { type: 'string' },
  },
})
const chosen = flags.only.split(',') as Name[]
const [stepSeconds, from] = [Number(flags.seconds), Number(flags.from)]
if (!chosen.every((name) => NAMES.includes(name)) || !(stepSeconds > 0) || !(from <= 3)) {
  process.stderr.write(
    `error: --only takes names of systems, --seconds a number above 0, --from one up to 3\n${usage}\n`,
  )
  process.exit(2)
}

interface Result {
  readonly ramp: Ramp
  /** Null for a system without replicas. */
  readonly kill: Kill | null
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
  { start, hosts: count }: Pick<System, 'start' | 'hosts'>,
  use: (application: Application, hosts: readonly Host[]) => Promise<T>,
): Promise<T> {
  try {
    const hosts = Array.from({ length: count }, (_, at) => {
      const host = new Host(`host${at + 1}`)
      undos.push(() => host.remove())
      return host
    })
    const application = new Application(await start(hosts, (undo) => undos.push(undo)))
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

function drawResults(results: ReadonlyMap<Name, Result>): string {
  const titles = [
    'rate',
    'p99 up to it',
    'stale reads',
    'errors',
    'kill: errors',
    'pause',
    'slowest',
  ]
  return drawTable(
    [{ title: 'through' }, ...titles.map((title) => ({ title, align: 'right' as const }))],
    [...results].map(([name, { ramp, kill }]) => [
      SYSTEMS[name].title,
      `${ramp.perSecond}/s`,
      ms(ramp.p99Ms),
      `${ramp.total.stale + (kill?.stale ?? 0)} of ${ramp.total.checks + (kill?.checks ?? 0)}`,
      `${ramp.total.errors}`,
      ...(kill === null ? ['', '', ''] : [`${kill.errors}`, ms(kill.pauseMs), ms(kill.slowestMs)]),
    ]),
    plainOutput,
  )
}

/** Judges the targets whose systems have run. */
function judge(results: ReadonlyMap<Name, Result>): Array<{ what: string; isMet: boolean }> {
  const rates = TARGETS.flatMap(([name, other, target]) => {
    const [own, theirs] = [results.get(name)?.ramp, results.get(other)?.ramp]
    if (own === undefined || theirs === undefined) return []
    const ratio = own.perSecond / theirs.perSecond
    const what = `${name} has ${ratio.toFixed(2)} × the rate of ${other} (target: ${target})`
    return [{ what, isMet: ratio >= target && ratio < Infinity }]
  })
  const fresh = [...results]
    .filter(([name]) => name !== 'pgbouncer' && name !== 'pgpool')
    .map(([name, { ramp, kill }]) => {
      const stale = ramp.total.stale + (kill?.stale ?? 0)
      return { what: `${name} has ${stale} stale reads (target: 0)`, isMet: stale === 0 }
    })
  return [...rates, ...fresh]
}

const lack = await findLack()
if (lack !== null) {
  process.stderr.write(`SKIPPED: ${lack}\n`)
  process.exit(flags.check ? 1 : 0)
}

const capacities: Partial<Record<System['engine'], number>> = {}
const results = new Map<Name, Result>()
for (const name of chosen) {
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
    const plan = { capacity, stepSeconds, from, hosts }
    return {
      ramp: await ramp(application, plan),
      kill: hosts.length > 1 ? await kill(application, plan) : null,
    }
  })
  results.set(name, result)
  for (const { perSecond, p50Ms, p99Ms, cpuPercents } of result.ramp.steps)
    process.stderr.write(
      `  ${perSecond}/s: p50 ${ms(p50Ms)}, p99 ${ms(p99Ms)}, CPU ${cpuPercents.join(', ')} %\n`,
    )
  const error = result.ramp.total.firstError ?? result.kill?.firstError ?? null
  if (error !== null) process.stderr.write(`  first error: ${error}\n`)
}

const checks = judge(results)
process.stdout.write(`The highest rate with a p99 of at most ${BOUND_MS} ms:\n`)
process.stdout.write(drawResults(results))
for (const { what, isMet } of checks) process.stdout.write(`${isMet ? 'met' : 'MISSED'}: ${what}\n`)
if (flags.json !== undefined) {
  const systems = Object.fromEntries(results)
  const figures = { cores: CORES, boundMs: BOUND_MS, stepSeconds, capacities, systems, checks }
  writeFileSync(flags.json, `${JSON.stringify(figures, null, 2)}\n`)
}
process.exit(flags.check && checks.some(({ isMet }) => !isMet) ? 1 : 0)
