// What a data file costs: flights as a CSV file behind a node, beside DuckDB alone, in turns.
import { writeFileSync } from 'node:fs'
import { appendFile, mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import Table from 'cli-table3'
import { connect } from '../../dist/client/connect.js'
import { readFlags } from '../flags.ts'
import { BenchMesh } from './node-mesh.mjs'
import { hasProcessFigures, watchMemory } from './node-process-figures.ts'

const { values: flags } = readFlags(
  `npm run bench -- files [--short] [--check] [--json FILE]

Serves 3,000,000 flights as a CSV file of 106 MB, and asks for the same by DuckDB alone. About 2 minutes.

  --short      fewer rounds, and no file of ten times the size
  --check      exit 1 when a target is missed
  --json FILE  the figures as JSON`,
  {
    options: {
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'string' },
    },
  },
)
const plan = flags.short
  ? { reads: 1, queries: 4, appends: 9 }
  : { reads: 3, queries: 12, appends: 25 }
const GROUP_BY =
  'SELECT origin, count(*) AS flights, avg(delay) AS delay, max(distance) AS farthest FROM flights GROUP BY origin ORDER BY origin'

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1]

async function timed(work) {
  const startedMs = performance.now()
  await work()
  return performance.now() - startedMs
}

/**
 * Runs each a few times a round, in changing order, and returns the median of each. The first time
 * does not count: a processor that has just rested makes any engine slower by half.
 */
async function inTurns(rounds, ways) {
  const taken = Object.fromEntries(Object.keys(ways).map((name) => [name, []]))
  for (let round = 0; round < rounds; round++) {
    const names = Object.keys(ways)
    for (const name of round % 2 === 0 ? names : names.toReversed()) {
      await ways[name]()
      for (let times = 0; times < 3; times++) taken[name].push(await timed(ways[name]))
    }
  }
  return Object.fromEntries(Object.entries(taken).map(([name, values]) => [name, median(values)]))
}

const rows = []
function report(what, value, target, isMet) {
  rows.push({ what, value, target, isMet })
}
const ms = (value) => `${value.toFixed(value < 100 ? 1 : 0)} ms`

const mesh = await BenchMesh.create()
async function abandon() {
  await mesh.stop()
  process.exit(130)
}
process.once('SIGINT', () => void abandon())
process.once('SIGTERM', () => void abandon())

const figures = { bench: 'files', short: flags.short }
try {
  const alone = await (await DuckDBInstance.create(join(mesh.folder, 'alone.duckdb'))).connect()
  const layout = await mesh.prepare('files')
  const served = join(mesh.folder, 'files/flights')
  const path = join(served, 'flights.csv')
  const source = join(mesh.folder, 'source.csv')
  await alone.run(`COPY (FROM '${served}/flights.parquet') TO '${source}' (HEADER)`)
  await rm(join(served, 'flights.parquet'))
  const text = await readFile(source)
  let length = text.length
  /** Each time without a further line, as a file with the same content is not read again. */
  const replaceFile = async () => {
    length = text.lastIndexOf('\n', length - 2) + 1
    await writeFile(`${served}/.new`, text.subarray(0, length))
    await rename(`${served}/.new`, path)
  }
  await replaceFile()
  const node = await mesh.spawn(layout, [])
  await mesh.ready(node)
  await node.drill(5)
  const client = await connect({ dataDir: node.dataDir })
  const query = async () => {
    const result = await client.query(GROUP_BY, { database: 'flights', timeoutMs: 300_000 })
    let groups = 0
    for await (const batch of result) groups += batch.rowCount
    if (groups < 100) throw new Error(`the answer has ${groups} airports`)
  }
  const readAlone = () =>
    alone.run(`CREATE OR REPLACE TABLE flights AS FROM read_csv('${source}', sample_size = -1)`)

  console.error('reading the file …')
  await query()
  const first = { node: [], alone: [] }
  for (let round = 0; round < plan.reads; round++) {
    await replaceFile()
    first.node.push(await timed(query))
    first.alone.push(await timed(readAlone))
  }
  figures.firstMs = { node: median(first.node), alone: median(first.alone) }
  const firstRatio = figures.firstMs.node / figures.firstMs.alone
  report(
    `first query after a change (DuckDB reads it in ${ms(figures.firstMs.alone)})`,
    `${ms(figures.firstMs.node)}, ${firstRatio.toFixed(2)} ×`,
    '1.3 ×',
    firstRatio <= 1.3,
  )

  console.error('grouping …')
  figures.groupByMs = await inTurns(plan.queries, {
    node: query,
    native: () => alone.runAndReadAll(GROUP_BY),
    csv: () => alone.runAndReadAll(GROUP_BY.replace('FROM flights', `FROM '${source}'`)),
  })
  const { node: nodeMs, native, csv } = figures.groupByMs
  report(
    `group-by (DuckDB on its native table: ${ms(native)})`,
    `${ms(nodeMs)}, ${(nodeMs / native).toFixed(2)} ×`,
    '1.3 ×',
    nodeMs / native <= 1.3,
  )
  report(
    `  beside DuckDB on the CSV file: ${ms(csv)}`,
    `${(csv / nodeMs).toFixed(1)} × faster`,
    '6 ×',
    csv / nodeMs >= 6,
  )

  console.error('appending …')
  const [header, line] = text.toString('utf8', 0, 1_000).split('\n')
  const appended = []
  for (let round = 0; round < plan.appends; round++) {
    await appendFile(path, `${line}\n`.repeat(1_000))
    appended.push(await timed(query))
  }
  figures.appendedMs = median(appended)
  report(
    'first query after 1,000 appended lines',
    ms(figures.appendedMs),
    '50 ms',
    figures.appendedMs <= 50,
  )

  console.error('reading 5,000 columns …')
  const widePath = join(served, 'wide.csv')
  const wideLine = (cell) => Array.from({ length: 5_000 }, (_, at) => cell(at)).join()
  const wideCell = (row, at) =>
    [(row * at) % 9973, ((row * at) % 977) / 10, `w${row % 50}`, `2024-01-${10 + (row % 19)}`][
      at % 4
    ]
  figures.wideMs = {}
  for (const count of flags.short ? [100] : [100, 1_000]) {
    const lines = Array.from({ length: count }, (_, row) => wideLine((at) => wideCell(row, at)))
    await writeFile(`${served}/.new`, `${[wideLine((at) => `c${at}`), ...lines].join('\n')}\n`)
    await rename(`${served}/.new`, widePath)
    const wideNodeMs = await timed(async () => {
      const options = { database: 'flights', timeoutMs: 300_000 }
      for await (const batch of await client.query('SELECT count(c4999) FROM wide', options))
        if (Number(batch.value(0, 0)) !== count) throw new Error('wide lacks rows')
    })
    const aloneMs = await timed(() =>
      alone.run(`CREATE OR REPLACE TABLE wide AS FROM read_csv('${widePath}', sample_size = -1)`),
    )
    figures.wideMs[count] = { node: wideNodeMs, alone: aloneMs }
    report(
      `first query on 5,000 columns, ${count} rows (DuckDB reads it in ${ms(aloneMs)})`,
      `${ms(wideNodeMs)}, ${(wideNodeMs / aloneMs).toFixed(2)} ×`,
      '3 ×',
      wideNodeMs / aloneMs <= 3,
    )
  }
  await rm(widePath)
  await alone.run('DROP TABLE wide')

  console.error('reading 4,000 small files …')
  const smallRows = `${line}\n`.repeat(10)
  const putSmall = (folder, number, names) =>
    writeFileSync(join(served, folder, `${number}.csv`), `${names}\n${smallRows}`)
  const countOf = async (table, expected) => {
    const result = await client.query(`SELECT count(*) FROM ${table}`, {
      database: 'flights',
      timeoutMs: 300_000,
    })
    for await (const batch of result)
      if (Number(batch.value(0, 0)) !== expected) throw new Error(`${table} lacks rows`)
  }
  figures.smallFilesMs = {}
  for (const [table, headers, namesOf] of [
    ['same', 'one header', () => header],
    ['differing', '7 headers', (number) => `${header}${number % 7}`],
  ]) {
    await mkdir(join(served, table))
    for (let number = 0; number < 4_000; number++) putSmall(table, number, namesOf(number))
    const firstMs = await timed(() => countOf(table, 40_000))
    putSmall(table, 4_000, namesOf(4_000))
    const addedMs = await timed(() => countOf(table, 40_010))
    figures.smallFilesMs[table] = { first: firstMs, added: addedMs }
    report(`first query on 4,000 small files, ${headers}`, ms(firstMs), '5000 ms', firstMs <= 5_000)
    report('  after one more file', ms(addedMs), '1000 ms', addedMs <= 1_000)
    await rm(join(served, table), { recursive: true })
  }

  if (!flags.short) {
    console.error('reading ten times the file …')
    const body = text.subarray(header.length + 1)
    await writeFile(`${served}/.new`, text)
    for (let copy = 1; copy < 10; copy++) await appendFile(`${served}/.new`, body)
    await rename(`${served}/.new`, path)
    const memory = hasProcessFigures ? watchMemory(node.child.pid) : null
    figures.tenfoldMs = await timed(query)
    const growthBytes = memory === null ? 0 : memory.peakBytes() - memory.beforeBytes
    memory?.stop()
    const ratio = figures.tenfoldMs / figures.firstMs.node
    const { size } = await stat(path)
    report(
      `first query on ${Math.round(size / 1e6)} MB`,
      `${ms(figures.tenfoldMs)}, ${ratio.toFixed(1)} ×`,
      '10 ×',
      ratio <= 10,
    )
    report(
      "  growth of the node's memory meanwhile",
      `${Math.round(growthBytes / 1e6)} MB`,
      '20 MB',
      growthBytes <= 20e6,
    )
  }
  await client.close()
} finally {
  await mesh.stop()
}

const table = new Table({
  head: ['Measure', 'Median', 'Target', ''],
  colAligns: ['left', 'right', 'right', 'left'],
  style: { head: [], border: [] },
})
for (const { what, value, target, isMet } of rows)
  table.push([what, value, target, isMet ? 'met' : 'MISSED'])
console.log(table.toString())
figures.missed = rows.filter(({ isMet }) => !isMet).map(({ what }) => what.trim())
if (flags.json === undefined) console.log(JSON.stringify(figures))
else writeFileSync(flags.json, `${JSON.stringify(figures, null, 2)}\n`)
process.exit(flags.check && figures.missed.length > 0 ? 1 : 0)
