/**
 * `npm run lab -- takeover`: clients at three hosts, while their DuckDB primary and its followers
 * fail. docs/LAB.md says how.
 */
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFlags } from '../../flags.ts'
import { printReport } from '../report.ts'
import { LabError } from '../lab-error.ts'
import { checkMachine } from '../ownership.ts'
import { BLACK_HOLE } from './black-hole.ts'
import { Run, type Scenario } from './run.ts'
import { SCENARIOS } from './scenarios.ts'
import { SICK } from './sick.ts'
import { isSickFault, SICK_FAULTS, type SickFaultName } from './sick-faults.ts'
import { TIMES } from './times.ts'

const PLACES = ['primary', 'follower', 'third'] as const

const usage = `npm run lab -- takeover [scenario…] [flags]

Clients at the PostgreSQL ports of three hosts write and read, while a DuckDB primary and its followers fail. Needs root and: apt-get install -y iproute2 nftables

Scenarios that judge what clients see, by default all: ${Object.keys(SCENARIOS).join(', ')}
Scenarios that measure times: ${Object.keys(TIMES).join(', ')}
The scenario black-hole drops the large packets of the synchronous follower.
The scenario sick does both, with these faults: ${Object.keys(SICK_FAULTS).join(', ')}

  --runs N           faults, takeovers or commits in each scenario
  --seed N           chooses the faults and their times; default 1
  --faults A,B       sick: only these kinds of faults
  --at PLACE         sick: only at the ${PLACES.join(' or ')}
  --from N           sick: begin with the Nth fault of the seed
  --megabytes N      adds a table of this size; default 0
  --short            a kill and a cut in the scenario three; judges no time
  --checkout FOLDER  run the nodes of another built checkout
  --keep             keep the logs and the history, also without a violation
  --check            end with code 1 on a violation or a missed target
  --json             print the reports as JSON`

export async function runLab(args: readonly string[]): Promise<number> {
  const { values, positionals } = readFlags(usage, {
    args: [...args],
    allowPositionals: true,
    options: {
      runs: { type: 'string' },
      seed: { type: 'string', default: '1' },
      megabytes: { type: 'string', default: '0' },
      faults: { type: 'string' },
      at: { type: 'string' },
      from: { type: 'string', default: '1' },
      checkout: { type: 'string' },
      short: { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const [seed, megabytes] = [Number(values.seed), Number(values.megabytes)]
  const runs = values.runs === undefined ? undefined : Number(values.runs)
  const from = Number(values.from)
  if (
    ![seed, megabytes, (runs ?? 1) - 1, from - 1].every(
      (one) => Number.isSafeInteger(one) && one >= 0,
    )
  )
    throw new LabError(
      '--seed and --megabytes take whole numbers, and --runs and --from ones above 0',
    )
  const faults = values.faults?.split(',').map(readFault)
  const at = PLACES.find((place) => place === values.at)
  if (at !== values.at) throw new LabError(`--at takes ${PLACES.join(' or ')}, not ${values.at}`)
  const known = new Map<string, Scenario>(
    Object.entries({ ...SCENARIOS, ...TIMES, sick: SICK, 'black-hole': BLACK_HOLE }),
  )
  const usual = values.short ? ['three'] : Object.keys(SCENARIOS)
  const chosen = (positionals.length > 0 ? positionals : usual).map((name) => {
    const scenario = known.get(name)
    if (scenario === undefined) throw new LabError(`there is no scenario ${name}\n\n${usage}`)
    return { name, scenario }
  })
  checkMachine([])
  const settings = { seed, runs, megabytes, isShort: values.short, checkout: values.checkout }
  let hasFailed = false
  for (const { name, scenario } of chosen)
    for (let next: number | null = from; next !== null;) {
      const folder = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-takeover-')))
      process.stderr.write(`${name}, in ${folder}\n`)
      const run: Run = await Run.of(scenario, folder, { ...settings, faults, at, from: next })
      printReport(run, { name, seed, folder, isJson: values.json })
      if (run.violations.length > 0) hasFailed = true
      else if (!values.keep) await rm(folder, { recursive: true })
      next = run.resumeFrom
    }
  return values.check && hasFailed ? 1 : 0
}

function readFault(name: string): SickFaultName {
  if (!isSickFault(name)) throw new LabError(`there is no fault ${name}\n\n${usage}`)
  return name
}
