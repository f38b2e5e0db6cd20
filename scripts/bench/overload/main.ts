/** The rate that an application reaches through the mesh, beside PgBouncer and Pgpool-II. */
import { writeFileSync } from 'node:fs'
import { pgbouncerBin } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { undoAll } from './cleanup.ts'
import { drawPeaks, FULL_LOOP, measurePeaks, type Peak } from './closed-loop.ts'
import { CORES, Host } from './host.ts'
import { BOUND_MS } from './measures.ts'
import { PAGE_CORES } from './page-setups.ts'
import { pgpoolBin } from './pgpool.ts'
import { runRamps, STEP } from './ramps.ts'
import type { SystemName } from './systems.ts'
import { judgePeaks } from './targets.ts'
import {
  isPages,
  type Load,
  type Setup,
  startPageLoads,
  startScanLoads,
  type Workload,
  WORKLOADS,
} from './workloads.ts'

const usage = `npm run bench -- overload [options]

Measures the highest rate in a closed loop, which takes about 14 minutes. Then ramps raise the rate
of scans until a step misses the bound, and kill a replica, which takes about 20 minutes a round.
Needs root, control groups, PostgreSQL, PgBouncer and Pgpool-II.

  --check            exit with 1 on a missed target, a stale read of a node, or a shortened run
  --short            one round of 1 s, to see that the bench runs; too short for figures
  --workloads NAMES  some of the workloads below
  --only NAMES       some of their setups
  --no-ramps         run only the closed loops
  --no-loops         run only the ramps, which pages do not have
  --rounds N         how often each setup runs; its round with the median rate counts (${FULL_LOOP.rounds})
  --seconds N        length of a closed loop (${FULL_LOOP.seconds}) and of a step (${STEP.requests} requests, at least ${STEP.seconds} s)
  --from N           leave out the steps below this multiple of what one server carries
  --bound MS         the bound of the p99 in a step (${BOUND_MS})
  --json FILE        all figures, for programs

${Object.entries(WORKLOADS)
  .map(([name, { setups }]) => `  ${name.padEnd(9)}${setups.join()}`)
  .join('\n')}`
const { values: flags } = readFlags(usage, {
  options: {
    check: { type: 'boolean', default: false },
    short: { type: 'boolean', default: false },
    workloads: { type: 'string', default: Object.keys(WORKLOADS).join() },
    only: { type: 'string' },
    'no-ramps': { type: 'boolean', default: false },
    'no-loops': { type: 'boolean', default: false },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    from: { type: 'string', default: '0' },
    bound: { type: 'string', default: `${BOUND_MS}` },
    json: { type: 'string' },
  },
})

function refuse(reason: string): never {
  process.stderr.write(`error: ${reason}\n${usage}\n`)
  process.exit(2)
}

const rounds = Number(flags.rounds ?? (flags.short ? 1 : FULL_LOOP.rounds))
const seconds = flags.seconds ?? (flags.short ? 1 : undefined)
const loop = {
  ...(flags.short ? { warmUpSeconds: 0, leadSeconds: 1 } : FULL_LOOP),
  rounds,
  seconds: Number(seconds ?? FULL_LOOP.seconds),
}
const steps = {
  stepSeconds: Number(seconds ?? STEP.seconds),
  stepRequests: seconds === undefined ? STEP.requests : 0,
  from: Number(flags.from),
  boundMs: Number(flags.bound),
}
const areNumbers =
  Number.isInteger(rounds) && rounds > 0 && loop.seconds > 0 && steps.boundMs > 0 && steps.from <= 3
if (!areNumbers) refuse('--rounds, --seconds and --bound take numbers above 0, --from one up to 3')

const only = flags.only?.split(',')
const isChosen = (setup: Setup): boolean => only?.includes(setup) ?? true
const named = [...new Set(flags.workloads.split(','))] as Workload[]
for (const name of named) if (!Object.hasOwn(WORKLOADS, name)) refuse(`unknown workload "${name}"`)
const workloads = named.filter((name) => WORKLOADS[name].setups.some(isChosen))
const setups: string[] = workloads.flatMap((name) => WORKLOADS[name].setups).filter(isChosen)
for (const name of only ?? [])
  if (!setups.includes(name)) refuse(`no chosen workload has the setup "${name}"`)
const systemsOf = (name: Workload): SystemName[] =>
  isPages(name) ? [] : WORKLOADS[name].setups.filter(isChosen)
const ramped = flags['no-ramps'] ? [] : workloads.flatMap(systemsOf)
if (flags['no-loops'] && ramped.length === 0) refuse('these options leave nothing to measure')

/** Says what this machine lacks; null if the bench can run. */
async function findLack(): Promise<string | null> {
  const needsServer = workloads.some((name) => isPages(name) || name === 'scans')
  const isMissing =
    (needsServer && postgresBin === null) ||
    (setups.includes('pgbouncer') && pgbouncerBin === null) ||
    (setups.includes('pgpool') && pgpoolBin === null)
  if (isMissing) return 'a program is missing (apt-get install postgresql pgbouncer pgpool2)'
  try {
    await new Host('probe').remove()
    return null
  } catch (error) {
    return `limiting the CPU needs root and control groups: ${(error as Error).message}`
  }
}

/** Measures setups that run side by side, and removes them. */
async function compare(starting: Promise<Load[]>): Promise<Peak[]> {
  try {
    return await measurePeaks(await starting, loop)
  } finally {
    await undoAll()
  }
}

async function runLoops(): Promise<Peak[]> {
  const peaks: Peak[] = []
  const pages = workloads.filter(isPages)
  if (pages.length > 0)
    peaks.push(...(await compare(startPageLoads(pages, WORKLOADS.pages.setups.filter(isChosen)))))
  for (const name of workloads)
    if (!isPages(name)) peaks.push(...(await compare(startScanLoads(name, systemsOf(name)))))
  for (const name of workloads) {
    process.stdout.write(`${WORKLOADS[name].title}, without a bound on latency:\n`)
    process.stdout.write(drawPeaks(peaks.filter(({ workload }) => workload === name)))
  }
  return peaks
}

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void undoAll().then(() => process.exit(130)))

const lack = await findLack()
if (lack !== null) {
  process.stderr.write(`SKIPPED: ${lack}\n`)
  process.exit(flags.check ? 1 : 0)
}

const peaks = flags['no-loops'] ? [] : await runLoops()
const ramps = ramped.length === 0 ? null : await runRamps(ramped, rounds, steps)
const checks = [...judgePeaks(peaks), ...(ramps?.checks ?? [])]
if (peaks.length > 0)
  checks.push({
    what: `closed loops have at least ${FULL_LOOP.rounds} rounds of ${FULL_LOOP.seconds} s`,
    isMet: !flags.short && rounds >= FULL_LOOP.rounds && loop.seconds >= FULL_LOOP.seconds,
  })
for (const { what, isMet } of checks) process.stdout.write(`${isMet ? 'met' : 'MISSED'}: ${what}\n`)
if (flags.json !== undefined) {
  const figures = { cores: CORES, pageCores: PAGE_CORES, loop, peaks, ...ramps?.figures, checks }
  writeFileSync(flags.json, `${JSON.stringify(figures, null, 2)}\n`)
}
process.exit(flags.check && checks.some(({ isMet }) => !isMet) ? 1 : 0)
