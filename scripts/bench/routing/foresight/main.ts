/** Counts late queries with and without routing by forecasts, in virtual time. */
import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import Table from 'cli-table3'
import { errorMessage } from '../../../../src/base/errors.ts'
import { readFlags } from '../../../flags.ts'
import { readSeries, type Series } from '../../forecast/score.ts'
import { percent } from '../bench.ts'
import { calibrate, dailyJob, flatCases, KINDS, seriesWindows, type Window } from './cases.ts'
import { LATE_MS, type Outcome, QUERY_MS, run, SIMULATED_STEP_MS } from './run.ts'

const USAGE = `npm run bench -- foresight [FOLDER] [--seeds N] [--only text] [--check]

  FOLDER       CSV files with the columns seconds and value; without it, only made-up loads run
  --seeds N    runs of each case, 1–100 (1)
  --only text  only cases whose name contains it
  --check      exit 1 if the forecast does harm on a flat load`

function sumOf(values: readonly number[]): number {
  return values.reduce((a, b) => a + b, 0)
}

/** A difference counts from two standard errors, estimated from the differences of the steps. */
function verdictOf(off: readonly number[], on: readonly number[]): string {
  const differences = on.map((late, step) => late - (off[step] ?? 0))
  const sum = sumOf(differences)
  const error = Math.sqrt(sumOf(differences.map((one) => (one - sum / on.length) ** 2)))
  if (differences.every((one) => one === 0)) return 'equal'
  return Math.abs(sum) <= 2 * error ? 'within chance' : sum < 0 ? 'helps' : 'harms'
}

async function readFolder(folder: string): Promise<Array<readonly [string, Series]>> {
  const files = (await readdir(folder)).filter((file) => file.endsWith('.csv')).sort()
  if (files.length === 0) throw new Error(`${folder} has no CSV file`)
  return await Promise.all(
    files.map(async (file) => {
      const series = readSeries(await readFile(join(folder, file), 'utf8'))
      if (series === null) throw new Error(`${file} has no seconds and values on a regular grid`)
      return [basename(file, '.csv'), series] as const
    }),
  )
}

async function total(
  windows: readonly Window[],
  forecast: 'show' | 'on',
  seeds: number,
): Promise<Omit<Outcome, 'measured'>> {
  const sum = { queries: 0, late: [] as number[], foreseen: 0 }
  for (let seed = 1; seed <= seeds; seed++)
    for (const window of windows) {
      const { queries, late, foreseen } = await run({ ...window(), forecast, seed })
      sum.queries += queries
      sum.late.push(...late)
      sum.foreseen += foreseen
    }
  return sum
}

function refuse(message: string): number {
  process.stderr.write(`error: ${message}\n\n${USAGE}\n`)
  return 2
}

async function main(): Promise<number> {
  const { values: flags, positionals } = readFlags(USAGE, {
    allowPositionals: true,
    options: {
      seeds: { type: 'string', default: '1' },
      only: { type: 'string', default: '' },
      check: { type: 'boolean', default: false },
    },
  })
  const seeds = Number(flags.seeds)
  if (!Number.isInteger(seeds) || seeds < 1 || seeds > 100)
    return refuse('--seeds takes an integer from 1 to 100')
  const [folder, ...more] = positionals
  if (more.length > 0) return refuse('name one folder')
  const series = folder === undefined ? [] : await readFolder(folder).catch(errorMessage)
  if (typeof series === 'string') return refuse(series)

  const table = new Table({
    head: ['load', 'queries', 'overload expected', 'late without', 'late with', ''],
    colAligns: ['left', 'right', 'right', 'right', 'right', 'left'],
    style: { head: [], border: [], compact: true },
  })
  /** Adds a row, and returns whether the forecast did harm. */
  const compare = async (name: string, windows: readonly Window[]): Promise<boolean> => {
    process.stderr.write(`${name}\n`)
    if (windows.length === 0) {
      table.push([name, 0, '–', '–', '–', 'no rise from day 8 on'])
      return false
    }
    const on = await total(windows, 'on', seeds)
    // Without an expected overload both runs are equal, event by event.
    const off = on.foreseen === 0 ? on : await total(windows, 'show', seeds)
    const verdict = verdictOf(off.late, on.late)
    table.push([
      name,
      on.queries,
      percent(0)(on.foreseen / on.late.length),
      percent(2)(sumOf(off.late) / off.queries),
      percent(2)(sumOf(on.late) / on.queries),
      verdict,
    ])
    return verdict === 'harms'
  }
  let isHarmed = false
  for (const [name, window] of flatCases())
    if (`flat, ${name}`.includes(flags.only) && (await compare(`flat, ${name}`, [window])))
      isHarmed = true
  for (const [kindName, kind] of Object.entries(KINDS)) {
    const chosen = [['a daily job', dailyJob()] as const, ...series].filter(([name]) =>
      `${name} as ${kindName}`.includes(flags.only),
    )
    if (chosen.length === 0) continue
    const cpuAt = await calibrate(kind)
    for (const [name, one] of chosen)
      await compare(`${name} as ${kindName}`, seriesWindows(one, kind, cpuAt))
  }
  if (table.length === 0) return refuse(`no case has "${flags.only}" in its name`)
  process.stdout.write(
    `Three copies with queries of ${QUERY_MS} ms, which are late from ${LATE_MS} ms. A series loads the first node around its last three rises above 80 %; each five minutes are simulated for ${SIMULATED_STEP_MS / 1000} s.\n${table.toString()}\n`,
  )
  return flags.check && isHarmed ? 1 : 0
}

process.exitCode = await main()
