/**
 * Sorts generated columns and the text of the sample data sets, in this checkout and in releases.
 * A wrong answer that a release warned of must warn, and a right one without a warning must not.
 */
import { execFileSync } from 'node:child_process'
import { copyFile, mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { asCsv, localColumns, MEASURES, SORTABLE } from '../../test/support/text-columns.ts'
import { row, workbook } from '../../test/support/workbook.ts'
import { withOtherBuild } from '../bench/other-build.ts'
import { readFlags } from '../flags.ts'
import { inCheckout } from '../menu.ts'

const USAGE = 'usage: npm run lab -- text-order [--against RELEASE_OR_BUILT_CHECKOUT]...'
const RELEASES = ['18325b4b', '314d5bda', '22cec691']
const SAMPLES = inCheckout('node_modules/vega-datasets/data')
const SAMPLE_BYTES_MAX = 2_000_000

/** Each query's first column as text, and whether it warned. */
type Answers = Record<string, { readonly values: string[]; readonly warns: boolean }>

export async function runLab(args: readonly string[]): Promise<number> {
  const options = { against: { type: 'string', multiple: true, default: RELEASES } } as const
  const { against } = readFlags(USAGE, { args: [...args], options }).values
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-text-order-'))
  try {
    await writeFiles(join(folder, 'data'))
    const ask = (checkout: string): Answers => {
      const line = [inCheckout('scripts/lab/text-order-client.mjs'), checkout, folder]
      return JSON.parse(
        execFileSync(process.execPath, line, { encoding: 'utf8', maxBuffer: 2 ** 28 }),
      ) as Answers
    }
    const today = ask(inCheckout('.'))
    let faults = 0
    summarize('this checkout', today)
    for (const release of against) {
      const before = await withOtherBuild(release, (checkout) => Promise.resolve(ask(checkout)))
      summarize(release, before)
      for (const [sql, old] of Object.entries(before)) {
        const now = today[sql]
        // Another type keeps a sample's column out of the comparison.
        if (now === undefined) continue
        const isLost = old.warns && !now.warns && !isRight(sql, now.values)
        const isRefused = !old.warns && now.warns && isRight(sql, old.values)
        if (!isLost && !isRefused) continue
        faults++
        process.stdout.write(`  ${isLost ? 'lost' : 'needless'} warning: ${sql}\n`)
      }
    }
    return faults === 0 ? 0 : 1
  } finally {
    await rm(folder, { recursive: true })
  }
}

function summarize(build: string, answers: Answers): void {
  const groups = Map.groupBy(
    Object.entries(answers),
    ([sql, { values, warns }]) =>
      `${isRight(sql, values) ? 'right' : 'wrong'} and ${warns ? 'warned' : 'silent'}`,
  )
  const counts = [...groups.keys()].sort().map((key) => `${groups.get(key)?.length} ${key}`)
  process.stdout.write(`${build}: ${counts.join(', ')}\n`)
}

/** Generated columns return their true ranks. JavaScript reads the samples' numbers and dates. */
function isRight(sql: string, values: readonly string[]): boolean {
  if (!sql.includes('ORDER BY')) return true
  const keys = values.map((text) =>
    /^\w{3} \d+ \d{4}$/.test(text) ? Date.parse(text) : Number(text.replace(/[,<+]| to .*/g, '')),
  )
  return keys.some(Number.isNaN) || keys.every((key, at) => key >= (keys[at - 1] ?? key))
}

async function writeFiles(folder: string): Promise<void> {
  await mkdir(folder)
  const columns = [...MEASURES, ...SORTABLE, ...['en', 'de', 'ru', 'ja'].flatMap(localColumns)]
  for (const [at, values] of columns.entries()) {
    const rows = values.map((v, id) => row(id + 2, [id, v.replace('<', '&lt;')]))
    const files = {
      csv: asCsv(values),
      json: JSON.stringify(values.map((v, id) => ({ id, v }))),
      xlsx: workbook([{ name: 'a', rows: [row(1, ['id', 'v']), ...rows] }]),
    }
    for (const [ending, content] of Object.entries(files))
      await writeFile(join(folder, `generated_${at}_${ending}.${ending}`), content)
  }
  for (const name of await readdir(SAMPLES))
    if (
      /\.(?:[ct]sv|json)$/.test(name) &&
      (await stat(join(SAMPLES, name))).size < SAMPLE_BYTES_MAX
    )
      await copyFile(join(SAMPLES, name), join(folder, name.replace(/\.(\w+)$/, '_$1.$1')))
}
