/** Queries and loads of CSV files at a node, beside DuckDB alone. */
import { execFile } from 'node:child_process'
import { appendFile, mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DuckDBInstance } from '@duckdb/node-api'
import { collect } from '../../test/support/collect.ts'
import { TestMesh, until } from '../../test/support/processes/nodes.ts'
import { postgresBin } from '../../test/support/processes/postgres.ts'
import { positive, readFlags, refuse } from '../flags.ts'
import { inCheckout } from '../menu.ts'
import {
  connectTo,
  FLAGS,
  FLAGS_USAGE,
  rowsOf,
  runBesideRelease,
  startBoth,
} from './beside-release.ts'
import { type Measure, timeMs } from './rounds.ts'

const usage = `npm run bench -- files [flags]

Queries a CSV file of flights, and loads another file with COPY, at a node and in DuckDB alone.
${FLAGS_USAGE}
  --flights N      rows of the queried file (default and most: 3000000)`
const { values: flags } = readFlags(usage, {
  options: { ...FLAGS, flights: { type: 'string', default: '3000000' } },
})
const flights = positive('flights', flags.flights)
const psql = join(postgresBin ?? refuse('this bench needs: apt-get install postgresql'), 'psql')

const FLIGHTS = inCheckout('node_modules/vega-datasets/data/flights-3m.parquet')
const QUERIES_A_ROUND = 9
const LOADED_ROWS = 100_000
const GOODS_TABLE = `CREATE OR REPLACE TABLE goods
  (id BIGINT, name VARCHAR, price DECIMAL(12,2), weight DOUBLE, sold BOOLEAN, moment TIMESTAMP)`
const GOODS = `SELECT i, 'customer, number ' || i, i / 4, i / 7, i % 3 = 0,
  TIMESTAMP '2024-01-01' + to_seconds(i * 61) FROM range(${LOADED_ROWS}) AS t(i)`
const groupBy = (table: string): string =>
  `SELECT origin, count(*), avg(delay), max(distance) FROM ${table} GROUP BY 1 ORDER BY 1`

async function startSite(
  checkout: string,
  { text, goodsPath }: { readonly text: Buffer; readonly goodsPath: string },
  cleanUp: AsyncDisposableStack,
): Promise<Record<'changed' | 'unchanged' | 'appended' | 'load', Measure>> {
  const mesh = await TestMesh.create()
  cleanUp.defer(() => mesh.stop())
  const served = join(mesh.folder, 'served')
  const path = join(served, 'flights.csv')
  await mkdir(served)
  await writeFile(path, text)
  const node = await mesh.start('files', {
    checkout,
    args: ['--postgres-listen', '127.0.0.1:0'],
    databaseArgs: ['--db', `flights=${served}`],
  })
  const client = await connectTo(node, checkout, cleanUp)
  await node.json(['db:create', 'shop'])
  const address = await until('the port', async () => (await node.status()).postgres)
  const query = async (): Promise<void> => {
    const result = await client.query(groupBy('flights'), { database: 'flights', timeoutMs: 3e5 })
    if ((await collect(result.rows())).length === 0) throw new Error('the answer has no airport')
  }
  const lines = `${text.toString('utf8', 0, 1_000).split('\n')[1]}\n`.repeat(1_000)
  let { length } = text
  return {
    changed: async () => {
      // Each version lacks one more line, because a file with the same content is not read again.
      length = text.lastIndexOf('\n', length - 2) + 1
      await writeFile(join(served, '.new'), text.subarray(0, length))
      await rename(join(served, '.new'), path)
      return await timeMs(query)
    },
    unchanged: () => timeMs(query, QUERIES_A_ROUND),
    appended: () => timeMs(() => appendFile(path, lines).then(query), QUERIES_A_ROUND),
    load: async () => {
      const commands = [GOODS_TABLE, '\\timing', `\\copy goods FROM '${goodsPath}' csv header`]
      const args = ['-X', ...commands.flatMap((one) => ['-c', one]), `postgres://${address}/shop`]
      const { stdout } = await promisify(execFile)(psql, args, { env: { PGUSER: 'mesh' } })
      if (!stdout.includes(`COPY ${LOADED_ROWS}\n`)) throw new Error(`COPY lacks rows: ${stdout}`)
      return Number(/^Time: ([\d.]+)/m.exec(stdout)?.[1])
    },
  }
}

await runBesideRelease(flags, async (checkouts, cleanUp) => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-bench-'))
  cleanUp.defer(() => rm(folder, { recursive: true }))
  const instance = await DuckDBInstance.create(join(folder, 'alone.duckdb'))
  cleanUp.defer(() => instance.closeSync())
  const alone = await instance.connect()
  cleanUp.defer(() => alone.closeSync())
  const aloneMs = (sql: string, runs = 1): Promise<number> =>
    timeMs(() => alone.runAndReadAll(sql), runs)
  const [path, goodsPath] = [join(folder, 'flights.csv'), join(folder, 'goods.csv')]
  const read = `CREATE OR REPLACE TABLE flights AS FROM read_csv('${path}', sample_size = -1)`
  await alone.run(`COPY (FROM '${FLIGHTS}' LIMIT ${flights}) TO '${path}'; ${read};
    ${GOODS_TABLE}; INSERT INTO goods ${GOODS}; COPY goods TO '${goodsPath}'`)
  const data = { text: await readFile(path), goodsPath }
  const row = rowsOf(await startBoth(checkouts, (checkout) => startSite(checkout, data, cleanUp)))
  return [
    row('first query after a change', 'ms', (site) => site.changed(), {
      DuckDB: () => aloneMs(read),
    }),
    row('group-by', 'ms', (site) => site.unchanged(), {
      'DuckDB on its table': () => aloneMs(groupBy('flights'), QUERIES_A_ROUND),
      'DuckDB on the file': () => aloneMs(groupBy(`'${path}'`)),
    }),
    row('first query after 1,000 new lines', 'ms', (site) => site.appended()),
    row('COPY of CSV', 'ms', (site) => site.load(), {
      DuckDB: () => alone.run(GOODS_TABLE).then(() => aloneMs(`COPY goods FROM '${goodsPath}'`)),
    }),
  ]
})
