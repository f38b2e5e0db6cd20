/**
 * `npm run lab -- parity`: one day of an application, directly and through a node whose replicas
 * fail. docs/LAB.md has the rules.
 */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { postgresBin, postgresVersion } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { enterFolder } from '../postgres/folder.ts'
import { DayClock } from './clock.ts'
import { type ClientPlan, planDay, planEvening, planMorning, runDay } from './day.ts'
import { REPLICAS, type Transcript } from './events.ts'
import { planFaults, runFaults } from './faults.ts'
import { type Form, FULL, SHORT } from './forms.ts'
import { type Evidence, judge, MOVED_PERCENT_MIN } from './judge.ts'
import { drawDay } from './report.ts'
import { Site } from './site.ts'
import { measureSlowness } from './slowness.ts'
import { runWeek } from './week/main.ts'

const usage = `npm run lab -- parity [flags]

Runs a seeded day of an application directly at a PostgreSQL primary, and through a node whose two
replicas have other defaults, and lag, stall, restart and vanish. Then one is promoted. The node may
add no error and change no answer, and must move ${MOVED_PERCENT_MIN} % of the short reads in each window of
ten seconds.
PG_BIN names the folder of PostgreSQL's programs.

  --seed N           the first seed (1); without --seeds, the only one
  --seeds N          the number of days (${FULL.seeds})
  --short            one day of ${SHORT.dayMs / 1000} s, whose replicas cancel reads sooner; a window needs ${SHORT.windowPercentMin} %
  --week             instead, an operator changes servers and nodes under Patroni, and upgrades
                     to the PostgreSQL in the folder PG_NEW_BIN, or else on the PATH
  --checkout FOLDER  run the node of another built checkout
  --no-node          run both sides directly, to check the lab itself
  --logs FOLDER      keep the logs of the node and the servers
  --check            end with code 1 on a violation`

interface DayOptions {
  readonly form: Form
  readonly hasNode: boolean
  readonly checkout: string | undefined
  readonly logFolder: string | undefined
}

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      seed: { type: 'string' },
      seeds: { type: 'string' },
      checkout: { type: 'string' },
      logs: { type: 'string' },
      short: { type: 'boolean', default: false },
      week: { type: 'boolean', default: false },
      'no-node': { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
    },
  })
  const form = values.short ? SHORT : FULL
  const firstSeed = readCount('--seed', values.seed ?? 1)
  const days = readCount('--seeds', values.seeds ?? (values.seed === undefined ? form.seeds : 1))
  const [checkout, logFolder] = [values.checkout, values.logs].map((path) => path && resolve(path))
  if (checkout !== undefined && !existsSync(join(checkout, 'dist')))
    throw new LabError(`${checkout} has no folder dist: run npm ci there`)
  if (postgresBin === null) throw new LabError('PostgreSQL is missing; apt-get install postgresql')
  if (values.week) {
    if (values.short || values['no-node'] || (values.seed ?? values.seeds) !== undefined)
      throw new LabError('--week takes only --checkout, --logs and --check; omit the other flags')
    const hasPassed = await runWeek({ oldBin: postgresBin, checkout, logFolder })
    return values.check && !hasPassed ? 1 : 0
  }

  enterFolder()
  process.stdout.write(`PostgreSQL ${postgresVersion()}\n`)
  let statements = 0
  let passed = 0
  for (let seed = firstSeed; seed < firstSeed + days; seed++) {
    const evidence = await runTwice(seed, {
      form,
      hasNode: !values['no-node'],
      checkout,
      logFolder,
    })
    const judgement = judge(evidence)
    process.stdout.write(`${drawDay(seed, evidence, judgement)}\n`)
    statements += judgement.statements
    if (judgement.violations.length === 0) passed++
  }
  process.stdout.write(`${passed} of ${days} days passed, with ${statements} statements\n`)
  return values.check && passed < days ? 1 : 0
}

function readCount(flag: string, value: string | number): number {
  if (/^[1-9]\d{0,8}$/.test(String(value))) return Number(value)
  throw new LabError(`${flag} is ${value}; give a whole number from 1 to 999999999`)
}

/** Both runs take place at once, so that a busy machine slows them alike. */
async function runTwice(seed: number, options: DayOptions): Promise<Evidence> {
  const { form, hasNode, checkout, logFolder } = options
  const site = await Site.create()
  try {
    await site.start(form.settings)
    const slowness = await measureSlowness(site.primary)
    if (slowness > 1)
      process.stdout.write(`This machine is slow, so clients pause ${slowness} times as long.\n`)
    if (hasNode) await site.startNode(checkout)
    const runBoth = (
      plans: readonly ClientPlan[],
      clock: DayClock,
    ): Promise<[Transcript, Transcript]> =>
      Promise.all([
        runDay(plans, site.atPrimary('direct'), clock),
        runDay(plans, site.relayed, clock),
      ])
    await runBoth(planMorning(seed, slowness), new DayClock())
    const clock = new DayClock()
    const [day, faults] = await Promise.all([
      runBoth(planDay(seed, form, slowness), clock),
      runFaults(site, planFaults(seed, form), clock),
    ])
    const promotion = { kind: 'promotion', replica: seed % REPLICAS.length, fromMs: clock.nowMs }
    await site.promote(promotion.replica)
    const evening = await runBoth(planEvening(seed, clock.nowMs, slowness), clock)
    faults.push({ ...promotion, toMs: clock.nowMs })
    const visitsOf = (run: 0 | 1): Transcript =>
      new Map([
        ...day[run],
        ...[...evening[run]].map(([key, visit]) => [`${key} after the promotion`, visit] as const),
      ])
    const nodeState = site.hasNodeEnded ? 'ended' : 'running'
    return {
      direct: { visits: visitsOf(0), tables: await site.tables('direct') },
      relayed: { visits: visitsOf(1), tables: await site.tables('relayed') },
      faults,
      conflicts: await site.conflicts(),
      node: hasNode ? nodeState : 'none',
      addedLimitMs: form.addedLimitMs,
      windowPercentMin: form.windowPercentMin,
    }
  } finally {
    if (logFolder !== undefined) await site.keepLogs(join(logFolder, `seed-${seed}`))
    await site.remove()
  }
}
