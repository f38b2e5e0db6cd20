/** The rate that an application reaches through the mesh, beside PgBouncer and Pgpool-II. */
import { pgbouncerBin } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { positive, readFlags, refuse } from '../../flags.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { FLAGS } from '../beside-release.ts'
import { otherBuild } from '../other-build.ts'
import { report } from '../verdict.ts'
import { undoAll } from './cleanup.ts'
import { drawPeaks, FULL_LOOP, measurePeaks, type Peak } from './closed-loop.ts'
import { findHostLack } from './host.ts'
import { pgpoolBin } from './pgpool.ts'
import type { SystemName } from './systems.ts'
import { judgePeaks, PEERS } from './targets.ts'
import {
  isPages,
  type Load,
  type Setup,
  startPageLoads,
  startScanLoads,
  WITHOUT_NODES,
  type Workload,
  WORKLOADS,
} from './workloads.ts'

const USUAL_SETUPS = 'pgpool,direct-alone,mesh,mesh-primary'
const usage = `npm run bench -- overload [flags]

Measures the highest rate in a closed loop, for about a minute a setup. One server always runs too.
By default it runs pages through ${USUAL_SETUPS}.
Needs root, control groups, PostgreSQL, PgBouncer and Pgpool-II.

  --full             all workloads and setups below, for about 25 minutes
  --workloads NAMES  some of the workloads, with all their setups
  --only NAMES       some of the setups
  --rounds N         how often each setup runs (${FULL_LOOP.rounds})
  --short            one round of 1 s, to see that the bench runs; too short for figures
  --check            run the release too; exit with 1 on a loss to it, an error or a stale read
  --against BUILD    for --check: a built checkout, or a release (default ${FLAGS.against.default})

${Object.entries(WORKLOADS)
  .map(([name, { setups }]) => `  ${name.padEnd(9)}${setups.join()}`)
  .join('\n')}`
const { values: flags } = readFlags(usage, {
  options: {
    check: { type: 'boolean', default: false },
    against: FLAGS.against,
    short: { type: 'boolean', default: false },
    full: { type: 'boolean', default: false },
    workloads: { type: 'string' },
    only: { type: 'string' },
    rounds: { type: 'string', default: `${FULL_LOOP.rounds}` },
  },
})
if (flags.check && flags.short) refuse('--short is too short for --check: omit one of them')
const loop = flags.short
  ? { rounds: 1, warmUpSeconds: 0, leadSeconds: 1, seconds: 1 }
  : { ...FULL_LOOP, rounds: Math.ceil(positive('rounds', flags.rounds)) }

const named = flags.workloads?.split(',') ?? (flags.full ? Object.keys(WORKLOADS) : undefined)
const workloads = [...new Set(named ?? ['pages'])] as Workload[]
for (const name of workloads)
  if (!Object.hasOwn(WORKLOADS, name)) refuse(`unknown workload "${name}"`)
const only = (flags.only ?? (named === undefined ? USUAL_SETUPS : undefined))?.split(',')
const isChosen = (setup: Setup): boolean =>
  only === undefined || [...only, ...Object.values(PEERS)].includes(setup)
const setups: string[] = workloads.flatMap((name) => WORKLOADS[name].setups).filter(isChosen)
for (const name of only ?? [])
  if (!setups.includes(name)) refuse(`no chosen workload has the setup "${name}"`)
const systemsOf = (name: Workload): SystemName[] =>
  isPages(name) ? [] : WORKLOADS[name].setups.filter(isChosen)

/** Says what this machine lacks; null if the bench can run. */
async function findLack(): Promise<string | null> {
  const needsServer = workloads.some((name) => isPages(name) || name === 'scans')
  const isMissing =
    (needsServer && postgresBin === null) ||
    (setups.includes('pgbouncer') && pgbouncerBin === null) ||
    (setups.includes('pgpool') && pgpoolBin === null)
  if (isMissing) return 'a program is missing (apt-get install postgresql pgbouncer pgpool2)'
  return await findHostLack()
}

/** Measures setups that run side by side, and removes them. */
async function compare<Name extends Setup>(
  names: readonly Name[],
  start: (names: readonly Name[], checkout: string) => Promise<Load[]>,
  release: string | null,
): Promise<Peak[]> {
  try {
    const loads = await start(names, CHECKOUT)
    const withNodes = names.filter((name) => !WITHOUT_NODES.includes(name))
    // Each setup of the release runs next to its twin, so that both find the machine alike.
    for (const load of release === null ? [] : await start(withNodes, release)) {
      const at = loads.findIndex(
        ({ workload, setup }) => workload === load.workload && setup === load.setup,
      )
      loads.splice(at + 1, 0, { ...load, title: `${load.title} (release)`, isRelease: true })
    }
    return await measurePeaks(loads, loop, (peaks) =>
      judgePeaks(peaks).some(({ isLoss }) => isLoss),
    )
  } finally {
    await undoAll()
  }
}

async function runLoops(release: string | null): Promise<Peak[]> {
  const peaks: Peak[] = []
  const pages = workloads.filter(isPages)
  const pageSetups = [...new Set(pages.flatMap((name) => WORKLOADS[name].setups))].filter(isChosen)
  if (pages.length > 0)
    peaks.push(...(await compare(pageSetups, startPageLoads.bind(null, pages), release)))
  for (const name of workloads)
    if (!isPages(name))
      peaks.push(...(await compare(systemsOf(name), startScanLoads.bind(null, name), release)))
  for (const name of workloads) {
    process.stdout.write(`${WORKLOADS[name].title}, without a bound on latency:\n`)
    process.stdout.write(drawPeaks(peaks.filter(({ workload }) => workload === name)))
  }
  return peaks
}

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void undoAll().then(() => process.exit(130)))

const lack = await findLack()
if (lack !== null) refuse(lack)
const peaks = await runLoops(flags.check ? await otherBuild(flags.against) : null)
for (const verdict of judgePeaks(peaks)) report(verdict, flags)
