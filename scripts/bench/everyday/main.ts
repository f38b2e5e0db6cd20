/**
 * Everyday statements through this checkout and the last release. PERFORMANCE.md has the method.
 */
import { pgbouncerBin, TestBouncer } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { RELEASED_VERSIONS } from '../../../test/released/recordings.ts'
import { readFlags, refuse } from '../../flags.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { withOtherBuild } from '../other-build.ts'
import { LOADS } from './cost-loads.ts'
import { type CostResult, CostSite } from './cost.ts'
import { compare, type Comparison } from './rounds.ts'
import { type Row, ROWS } from './rows.ts'
import { Site, startServer } from './site.ts'

const LAST_RELEASE = RELEASED_VERSIONS.at(-1) ?? ''
const usage = `npm run bench -- everyday [flags]

Runs everyday statements through this checkout and the last release, in interleaved rounds.
Needs a quiet machine, and: apt-get install postgresql pgbouncer

  --against BUILD  a built checkout, or one of ${RELEASED_VERSIONS.join(', ')} (default ${LAST_RELEASE})
  --cost           compare the CPU time for a statement with PgBouncer's instead (Linux)
  --only TEXT      only the rows whose name has this text
  --rounds N       rounds for each row (default 5)
  --check          exit with 1 if a row is more than 20 % slower, or misses a target of --cost
  --json           print the results as JSON`

const { values: flags } = readFlags(usage, {
  options: {
    against: { type: 'string', default: LAST_RELEASE },
    cost: { type: 'boolean', default: false },
    only: { type: 'string', default: '' },
    rounds: { type: 'string', default: '5' },
    check: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
})
const rounds = Number(flags.rounds)
const isChosen = ({ name }: Pick<Row, 'name'>): boolean =>
  name.toLowerCase().includes(flags.only.toLowerCase())
const rows = ROWS.filter(isChosen)
const offered = flags.cost ? LOADS : ROWS
if (!Number.isInteger(rounds) || rounds < 1) refuse('--rounds takes a whole number above 0')
if (!offered.some(isChosen))
  refuse(`no row has "${flags.only}" in its name:\n${offered.map(({ name }) => name).join('\n')}`)
if (postgresBin === null) refuse('this bench needs PostgreSQL: apt-get install postgresql')
if (flags.cost && pgbouncerBin === null) refuse('--cost needs: apt-get install pgbouncer')

type Result = Pick<Row, 'name' | 'unit'> & Comparison

function print(name: string, ...cells: readonly string[]): void {
  const line = name.padEnd(52) + cells.map((cell) => cell.padStart(11)).join('')
  process[flags.json ? 'stderr' : 'stdout'].write(`${line.trimEnd()}\n`)
}

function printResult({ name, unit, bouncer, release, current, speed, isSlower }: Result): void {
  const figures = [bouncer, release, current].map((value) =>
    value === null ? '' : `${value.toFixed(value < 100 ? 1 : 0)} ${unit}`,
  )
  print(name, ...figures, `${speed.toFixed(2)} ×`, isSlower ? 'SLOWER' : '')
}

async function startBouncer(cleanUp: AsyncDisposableStack): Promise<number | null> {
  if (pgbouncerBin === null || !rows.some(({ atBouncer }) => atBouncer)) return null
  const settings = ['pool_mode = transaction', 'max_client_conn = 500']
  const bouncer = await TestBouncer.start(await startServer(cleanUp), settings)
  cleanUp.defer(() => bouncer.remove())
  return bouncer.port
}

async function measureAll(otherBuild: string): Promise<Result[]> {
  await using cleanUp = new AsyncDisposableStack()
  const release = await Site.start(otherBuild, cleanUp)
  const current = await Site.start(CHECKOUT, cleanUp)
  const bouncerPort = await startBouncer(cleanUp)
  const results: Result[] = []
  print('', 'PgBouncer', 'release', 'current', 'speed')
  for (const { name, unit, measure, atBouncer } of rows) {
    interrupt.signal.throwIfAborted()
    const measures = {
      release: () => measure(release),
      current: () => measure(current),
      ...(atBouncer && bouncerPort !== null && { bouncer: () => atBouncer(bouncerPort) }),
    }
    const result = { name, unit, ...(await compare(measures, { unit, rounds })) }
    printResult(result)
    results.push(result)
  }
  return results
}

async function measureCosts(): Promise<CostResult[]> {
  await using cleanUp = new AsyncDisposableStack()
  const site = new CostSite()
  await site.start(CHECKOUT, cleanUp)
  const results: CostResult[] = []
  for (const load of LOADS.filter(isChosen)) {
    interrupt.signal.throwIfAborted()
    for (const result of await site.compare(load, rounds)) {
      const cells = Object.entries(result.figures).map(
        ([name, value]) =>
          `${name} ${value.toFixed(2)}${result.missed.includes(name) ? ' MISSED' : ''}`,
      )
      print(result.name, cells.join(', '))
      results.push(result)
    }
  }
  return results
}

// The servers would outlive a process that a signal ends at once.
const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupt.abort())
try {
  const results = await (flags.cost ? measureCosts() : withOtherBuild(flags.against, measureAll))
  if (flags.json) process.stdout.write(`${JSON.stringify(results)}\n`)
  const fails = results.some((one) => ('missed' in one ? one.missed.length > 0 : one.isSlower))
  if (flags.check && fails) process.exitCode = 1
} catch (error) {
  if (!interrupt.signal.aborted) throw error
  process.exitCode = 130
}
