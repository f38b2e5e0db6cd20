/** The time of reads at a host that is really overloaded, with default settings and no drill. */
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { choose, positive, readFlags, refuse } from '../../flags.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { FLAGS } from '../beside-release.ts'
import { otherBuild } from '../other-build.ts'
import { findHostLack } from '../overload/host.ts'
import { report } from '../verdict.ts'
import { type CombinationName, COMBINATIONS, describeCombination } from './combinations.ts'
import { measureEngine, type Plan } from './course.ts'
import { type EventName, EVENTS } from './events.ts'
import { type Row, summaryOf } from './figures.ts'
import { catchInterrupts, interrupt } from './interrupt.ts'
import { giveUpPriority, mayRaisePriority } from './priority.ts'
import { ENGINES } from './site.ts'
import { drawRows } from './tables.ts'
import { judgeRow } from './targets.ts'
import { DUCKDB_ROWS_RATIO, WAYS } from './ways.ts'

/** The first second of an event does not count. */
const SECONDS_MIN = 2
const events = Object.keys(EVENTS) as EventName[]
const combinations = Object.keys(COMBINATIONS) as CombinationName[]
const usage = `npm run bench -- spike [flags]

Times reads through the node of an overloaded host, beside an idle copy and beside not forwarding.
One engine, way, event and round take about a minute. The defaults take about a quarter of an hour.
Needs root, control groups, PostgreSQL and a quiet machine.

  --engines NAMES       some of ${ENGINES.join()}
  --ways NAMES          some of ${WAYS.join()}: PostgreSQL clients, or /reedbase/query/1.0
  --events NAMES        some of ${events.join()}
  --combinations NAMES  some of those below, or held-back for all but the first (default usual)
  --rounds N            figures are medians of this many rounds (default 3)
  --seconds N           length of a neighbour's visit and of a surge (default 8)
  --no-priority         the nodes may not raise their priority; no target beside the idle copy
  --build BUILD         run a built checkout or a release, such as ${FLAGS.against.default}, instead of this one
  --check               exit with 1 on a missed target or a failed read
  --json                print the figures of each round, their medians and the verdicts as JSON; never is null
  --detail              print each second of each event, to stderr

${combinations.map((name) => `  ${name.padEnd(9)}${describeCombination(COMBINATIONS[name])}`).join('\n')}

On DuckDB a read sums ${DUCKDB_ROWS_RATIO} times the rows. Tune a node on usual only, so that the others test it.`
const { values: flags } = readFlags(usage, {
  options: {
    engines: { type: 'string', default: ENGINES.join() },
    ways: { type: 'string', default: WAYS.join() },
    events: { type: 'string', default: events.join() },
    combinations: { type: 'string', default: 'usual' },
    rounds: FLAGS.rounds,
    seconds: { type: 'string', default: '8' },
    'no-priority': { type: 'boolean', default: false },
    build: { type: 'string' },
    check: FLAGS.check,
    json: { type: 'boolean', default: false },
    detail: { type: 'boolean', default: false },
  },
})

const engines = choose('engines', flags.engines, ENGINES)
const named = flags.combinations.replace('held-back', combinations.slice(1).join())
const choices = {
  ways: choose('ways', flags.ways, WAYS),
  events: choose('events', flags.events, events),
  combinations: choose('combinations', named, combinations),
  rounds: Math.ceil(positive('rounds', flags.rounds)),
  eventMs: 1000 * positive('seconds', flags.seconds),
  showsSeconds: flags.detail,
}
if (choices.eventMs < 1000 * SECONDS_MIN)
  refuse(`--seconds takes at least ${SECONDS_MIN}, not "${flags.seconds}"`)
if (engines.includes('postgres') && postgresBin === null)
  refuse('PostgreSQL is missing: run apt-get install postgresql, or pass --engines duckdb')
const lack = await findHostLack()
if (lack !== null) refuse(lack)
if (flags['no-priority']) await giveUpPriority()
const hasPriority = mayRaisePriority()
const checkout = flags.build === undefined ? CHECKOUT : await otherBuild(flags.build)
const plan: Plan = { ...choices, checkout }

catchInterrupts()
const rows: Row[] = []
try {
  for (const engine of engines) rows.push(...(await measureEngine(engine, plan)))
} catch (error) {
  if (!interrupt.aborted) throw error
  process.exit(130)
}

const verdicts = rows.flatMap((row) => judgeRow(row, hasPriority))
if (flags.json) {
  const summaries = rows.map((row) => ({ ...row, summary: summaryOf(row) }))
  const result = { checkout, hasPriority, eventMs: plan.eventMs, rows: summaries, verdicts }
  process.stdout.write(`${JSON.stringify(result, null, 2)}\n`)
  if (flags.check && verdicts.some(({ isLoss }) => isLoss)) process.exitCode = 1
} else {
  process.stdout.write(`The nodes may${hasPriority ? '' : ' not'} raise their priority.\n`)
  process.stdout.write(drawRows(rows))
  for (const verdict of verdicts) report(verdict, flags)
}
