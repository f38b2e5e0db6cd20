/** The time and the errors of reads while one copy is sick, with default settings and no drill. */
import { postgresBin } from '../../../test/support/processes/postgres.ts'
import { choose, positive, readFlags, refuse } from '../../flags.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { FLAGS } from '../beside-release.ts'
import { otherBuild } from '../other-build.ts'
import { findHostLack } from '../overload/host.ts'
import { haproxyBin } from '../spike/haproxy.ts'
import { catchInterrupts, interrupt } from '../spike/interrupt.ts'
import { ENGINES } from '../spike/site.ts'
import { DUCKDB_ROWS_RATIO } from '../spike/ways.ts'
import { report } from '../verdict.ts'
import { WAYS } from './clients.ts'
import { type Plan, playRound, type Results } from './course.ts'
import { findDiskLack } from './disk.ts'
import { CORES_MIN, type EventName, EVENTS, happensOn } from './events.ts'
import { judgeRows, NOTICE_MS, summaryOf } from './figures.ts'
import { drawLines, drawRows } from './tables.ts'

const ROWS_MAX = 200_000
const events = Object.keys(EVENTS) as EventName[]
const describe = (name: EventName): string =>
  `  ${name.padEnd(9)}${EVENTS[name].about}${happensOn('duckdb', name) ? ' (also on DuckDB)' : ''}`
const usage = `npm run bench -- trouble [flags]

Times reads while one of three copies is sick. A round of all events takes about ten minutes.
Needs root, control groups, PostgreSQL, HAProxy and a quiet machine.

  --engines NAMES  some of ${ENGINES.join()}
  --events NAMES   some of those below
  --ways NAMES     some of ${WAYS.join()}: the sick copy's node, a node at the
                   application's host, HAProxy, or straight to the sick copy
  --rounds N       figures are medians of this many rounds (default 1)
  --seconds N      length of an event (default 12)
  --rest N         after an event, wait at most this many seconds for the reads to return (default 12)
  --rows N         rows that a read sums; ${DUCKDB_ROWS_RATIO} times as many on DuckDB (default 15000)
  --quota PERCENT  each PostgreSQL server's share of a core (default 30)
  --build BUILD    run a built checkout or a release, such as ${FLAGS.against.default}, instead of this one
  --against BUILD  run that build too, in alternating rounds; its figures are not judged
  --check          exit with 1 on a missed target
  --json           print the figures of each round, all log lines and the verdicts as JSON
  --detail         print each second of each event, to stderr

${events.map(describe).join('\n')}

Nodes remember a trouble for a while, so run an event alone to study it.`
const { values: flags } = readFlags(usage, {
  options: {
    engines: { type: 'string', default: ENGINES.join() },
    events: { type: 'string', default: events.join() },
    ways: { type: 'string', default: WAYS.join() },
    rounds: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '12' },
    rest: { type: 'string', default: '12' },
    rows: { type: 'string', default: '15000' },
    quota: { type: 'string', default: '30' },
    build: { type: 'string' },
    against: { type: 'string' },
    check: FLAGS.check,
    json: { type: 'boolean', default: false },
    detail: { type: 'boolean', default: false },
  },
})

const engines = choose('engines', flags.engines, ENGINES)
const rounds = Math.ceil(positive('rounds', flags.rounds))
const plan: Plan = {
  events: choose('events', flags.events, events),
  ways: choose('ways', flags.ways, WAYS),
  eventMs: 1000 * positive('seconds', flags.seconds),
  restMsMax: 1000 * positive('rest', flags.rest),
  rows: Math.ceil(positive('rows', flags.rows)),
  cores: positive('quota', flags.quota) / 100,
  showsSeconds: flags.detail,
}
if (plan.eventMs <= NOTICE_MS)
  refuse(`--seconds takes more than ${NOTICE_MS / 1000}, not "${flags.seconds}"`)
if (plan.rows > ROWS_MAX) refuse(`--rows takes at most ${ROWS_MAX}, not "${flags.rows}"`)
if (plan.cores < CORES_MIN)
  refuse(`--quota takes at least ${100 * CORES_MIN}, not "${flags.quota}"`)
if (!engines.some((engine) => plan.events.some((event) => happensOn(engine, event))))
  refuse(`none of ${flags.events} happens on DuckDB: add postgres to --engines`)
if (engines.includes('postgres')) {
  if (postgresBin === null)
    refuse('PostgreSQL is missing: run apt-get install postgresql, or pass --engines duckdb')
  if (plan.ways.includes('haproxy') && haproxyBin === null)
    refuse('HAProxy is missing: run apt-get install haproxy, or leave it out of --ways')
  if (plan.events.includes('flood') && !plan.ways.includes('direct'))
    refuse('a flood is judged by the direct reads: add direct to --ways')
}
const hostLack = await findHostLack()
if (hostLack !== null) refuse(hostLack)
const diskLack = plan.events.includes('disk') ? await findDiskLack() : null
if (diskLack !== null) refuse(`${diskLack}: leave disk out of --events`)
const checkouts = [flags.build === undefined ? CHECKOUT : await otherBuild(flags.build)]
if (flags.against !== undefined) checkouts.push(await otherBuild(flags.against))

const runs = checkouts.map((checkout): Results => ({
  checkout,
  rows: [],
  logs: [],
}))
catchInterrupts()
try {
  for (let round = 1; round <= rounds; round++)
    for (const engine of engines) for (const run of runs) await playRound(engine, round, plan, run)
} catch (error) {
  if (interrupt.aborted) process.exit(130)
  print()
  throw error
}
print()

function print(): void {
  const verdicts = judgeRows(runs[0]?.rows ?? [])
  if (flags.json) {
    const builds = runs.map((run) => ({
      ...run,
      rows: run.rows.map((row) => ({ ...row, summary: summaryOf(row) })),
    }))
    process.stdout.write(`${JSON.stringify({ plan, builds, verdicts }, null, 2)}\n`)
    if (flags.check && verdicts.some(({ isLoss }) => isLoss)) process.exitCode = 1
    return
  }
  for (const { checkout, rows, logs } of runs) {
    process.stdout.write(
      `${checkout}\nIn the logs, node1 is the primary and node2 the sick copy.\n`,
    )
    for (const { title, lines } of logs) process.stdout.write(drawLines(title, lines))
    process.stdout.write(drawRows(rows))
  }
  for (const verdict of verdicts) report(verdict, flags)
}
