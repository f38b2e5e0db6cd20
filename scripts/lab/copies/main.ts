/**
 * `npm run lab -- copies`: a primary and two followers under writes and kills, or under one fault
 * at a time. docs/LAB.md says how.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { printReport, type Report } from '../report.ts'
import { FAULTS } from './faults.ts'
import { Soak } from './soak.ts'

const usage = `npm run lab -- copies [flags]

Writes to a DuckDB primary and to a folder, reads at two followers, and kills nodes and engines with SIGKILL. Each state that a follower serves must have the table hashes that the primary had.

  --minutes N      default 30
  --seed N         chooses the writes, the victims and the pauses; default 1
  --short          10 s
  --fault NAME     instead: ${Object.keys(FAULTS).join(', ')}, or all; needs root
  --check          end with code 1 on a violation
  --json           print the report as JSON`

const SHORT_MS = 10_000

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      minutes: { type: 'string', default: '30' },
      seed: { type: 'string', default: '1' },
      fault: { type: 'string' },
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const [minutes, seed] = [Number(values.minutes), Number(values.seed)]
  if (!(minutes > 0) || !Number.isSafeInteger(seed))
    throw new LabError('--minutes takes a number above 0, and --seed a whole number')
  if (!existsSync(`/proc/${process.pid}/task/${process.pid}/children`))
    throw new LabError('this system does not list the children of a process in /proc')
  const runs = new Map<string, (folder: string) => Promise<Report>>()
  const forMs = values.short ? SHORT_MS : minutes * 60_000
  if (values.fault === undefined) runs.set('soak', (folder) => new Soak(folder, seed).run(forMs))
  for (const [name, fault] of Object.entries(FAULTS))
    if (values.fault === name || values.fault === 'all') runs.set(name, fault)
  if (runs.size === 0) throw new LabError(`there is no fault ${values.fault}`)
  let hasFailed = false
  for (const [name, run] of runs) {
    const folder = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-copies-')))
    const report = await run(folder)
    printReport(report, { name, seed, folder, isJson: values.json })
    if (report.violations.length === 0) await rm(folder, { recursive: true })
    else hasFailed = true
  }
  return values.check && hasFailed ? 1 : 0
}
