/** `npm run lab -- round-trip`: docs/LAB.md describes the method. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type LoadingNode, startLoadingNode } from '../../support/processes/loading-node.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { hasWriters, type Outcome, roundTrip, WARNED_SHARE_MAX, warnedShare } from './round-trip.ts'

const usage = `npm run lab -- round-trip [flags]

  --files N   number of files, each with a seed of its own (default 5000)
  --loaded N  how many of them are also imported, appended and copied (default: a quarter)
  --from S    first seed (default 1)
  --keep      keep the files, and print their folder

Needs postgresql, python3-pandas, python3-openpyxl and python3-psycopg2.
`
const FILES_PER_FOLDER = 250
/** With fewer files, the share of warnings varies by chance, and may be twice its limit. */
const WHOLE_RUN_FILES = 5_000

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

const { values: flags } = parseArgs({
  options: {
    files: { type: 'string', default: '5000' },
    from: { type: 'string', default: '1' },
    loaded: { type: 'string' },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const first = Number(flags.from)
const end = first + Number(flags.files)
// Each import opens an engine, which costs several times as much as serving a file.
const loadedEnd = first + Math.ceil(Number(flags.loaded ?? (end - first) / 4))
if (
  flags.help ||
  !Number.isInteger(end + loadedEnd) ||
  end <= first ||
  postgresBin === null ||
  !hasWriters()
) {
  process.stdout.write(usage)
  process.exit(flags.help ? 0 : 2)
}

const root = await mkdtemp(join(tmpdir(), 'reedbase-round-trip-'))
const server = await TestServer.create()
const outcomes: Outcome[] = []
let node: LoadingNode | undefined
try {
  node = await startLoadingNode()
  for (let seed = first; seed < end; seed += FILES_PER_FOLDER) {
    const folder = join(root, String(seed))
    await mkdir(folder)
    const count = Math.min(FILES_PER_FOLDER, end - seed)
    for (const outcome of await roundTrip(folder, seed, count, server.port, { node, loadedEnd })) {
      const { written, fault, doubts } = outcome
      const name = `${written.file} (${written.writer}, ${written.damage?.kind ?? 'undamaged'})`
      if (fault !== null) print(`FAULT ${name}: ${fault}`)
      else if (written.damage === null && doubts.length > 0)
        print(`warns ${name}: ${doubts.join()}`)
      for (const load of outcome.loads)
        if (load.fault !== null) print(`FAULT ${name}, ${load.way}: ${load.fault}`)
      outcomes.push({ ...outcome, written: { ...written, rows: [] } })
    }
  }
} finally {
  await node?.stop()
  await server.remove()
  if (flags.keep) print(`The files are in ${root}.`)
  else await rm(root, { recursive: true })
}

const loads = outcomes.flatMap((outcome) => outcome.loads)
for (const [way, some] of Map.groupBy(loads, (load) => load.way))
  print(
    `${way}: ${some.length} files, ${some.filter(({ isRefused }) => isRefused).length} refused.`,
  )
const faults = [...outcomes, ...loads].filter(({ fault }) => fault !== null).length
const damaged = outcomes.filter(({ written }) => written.damage !== null).length
const share = warnedShare(outcomes)
print(`${outcomes.length} files, ${damaged} of them damaged: ${faults} faults.`)
print(`${(100 * share).toFixed(2)} % of the undamaged files warn.`)
const ambiguous = outcomes.filter(
  ({ written, doubts, hasWarning }) => written.damage === null && hasWarning && doubts.length === 0,
)
print(`${ambiguous.length} more warn only about columns that have two readings.`)
const shareMax = WARNED_SHARE_MAX * (outcomes.length < WHOLE_RUN_FILES ? 2 : 1)
if (faults > 0 || share >= shareMax) process.exitCode = 1
