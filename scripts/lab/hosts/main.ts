/** `npm run lab -- hosts`: reboots, addresses, upgrades and restores. docs/LAB.md says how. */
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readFlags } from '../../flags.ts'
import { printReport } from '../report.ts'
import { LabError } from '../lab-error.ts'
import { type EventName, EVENTS } from './events.ts'
import { eventsOf, runSequence } from './sequence.ts'

const SHORT_EVENTS: readonly EventName[] = ['power-cut-all', 'new-address', 'installation']

const usage = `npm run lab -- hosts [event…] [flags]

Three hosts run the installed package, with clients throughout. After each event the mesh must be whole. Needs user namespaces and iproute2, but no root.

Events, by default a seeded choice: ${Object.keys(EVENTS).join(', ')}

  --runs N           sequences; default 50, or 1 with named events
  --seed N           seed of the first sequence; default 1
  --short            one sequence: ${SHORT_EVENTS.join(', ')}
  --packages FOLDER  keep the installed packages there, and use those that it has
  --check            end with code 1 on a violation
  --json             print the reports as JSON`

export async function runLab(args: readonly string[]): Promise<number> {
  const { values, positionals } = readFlags(usage, {
    args: [...args],
    allowPositionals: true,
    options: {
      runs: { type: 'string' },
      seed: { type: 'string', default: '1' },
      packages: { type: 'string' },
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const named = positionals.length === 0 && values.short ? SHORT_EVENTS : positionals.map(readEvent)
  const [first, runs] = [Number(values.seed), Number(values.runs ?? (named.length > 0 ? 1 : 50))]
  if (![first, runs].every((number) => Number.isSafeInteger(number) && number > 0))
    throw new LabError('--seed and --runs take whole numbers above 0')
  // An ordinary user's PATH may lack the folder of ip.
  process.env['PATH'] += ':/usr/sbin:/sbin'
  const packages = resolve(values.packages ?? (await createFolder()))
  let hasFailed = false
  try {
    for (let seed = first; seed < first + runs; seed++) {
      const folder = await createFolder()
      const events = named.length > 0 ? named : eventsOf(seed)
      process.stderr.write(`seed ${seed}, in ${folder}\n`)
      const report = await runSequence({ seed, events, folder, packages, isShort: values.short })
      printReport(report, { name: `seed ${seed}`, seed, folder, isJson: values.json })
      if (report.violations.length > 0) hasFailed = true
      else await rm(folder, { recursive: true })
    }
  } finally {
    if (values.packages === undefined) await rm(packages, { recursive: true })
  }
  return values.check && hasFailed ? 1 : 0
}

async function createFolder(): Promise<string> {
  return await realpath(await mkdtemp(join(tmpdir(), 'reedbase-hosts-')))
}

function readEvent(name: string): EventName {
  if (!Object.hasOwn(EVENTS, name)) throw new LabError(`there is no event ${name}\n\n${usage}`)
  return name as EventName
}
