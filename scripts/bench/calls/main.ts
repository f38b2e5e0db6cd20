/** The function calls that a read takes in a node. Unlike times, they hardly vary between runs. */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { Profiler } from 'node:inspector'
import { DuckDBInstance } from '@duckdb/node-api'
import pg from 'pg'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../test/support/processes/postgres.ts'
import { readFlags, refuse } from '../../flags.ts'
import { report } from '../verdict.ts'
import { GROWTH_MAX, type Row, ROWS } from './rows.ts'

const TABLE = `CREATE TABLE items (id int PRIMARY KEY, n int, name text);
  INSERT INTO items SELECT i, 0, 'item' FROM generate_series(1, 1000) AS t (i)`
const READS = 300
const ROUNDS = 3
/** Work in the background makes no function reach this many calls for each read. */
const ALWAYS = 0.9

const { values: flags } = readFlags(
  `npm run bench -- calls [flags]

Counts the function calls that every read takes in a node, and in its engine process.

  --only TEXT  only the rows whose name has this text
  --detail N   name the N functions with the most calls
  --check      exit with 1 if a count is over ${GROWTH_MAX} times the recorded one`,
  {
    options: {
      only: { type: 'string', default: '' },
      detail: { type: 'string', default: '0' },
      check: { type: 'boolean', default: false },
    },
  },
)
if (postgresBin === null) refuse('this bench needs: apt-get install postgresql')
const rows = ROWS.filter(({ name }) => name.includes(flags.only))
if (rows.length === 0) refuse(`no row has "${flags.only}" in its name`)

async function open(port: number): Promise<pg.Client> {
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database: 'shop' })
  await client.connect()
  return client
}

/** Sends one read after the other, from each client in turn, or else from a new one. */
async function read(port: number, clients: readonly pg.Client[]): Promise<void> {
  for (let count = 0; count < READS; count++) {
    const client = clients[count % clients.length] ?? (await open(port))
    const { rowCount } = await client.query('SELECT n, name FROM items WHERE id = $1', [count + 1])
    if (rowCount !== 1) throw new Error(`a read has returned ${rowCount} rows`)
    if (clients.length === 0) await client.end()
  }
}

/** Returns the calls for each read since the last call, of the functions that every read needs. */
async function takeCalls(folder: string): Promise<Array<readonly [string, number]>> {
  const scripts: Profiler.ScriptCoverage[] = []
  for (const socket of await readdir(folder))
    scripts.push(...((await json(connect(join(folder, socket)))) as Profiler.ScriptCoverage[]))
  return scripts
    .flatMap(({ url, functions }) =>
      functions.map(({ functionName, ranges: [whole] }) => {
        const name = `${functionName || '(anonymous)'} ${url.split('/').at(-1)}:${whole?.startOffset}`
        return [name, Math.floor((whole?.count ?? 0) / READS + 1 - ALWAYS)] as const
      }),
    )
    .filter(([, calls]) => calls > 0)
    .sort(([, one], [, other]) => other - one)
}

async function count(row: Row, port: number, folder: string): Promise<void> {
  const clients: pg.Client[] = []
  while (clients.length < row.clients) clients.push(await open(port))
  await read(port, clients)
  await takeCalls(folder)
  await read(port, clients)
  let functions = await takeCalls(folder)
  // Timers add calls to a slow round, so keep each function's lowest count of all rounds.
  for (let round = 1; round < ROUNDS; round++) {
    await read(port, clients)
    const again = Map.groupBy(await takeCalls(folder), ([name]) => name)
    functions = functions.flatMap(([name, calls]) => {
      // The node and its engine process can each have a function of one name.
      const other = again.get(name)?.shift()
      return other === undefined ? [] : [[name, Math.min(calls, other[1])] as const]
    })
  }
  await Promise.all(clients.map((client) => client.end()))
  const calls = functions.reduce((sum, [, each]) => sum + each, 0)
  const text = `${row.name}: ${calls} calls of ${functions.length} functions, recorded ${row.calls}`
  report({ text, isLoss: calls === 0 || calls > GROWTH_MAX * row.calls }, flags)
  for (const [name, each] of functions.slice(0, Number(flags.detail)))
    process.stdout.write(`${String(each).padStart(10)} ${name}\n`)
}

async function runNode(node: Row['node'], ports: readonly number[]): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const folder = await mkdtemp(join(tmpdir(), 'mesh-calls-'))
  cleanUp.defer(() => rm(folder, { recursive: true }))
  const mesh = await TestMesh.create()
  cleanUp.defer(() => mesh.stop())
  mesh.isPatient = true
  const hosts = ports.slice(0, node === 'all' ? undefined : 1).map((port) => `127.0.0.1:${port}`)
  const servers = `postgres://mesh@${hosts.join()}/shop?sslmode=disable&connections=22`
  const file = join(mesh.folder, 'shop.duckdb')
  if (node === 'duckdb') (await DuckDBInstance.create(file)).closeSync()
  const source = {
    one: servers,
    all: `${servers}&servers=all`,
    duckdb: `${file},role=primary`,
  }[node]
  const port = await freePort()
  const started = await mesh.start(node, {
    args: ['--postgres-listen', `127.0.0.1:${port}`, '--cpu-threshold', '100'],
    databaseArgs: ['--db', `shop=${source}`],
    env: {
      CALLS_FOLDER: folder,
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, 'probe.cjs'))}`,
      // Functions from the cache have no counters.
      NODE_DISABLE_COMPILE_CACHE: '1',
    },
  })
  await started.ready()
  await until('the port', async () => (await started.log()).includes('Serving PostgreSQL'))
  const staying = await open(port)
  cleanUp.defer(() => staying.end())
  if (node === 'duckdb') await staying.query(TABLE)
  for (const row of rows) if (row.node === node) await count(row, port, folder)
}

await using cleanUp = new AsyncDisposableStack()
const primary = await TestServer.create(['autovacuum = off'])
cleanUp.defer(() => primary.remove())
await primary.sql('CREATE DATABASE shop')
await primary.sql(`${TABLE}; ANALYZE`, 'shop')
const replica = await TestServer.replicaOf(primary)
cleanUp.defer(() => replica.remove())
for (const node of new Set(rows.map((row) => row.node)))
  await runNode(node, [primary.port, replica.port])
