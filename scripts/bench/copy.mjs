// What loading rows into DuckDB costs: COPY FROM STDIN and rdb db:import, at the primary's node and
// through another node, beside DuckDB's own COPY of the same file, in turns.
import { writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import Table from 'cli-table3'
import pg from 'pg'
import { rdb } from '../demo/mesh.mjs'
import { readFlags } from '../flags.ts'
import { BenchMesh, until } from './node-mesh.mjs'

const { values: flags } = readFlags(
  `npm run bench -- copy [--short] [--check] [--json FILE]

Loads 100,000 rows of six columns into a DuckDB primary, and into DuckDB alone. About 1 minute.

  --short        one round
  --check        exit 1 when a COPY at the node of the primary takes more than 1 s
  --profile DIR  CPU profile of the node of the primary
  --json FILE    the figures as JSON`,
  {
    options: {
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      profile: { type: 'string' },
      json: { type: 'string' },
    },
  },
)
const ROWS = 100_000
const TARGET_MS = 1_000
const CHUNK_BYTES = 64 << 10
const FORMATS = ['text', 'csv', 'binary']
const COLUMNS =
  '(id BIGINT, name VARCHAR, price DECIMAL(12,2), weight DOUBLE, sold BOOLEAN, moment TIMESTAMP)'
const VALUES = `SELECT i, 'customer, number ' || i, i / 4, i / 7, i % 3 = 0,
  TIMESTAMP '2024-01-01' + to_seconds(i * 61) FROM generate_series(1, ${ROWS}) AS t(i)`
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1]

/** Runs a COPY that takes `data`, or else returns the data that it sends. */
function copy(client, sql, data, chunkBytes = CHUNK_BYTES) {
  const chunks = []
  return new Promise((resolve, reject) => {
    client.query({
      submit: (connection) => connection.query(sql),
      handleCopyInResponse(connection) {
        connection.stream.cork()
        for (let at = 0; at < data.length; at += chunkBytes)
          connection.sendCopyFromChunk(data.subarray(at, at + chunkBytes))
        connection.endCopyFrom()
        connection.stream.uncork()
      },
      handleCopyData: ({ chunk }) => chunks.push(Buffer.from(chunk)),
      handleCommandComplete({ text }) {
        if (text !== `COPY ${ROWS}`) reject(new Error(`${sql} answered ${text}`))
      },
      handleError: reject,
      handleReadyForQuery: () => resolve(Buffer.concat(chunks)),
    })
  })
}

async function command(node, args) {
  const { code, stderr } = await rdb([...args, '--data-dir', node.dataDir])
  if (code !== 0) throw new Error(`${args[0]} failed: ${stderr}`)
}

async function clientOf(node) {
  const address = await until('the PostgreSQL port', async () => (await node.status()).postgres)
  const port = Number(address.split(':').at(-1))
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'bench', database: 'shop' })
  // An interrupted bench ends its nodes, and must live on to remove their folders.
  client.on('error', ({ message }) => console.error(message))
  await client.connect()
  return client
}

const mesh = await BenchMesh.create()
async function abandon() {
  await mesh.stop()
  process.exit(130)
}
process.once('SIGINT', () => void abandon())
process.once('SIGTERM', () => void abandon())

const taken = {}
try {
  const primary = await mesh.startWith('primary', [], { profile: flags.profile })
  await command(primary, ['db:create', 'shop'])
  const entry = await mesh.startWith('entry', [primary.seed])
  await until('the nodes to meet', () => entry.seesAlive(primary))
  for (const node of [primary, entry]) await node.drill(5)
  const [near, far] = [await clientOf(primary), await clientOf(entry)]
  const alone = await (await DuckDBInstance.create(join(mesh.folder, 'alone.duckdb'))).connect()
  const file = join(mesh.folder, 'goods.csv')
  await alone.run(`CREATE TABLE goods ${COLUMNS}; INSERT INTO goods ${VALUES}`)
  await alone.run(`COPY goods TO '${file}' (HEADER)`)
  await near.query(`CREATE TABLE goods ${COLUMNS}`)
  await copy(near, 'COPY goods FROM STDIN (FORMAT csv, HEADER)', await readFile(file))

  const ways = { 'DuckDB alone, COPY of a CSV file': () => alone.run(`COPY goods FROM '${file}'`) }
  for (const format of FORMATS) {
    const data = await copy(near, `COPY goods TO STDOUT (FORMAT ${format})`)
    const sql = `COPY goods FROM STDIN (FORMAT ${format})`
    ways[`COPY, ${format}`] = () => copy(near, sql, data)
    ways[`COPY, ${format}, through another node`] = () => copy(far, sql, data)
    if (format === 'text')
      ways['COPY, text, a message a row'] = () =>
        copy(near, sql, data, Math.ceil(data.length / ROWS))
  }
  ways['rdb db:import, through another node'] = () =>
    command(entry, ['db:import', 'shop', file, '--append'])
  for (let round = 0; round < (flags.short ? 1 : 5); round++)
    for (const [name, load] of Object.entries(ways)) {
      await alone.run(`CREATE OR REPLACE TABLE goods ${COLUMNS}`)
      await near.query(`CREATE OR REPLACE TABLE goods ${COLUMNS}`)
      const startedMs = performance.now()
      await load()
      ;(taken[name] ??= []).push(performance.now() - startedMs)
    }
  await Promise.all([near.end(), far.end()])
} finally {
  await mesh.stop()
}

const medianMs = Object.fromEntries(Object.entries(taken).map(([name, ms]) => [name, median(ms)]))
const checked = FORMATS.map((format) => `COPY, ${format}`)
const missed = checked.filter((name) => medianMs[name] > TARGET_MS)
const table = new Table({
  head: ['100,000 rows', 'Median', 'Target', ''],
  colAligns: ['left', 'right', 'right', 'left'],
  style: { head: [], border: [] },
})
for (const [name, ms] of Object.entries(medianMs)) {
  const verdict = [`${TARGET_MS} ms`, missed.includes(name) ? 'MISSED' : 'met']
  table.push([name, `${ms.toFixed(0)} ms`, ...(checked.includes(name) ? verdict : ['', ''])])
}
console.log(table.toString())
const figures = { bench: 'copy', short: flags.short, medianMs, missed }
if (flags.json === undefined) console.log(JSON.stringify(figures))
else writeFileSync(flags.json, `${JSON.stringify(figures, null, 2)}\n`)
process.exit(flags.check && missed.length > 0 ? 1 : 0)
