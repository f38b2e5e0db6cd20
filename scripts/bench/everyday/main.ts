/**
 * Everyday statements through this checkout and the last release. PERFORMANCE.md has the method.
 */
import { pgbouncerBin, TestBouncer } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { readFlags, refuse } from '../../flags.ts'
import {
  type BenchRow,
  type Builds,
  FLAGS,
  FLAGS_USAGE,
  rowsOf,
  runBesideRelease,
  startBoth,
} from '../beside-release.ts'
import { startBareReads } from './bare-duckdb.ts'
import { LOADS } from './cost-loads.ts'
import { CostSite } from './cost.ts'
import { ROWS } from './rows.ts'
import { Site, startServer } from './site.ts'

const USUAL_LOADS = ['point reads', 'ORM, literals']
const usage = `npm run bench -- everyday [flags]

Runs everyday statements through this checkout, the last release and PgBouncer.
${FLAGS_USAGE}
  --cost           measure the CPU time for a statement instead (Linux)
  --full           with --cost, run all loads instead of "${USUAL_LOADS.join('" and "')}"`

const { values: flags } = readFlags(usage, {
  options: {
    ...FLAGS,
    cost: { type: 'boolean', default: false },
    full: { type: 'boolean', default: false },
  },
})
if (postgresBin === null || pgbouncerBin === null)
  refuse('this bench needs: apt-get install postgresql pgbouncer')

async function startRates(
  checkouts: Builds<string>,
  cleanUp: AsyncDisposableStack,
): Promise<BenchRow[]> {
  const sites = await startBoth(checkouts, (checkout) => Site.start(checkout, cleanUp))
  const row = rowsOf(sites)
  const readBare = await startBareReads(cleanUp)
  const settings = ['pool_mode = transaction', 'max_client_conn = 500']
  const bouncer = await TestBouncer.start(await startServer(cleanUp), settings)
  cleanUp.defer(() => bouncer.remove())
  return ROWS.map(({ name, unit, measure, atBouncer, bareClients, target, warmUp }) => {
    const peers = {
      ...(atBouncer && { PgBouncer: () => atBouncer(bouncer.port) }),
      ...(bareClients !== undefined && { 'the library': () => readBare(bareClients) }),
    }
    const { run } = row(name, unit, measure, peers, target)
    const warmUpAndRun: typeof run = async (rounds) => {
      for (const site of Object.values(sites)) await warmUp?.(site)
      return await run(rounds)
    }
    return { name, run: warmUpAndRun }
  })
}

async function startCosts(
  checkouts: Builds<string>,
  cleanUp: AsyncDisposableStack,
): Promise<BenchRow[]> {
  const site = new CostSite()
  await site.start(checkouts, cleanUp)
  const loads = LOADS.filter(
    ({ name }) => flags.full || flags.only !== '' || USUAL_LOADS.includes(name),
  )
  return loads.map((load) => ({ name: load.name, run: (rounds) => site.compare(load, rounds) }))
}

await runBesideRelease(flags, flags.cost ? startCosts : startRates)
