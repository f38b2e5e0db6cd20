/**
 * Sorts, filters, groups and joins generated tables and real files, in this checkout and in the
 * last release. A wrong answer that the release warned of must warn. A right one that had no
 * warning must have none.
 */
import { execFileSync } from 'node:child_process'
import { copyFile, mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LAST_RELEASE } from '../../test/released/recordings.ts'
import { row, workbook } from '../../test/support/workbook.ts'
import { otherBuild } from '../bench/other-build.ts'
import { readFlags } from '../flags.ts'
import { inCheckout } from '../menu.ts'
import { type Question, TABLES } from './text-order-tables.ts'

const USAGE =
  'usage: npm run lab -- text-order [--files FOLDER] [--against RELEASE_OR_BUILT_CHECKOUT]...'
const SAMPLES = inCheckout('node_modules/vega-datasets/data')
const SAMPLE_BYTES_MAX = 2_000_000

const FORMATS = ['csv', 'json', 'xlsx'] as const
const QUESTIONS = new Map<string, Question>(
  TABLES.flatMap(({ questions }, at) =>
    FORMATS.flatMap((format) =>
      questions.map((question) => {
        const sql = question.sql.replaceAll(/(?<= )#(?= |$)/g, `generated_${at}_${format}`)
        return [sql, question] as const
      }),
    ),
  ),
)

/** Each query's first column as text, and whether it warned. */
type Answers = Record<string, { readonly values: string[]; readonly warns: boolean }>

export async function runLab(args: readonly string[]): Promise<number> {
  const options = {
    against: { type: 'string', multiple: true, default: [LAST_RELEASE] as string[] },
    files: { type: 'string', default: SAMPLES },
  } as const
  const { against, files } = readFlags(USAGE, { args: [...args], options }).values
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-text-order-'))
  try {
    await writeFiles(join(folder, 'data'), files)
    await writeFile(join(folder, 'questions.json'), JSON.stringify([...QUESTIONS.keys()]))
    const ask = (checkout: string): Answers => {
      const line = [inCheckout('scripts/lab/text-order-client.mjs'), checkout, folder]
      return JSON.parse(
        execFileSync(process.execPath, line, { encoding: 'utf8', maxBuffer: 2 ** 28 }),
      ) as Answers
    }
    const today = ask(inCheckout('.'))
    let faults = 0
    summarize('this checkout', today)
    for (const [sql, { values, warns }] of Object.entries(today))
      if (!warns && !isRight(sql, values)) process.stdout.write(`  absent warning: ${sql}\n`)
    for (const release of against) {
      const before = ask(await otherBuild(release))
      summarize(release, before)
      for (const [sql, old] of Object.entries(before)) {
        const now = today[sql]
        // Another type keeps a sample's column out of the comparison.
        if (now === undefined) continue
        const isLost = old.warns && !now.warns && !isRight(sql, now.values)
        const mayWarn = QUESTIONS.get(sql)?.mayWarn === true
        const isRefused = !old.warns && now.warns && isRight(sql, old.values) && !mayWarn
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

/** Generated tables have their true answers. JavaScript reads the samples' numbers and dates. */
function isRight(sql: string, values: readonly string[]): boolean {
  const truth = QUESTIONS.get(sql)?.truth
  if (truth !== undefined) return String(truth) === String(values)
  if (!sql.includes('ORDER BY')) return true
  const keys = values.map((text) =>
    /^\w{3} \d+ \d{4}$/.test(text) ? Date.parse(text) : Number(text.replace(/[,<+]| to .*/g, '')),
  )
  return keys.some(Number.isNaN) || keys.every((key, at) => key >= (keys[at - 1] ?? key))
}

async function writeFiles(folder: string, samples: string): Promise<void> {
  await mkdir(folder)
  for (const [at, { rows }] of TABLES.entries()) {
    const lines = rows.map(([id, v], line) => row(line + 2, [id, v.replace('<', '&lt;')]))
    const files = {
      csv: `id,v\n${rows.map(([id, v]) => (id === v ? '\n' : `${id},"${v}"\n`)).join('')}`,
      json: JSON.stringify(rows.map(([id, v]) => ({ id, v }))),
      xlsx: workbook([{ name: 'a', rows: [row(1, ['id', 'v']), ...lines] }]),
    }
    for (const [ending, content] of Object.entries(files))
      await writeFile(join(folder, `generated_${at}_${ending}.${ending}`), content)
  }
  for (const name of await readdir(samples))
    if (
      /\.(?:[ct]sv|json)$/.test(name) &&
      (await stat(join(samples, name))).size < SAMPLE_BYTES_MAX
    )
      await copyFile(join(samples, name), join(folder, name.replace(/\.(\w+)$/, '_$1.$1')))
}
