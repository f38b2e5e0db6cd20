/**
 * The library on PostgreSQL, at the server's node and through another, beside `pg` and PgBouncer.
 * Every hop is a Unix socket, except between the nodes.
 */
import pg from 'pg'
import { TestMesh, until } from '../../test/support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../test/support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../test/support/processes/postgres.ts'
import { positive, readFlags, refuse } from '../flags.ts'
import {
  type Client,
  connectTo,
  FLAGS,
  FLAGS_USAGE,
  rowsOf,
  runBesideRelease,
  startBoth,
} from './beside-release.ts'
import { timeMs } from './rounds.ts'

const usage = `npm run bench -- postgres [flags]

Sends an indexed SELECT and a large one through the library, pg and PgBouncer.
${FLAGS_USAGE}
  --megabytes N    size of the large result (default 20)`
const { values: flags } = readFlags(usage, {
  options: { ...FLAGS, megabytes: { type: 'string', default: '20' } },
})
const megabytes = positive('megabytes', flags.megabytes)
if (postgresBin === null || pgbouncerBin === null)
  refuse('this bench needs: apt-get install postgresql pgbouncer')

const CONNECTIONS = 10
const IN_FLIGHT = 32
const ROUND_MS = 1_000
const ACCOUNTS = 100_000
const NOTE_BYTES = 128
const LARGE_ROWS = Math.ceil((megabytes * 1e6) / NOTE_BYTES)
const COLUMNS = `id, 'owner ' || id AS owner, (id * 7.25)::float8 AS balance,
  timestamptz '2020-01-01' + id * interval '1 minute' AS opened`
const SCHEMA = `CREATE TABLE accounts AS SELECT ${COLUMNS} FROM generate_series(1, ${ACCOUNTS}) id;
  ALTER TABLE accounts ADD PRIMARY KEY (id);
  CREATE TABLE large AS SELECT ${COLUMNS}, repeat(md5(id::text), ${NOTE_BYTES / 32}) AS note
    FROM generate_series(1, ${LARGE_ROWS}) id`

/** Runs a query, and returns the number of its rows. */
type Way = (sql: string, parameters: number[]) => Promise<number>

function throughPg(server: TestServer | TestBouncer, cleanUp: AsyncDisposableStack): Way {
  const isDirect = server instanceof TestServer
  const { folder: host, port } = server
  const max = isDirect ? CONNECTIONS : IN_FLIGHT
  const pool = new pg.Pool({ host, port, user: 'mesh', database: 'postgres', max })
  cleanUp.defer(() => pool.end())
  // PgBouncer 1.18 has no named statements when it pools transactions.
  return async (text, values) =>
    (await pool.query({ text, values, ...(isDirect && { name: text }) })).rows.length
}

function throughLibrary(client: Client): Way {
  return async (sql, parameters) => {
    const result = await client.query(sql, { database: 'bank', parameters, timeoutMs: 120_000 })
    let rows = 0
    for await (const row of result.rows()) if ('id' in row) rows++
    return rows
  }
}

async function readAccount(way: Way): Promise<void> {
  const id = 1 + Math.floor(Math.random() * ACCOUNTS)
  const rows = await way('SELECT * FROM accounts WHERE id = $1', [id])
  if (rows !== 1) throw new Error(`account ${id} has ${rows} rows`)
}

async function perSecond(way: Way): Promise<number> {
  const startedMs = performance.now()
  let reads = 0
  const readAll = async (): Promise<void> => {
    for (; performance.now() < startedMs + ROUND_MS; reads++) await readAccount(way)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, readAll))
  return (1000 * reads) / (performance.now() - startedMs)
}

async function megabytesPerSecond(way: Way): Promise<number> {
  const ms = await timeMs(async () => {
    const rows = await way('SELECT * FROM large', [])
    if (rows !== LARGE_ROWS) throw new Error(`the result has ${rows} of ${LARGE_ROWS} rows`)
  })
  return (1000 * megabytes) / ms
}

const MEASURES = [
  [`${IN_FLIGHT} in flight`, '/s', perSecond],
  ['one query', 'ms', (way: Way) => timeMs(() => readAccount(way), 500)],
  ['a large result', 'MB/s', megabytesPerSecond],
] as const

await runBesideRelease(flags, async (checkouts, cleanUp) => {
  const server = await TestServer.create(['shared_buffers = 256MB', 'max_connections = 100'])
  cleanUp.defer(() => server.remove())
  await server.sql(SCHEMA)
  await server.sql('VACUUM ANALYZE')
  const pooling = ['pool_mode = transaction', `default_pool_size = ${CONNECTIONS}`]
  const bouncer = await TestBouncer.start(server, pooling)
  cleanUp.defer(() => bouncer.remove())
  const [direct, pooled] = [throughPg(server, cleanUp), throughPg(bouncer, cleanUp)]
  const url = `postgres://mesh@/postgres?host=${server.folder}&port=${server.port}`
  const databaseArgs = ['--db', `bank=${url}&connections=${CONNECTIONS}`]
  const sites = await startBoth(checkouts, async (checkout) => {
    const mesh = await TestMesh.create()
    cleanUp.defer(() => mesh.stop())
    const beside = await mesh.start('beside', { checkout, databaseArgs })
    const seeds = (await beside.ready()).tcpMultiaddrs
    const entry = await mesh.start('entry', { checkout, seeds, databaseArgs: [] })
    const local = throughLibrary(await connectTo(beside, checkout, cleanUp))
    const forwarded = throughLibrary(await connectTo(entry, checkout, cleanUp))
    const query = ['db:query', 'bank', 'SELECT 1']
    await until('a forwarded query', async () => (await entry.rdb(query)).code === 0)
    return { local, forwarded }
  })
  const row = rowsOf(sites)
  return MEASURES.flatMap(([name, unit, measure]) => [
    row(`${name}, the server's node`, unit, ({ local }) => measure(local), {
      pg: () => measure(direct),
      PgBouncer: () => measure(pooled),
    }),
    row(`${name}, another node`, unit, ({ forwarded }) => measure(forwarded)),
  ])
})
