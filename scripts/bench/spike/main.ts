/** The time of reads at a host that is really overloaded, with default settings and no drill. */
import { availableParallelism } from 'node:os'
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { choose, positive, readFlags, refuse } from '../../flags.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { FLAGS } from '../beside-release.ts'
import { otherBuild } from '../other-build.ts'
import { findHostLack } from '../overload/host.ts'
import { report } from '../verdict.ts'
import { type CombinationName, COMBINATIONS, describeCombination, TUNING } from './combinations.ts'
import { eventsOf, measureEngine, type Plan } from './course.ts'
import { type EventName, EVENTS } from './events.ts'
import { type Row, summaryOf } from './figures.ts'
import { haproxyBin } from './haproxy.ts'
import { catchInterrupts, interrupt } from './interrupt.ts'
import { giveUpPriority, mayRaisePriority } from './priority.ts'
import { ENGINES } from './site.ts'
import { drawRows } from './tables.ts'
import { findDoubts, judgeRow } from './targets.ts'
import { DUCKDB_ROWS_RATIO, WAYS } from './ways.ts'

/** The first second of an event does not count. */
const SECONDS_MIN = 2
const events = Object.keys(EVENTS) as EventName[]
const combinations = Object.keys(COMBINATIONS) as CombinationName[]
const usage = `npm run bench -- spike [flags]

Times reads through the node of an overloaded host, beside not forwarding and beside the floor:
HAProxy on such a host, which only copies bytes to idle copies. A round of a neighbour or a surge
takes about 20 s, most of it for the mesh to recover. The defaults take about a quarter of an hour.
Needs root, control groups, PostgreSQL, HAProxy and a quiet machine with two cores or more.

  --engines NAMES       some of ${ENGINES.join()}
  --ways NAMES          some of ${WAYS.join()}: PostgreSQL clients, or /reedbase/query/1.0
  --events NAMES        some of ${events.join()}
  --combinations NAMES  some of those below, or tuning for ${TUNING.join()}, or held-back for the others (default usual)
  --rounds N            figures are medians of this many rounds (default 3)
  --seconds N           length of a neighbour's visit and of a surge (default 6)
  --no-priority         the nodes may not raise their priority; no target beside the floor
  --no-baselines        for tuning: skip the floor, not forwarding, and their targets
  --no-recovery         for tuning: a round starts while the node still counts as overloaded
  --build BUILD         run a built checkout or a release, such as ${FLAGS.against.default}, instead of this one
  --check               exit with 1 on a missed target or a failed read
  --json                print the figures of each round, their medians and the verdicts as JSON; never is null
  --detail              print each second of each event, to stderr

${combinations.map((name) => `  ${name.padEnd(12)}${describeCombination(COMBINATIONS[name])}`).join('\n')}

On DuckDB a read sums ${DUCKDB_ROWS_RATIO} times the rows. A whole core meets only the neighbour.
Tune a node on ${TUNING.join(' and ')} only, so that the others test it.`
const { values: flags } = readFlags(usage, {
  options: {
    engines: { type: 'string', default: ENGINES.join() },
    ways: { type: 'string', default: WAYS.join() },
    events: { type: 'string', default: events.join() },
    combinations: { type: 'string', default: 'usual' },
    rounds: FLAGS.rounds,
    seconds: { type: 'string', default: '6' },
    'no-priority': { type: 'boolean', default: false },
    'no-baselines': { type: 'boolean', default: false },
    'no-recovery': { type: 'boolean', default: false },
    build: { type: 'string' },
    check: FLAGS.check,
    json: { type: 'boolean', default: false },
    detail: { type: 'boolean', default: false },
  },
})

const engines = choose('engines', flags.engines, ENGINES)
const heldBack = combinations.filter((name) => !TUNING.includes(name))
const named = flags.combinations
  .replace('held-back', heldBack.join())
  .replace('tuning', TUNING.join())
const choices = {
  ways: choose('ways', flags.ways, WAYS),
  events: choose('events', flags.events, events),
  combinations: choose('combinations', named, combinations),
  rounds: Math.ceil(positive('rounds', flags.rounds)),
  eventMs: 1000 * positive('seconds', flags.seconds),
  hasBaselines: !flags['no-baselines'],
  hasRecovery: !flags['no-recovery'],
  showsSeconds: flags.detail,
}
if (choices.eventMs < 1000 * SECONDS_MIN)
  refuse(`--seconds takes at least ${SECONDS_MIN}, not "${flags.seconds}"`)
if (engines.includes('postgres') && postgresBin === null)
  refuse('PostgreSQL is missing: run apt-get install postgresql, or pass --engines duckdb')
if (choices.combinations.every((name) => eventsOf(name, choices.events).length === 0))
  refuse('a whole core meets only the neighbour: add neighbour to --events')
if (choices.hasBaselines && haproxyBin === null)
  refuse('HAProxy is missing: run apt-get install haproxy, or pass --no-baselines')
if (availableParallelism() < 2) refuse('the hosts need two cores: use a larger machine')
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
const doubts = rows.flatMap(findDoubts)
if (flags.json) {
  const summaries = rows.map((row) => ({ ...row, summary: summaryOf(row) }))
  const result = { checkout, hasPriority, eventMs: plan.eventMs, rows: summaries, verdicts, doubts }
  process.stdout.write(`${JSON.stringify(result, null, 2)}\n`)
  if (flags.check && verdicts.some(({ isLoss }) => isLoss)) process.exitCode = 1
} else {
  process.stdout.write(`The nodes may${hasPriority ? '' : ' not'} raise their priority.\n`)
  process.stdout.write(drawRows(rows))
  for (const verdict of verdicts) report(verdict, flags)
  for (const doubt of doubts) process.stdout.write(`DOUBT ${doubt}\n`)
}
