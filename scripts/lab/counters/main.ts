/**
 * `npm run lab -- counters`: 16 clients change the same rows of a DuckDB database through three
 * nodes, while its primary moves. docs/LAB.md says how.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFlags } from '../../flags.ts'
import { printReport } from '../report.ts'
import { LabError } from '../lab-error.ts'
import { Run } from './run.ts'

const usage = `npm run lab -- counters [flags]

16 clients of the PostgreSQL port, the library and HTTP run counters, transfers and list appends through three nodes, while the DuckDB primary is killed or hands over. The totals must be exact, and no single statement may fail for a conflict. Needs no root.

  --seconds S        how long; default 300
  --short            until the first takeover, about 15 s
  --seed N           chooses the changes and the faults; default 1
  --checkout FOLDER  run the nodes of another built checkout
  --keep             keep the logs and the history, also without a violation
  --check            end with code 1 on a violation
  --json             print the report as JSON`

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      seconds: { type: 'string', default: '300' },
      seed: { type: 'string', default: '1' },
      checkout: { type: 'string' },
      short: { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const { checkout } = values
  if (![values.seconds, values.seed].every((text) => /^\d+$/.test(text)))
    throw new LabError('--seconds and --seed take whole numbers')
  if (checkout !== undefined && !existsSync(join(checkout, 'dist')))
    throw new LabError(`${checkout} has no folder dist: run npm ci there`)
  const seed = Number(values.seed)
  const forMs = values.short ? 0 : 1000 * Number(values.seconds)
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-counters-')))
  process.stderr.write(`counters, in ${folder}\n`)
  const report = await new Run(folder, { seed, forMs, checkout }).report()
  printReport(report, { name: 'counters', seed, folder, isJson: values.json })
  const hasFailed = report.violations.length > 0
  if (!hasFailed && !values.keep) await rm(folder, { recursive: true, maxRetries: 10 })
  return values.check && hasFailed ? 1 : 0
}
