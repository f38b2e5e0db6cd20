/** Scores the forecast on a folder of series, beside the best naive forecast. */
import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { readFlags } from '../../flags.ts'
import { readSeries, scoreSeries } from './score.ts'

const LOSS_MAX = 0.02
const USAGE = `npm run bench -- forecast FOLDER [--check]

FOLDER has CSV files with the columns seconds and value, on a regular grid; a gap has no value.

  --check  exit with 1 if the error on a series is more than 2 % above the best naive forecast's`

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
  if (!(gain >= -LOSS_MAX)) misses.push(`${name}: a gain of ${percent(gain)}`)
}

const [folder] = positionals
if (folder === undefined || positionals.length > 1) refuse('name one folder')
const names = await readdir(folder).catch((error: unknown) => refuse((error as Error).message))
const files = names.filter((name) => name.endsWith('.csv')).sort()
if (files.length === 0) refuse(`${folder} has no CSV file`)
printRow(['series', 'mean error', 'best naive', 'which is', 'gain', 'within band', 'learnt in use'])
for (const name of files) await scoreFile(join(folder, name))
for (const miss of misses) process.stdout.write(`LOSS  ${miss}\n`)
if (flags.check && misses.length > 0) process.exitCode = 1
