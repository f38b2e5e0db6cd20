/** Scores the forecast on a folder of series, and measures its CPU time in a day of a node. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import {
  dailyWave,
  ForecastingNode,
  openHistoryEngine,
  writeHistory,
} from '../../../test/support/forecast-plane.ts'
import { readFlags } from '../../flags.ts'
import { readSeries, scoreSeries } from './score.ts'

const DAY_MS = 86_400_000
/** Series whose pattern is clear enough to ask for a gain. */
const PATTERNED = ['nyc-taxi', 'azure-cpu', 'cluster-cpu']
const GAIN_MIN = 0.15
const LOSS_MAX = 0.02
const CORE_RATIO_MAX = 0.0005
const DATABASES = 8
const USAGE = `npm run bench -- forecast FOLDER [--check]

FOLDER has CSV files with the columns seconds and value, on a regular grid; a gap has no value.

  --check  exit with 1 if the error is not 15 % below the best naive forecast's on
           ${PATTERNED.join(', ')}, more than 2 % above it on any series,
           or if the forecast takes more than 0.05 % of a core`

const { values: flags, positionals } = readFlags(USAGE, {
  allowPositionals: true,
  options: { check: { type: 'boolean', default: false } },
})
const percent = (ratio: number): string => `${(100 * ratio).toFixed(1)} %`
const misses: string[] = []

function refuse(message: string): never {
  process.stderr.write(`error: ${message}\n\n${USAGE}\n`)
  process.exit(2)
}

function printRow([name = '', ...cells]: readonly string[]): void {
  process.stdout.write(`${name.padEnd(18)}${cells.map((cell) => cell.padStart(16)).join('')}\n`)
}

async function scoreFile(path: string): Promise<void> {
  const name = basename(path, '.csv')
  const series = readSeries(await readFile(path, 'utf8'))
  if (series === null) refuse(`${path} does not have seconds on a regular grid`)
  const score = scoreSeries(series)
  if (score === null) refuse(`${path} has nothing to score after its first seven days`)
  const { error, naiveError, bestNaive, gain, withinBandRatio, usedRatio } = score
  const errors = [error, naiveError].map((value) => value.toPrecision(4))
  printRow([name, ...errors, bestNaive, ...[gain, withinBandRatio, usedRatio].map(percent)])
  if (!(gain >= (PATTERNED.includes(name) ? GAIN_MIN : -LOSS_MAX)))
    misses.push(`${name}: a gain of ${percent(gain)}`)
}

/** Measures a node that starts with four weeks of history, reads them, and runs for a day. */
async function measureCpu(dataDir: string): Promise<void> {
  const wallMs = 20_000 * DAY_MS
  const databases = Array.from({ length: DATABASES }, (_, index) => `db${index}`)
  await writeHistory(dataDir, { untilWallMs: wallMs, days: 29, databases, cpuAt: dailyWave })
  const cpuSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6
  const started = cpuSeconds()
  const engine = await openHistoryEngine(dataDir)
  const node = new ForecastingNode({ wallMs, databases, dataDir, engine })
  const { series, problem } = await node.plane.view()
  if (series.length !== 1 + DATABASES) throw new Error(`the history was not learnt: ${problem}`)
  const read = cpuSeconds()
  node.run(DAY_MS, dailyWave)
  const ended = cpuSeconds()
  engine.close()
  const ratio = ((ended - started) * 1000) / DAY_MS
  process.stdout.write(
    `\nCPU time with ${DATABASES} databases: ${(read - started).toFixed(2)} s to read and learn four weeks, ${(ended - read).toFixed(2)} s for a day; ${(100 * ratio).toFixed(4)} % of a core with a restart every day\n`,
  )
  if (ratio > CORE_RATIO_MAX) misses.push('the CPU time')
}

const [folder] = positionals
if (folder === undefined || positionals.length > 1) refuse('name one folder')
const names = await readdir(folder).catch((error: unknown) => refuse((error as Error).message))
const files = names.filter((name) => name.endsWith('.csv')).sort()
if (files.length === 0) refuse(`${folder} has no CSV file`)
printRow(['series', 'mean error', 'best naive', 'which is', 'gain', 'within band', 'learnt in use'])
for (const name of files) await scoreFile(join(folder, name))
const dataDir = await mkdtemp(join(tmpdir(), 'reedbase-forecast-'))
await measureCpu(dataDir).finally(() => rm(dataDir, { recursive: true }))
for (const miss of misses) process.stdout.write(`missed: ${miss}\n`)
if (flags.check && misses.length > 0) process.exitCode = 1
