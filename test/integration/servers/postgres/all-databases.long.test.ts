/** The entry `*`: all databases of a server, also those that are created and dropped later. */
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../../src/index.ts'
import { freePort } from '../../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

interface Node {
  readonly process: NodeProcess
  readonly port: number
}

async function start(
  mesh: TestMesh,
  name: string,
  databaseArgs: string[],
  seed?: Node,
): Promise<Node> {
  const process = await mesh.start(name, {
    seeds: (await seed?.process.ready())?.tcpMultiaddrs.slice(0, 1) ?? [],
    // The bursts of clients can stall a node on a busy host. It must not count as failed for that.
    args: ['--postgres-listen', '127.0.0.1:0', '--membership-suspicion-multiplier', '60'],
    databaseArgs,
  })
  await process.ready()
  await process.drill(10, 10)
  const address = await until('the listener', async () => (await process.status()).postgres)
  return { process, port: Number(address.split(':')[1]) }
}

async function connect({ port }: Pick<Node, 'port'>, database: string): Promise<pg.Client> {
  const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'app', password: 'pw' })
  client.on('error', () => undefined)
  await client.connect()
  return client
}

/** Runs statements in a new session, and returns the first value of the last. */
async function run(
  at: Pick<Node, 'port'>,
  database: string,
  ...statements: string[]
): Promise<unknown> {
  const client = await connect(at, database)
  try {
    let value: unknown
    for (const text of statements)
      value = (await client.query({ text, rowMode: 'array' })).rows[0]?.[0]
    return value
  } finally {
    await client.end()
  }
}

async function tool({ port }: Node, name: string, ...args: string[]): Promise<string> {
  const env = { PGHOST: '127.0.0.1', PGPORT: String(port), PGUSER: 'app', PGPASSWORD: 'pw' }
  return (await promisify(execFile)(join(postgresBin as string, name), args, { env })).stdout
}

async function createServer(): Promise<TestServer> {
  const server = await TestServer.create(['max_connections = 100'])
  await server.sql("CREATE ROLE app LOGIN CREATEDB PASSWORD 'pw' IN ROLE pg_signal_backend")
  await server.sql(
    'CREATE ROLE node LOGIN CREATEDB IN ROLE pg_monitor; GRANT SELECT ON pg_shadow TO node',
  )
  await server.allow([
    'host all app 127.0.0.1/32 scram-sha-256',
    'host all,replication all 127.0.0.1/32 trust',
  ])
  return server
}

const NAME = 'SELECT current_database()'

describe.skipIf(postgresBin === null).each(['node', 'server'])('* with roles=%s', (roles) => {
  const places = ['primary', 'replica', 'entry', 'list'] as const
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let nodes: Record<(typeof places)[number], Node>
  const all = (server: TestServer): string[] => [
    '--db',
    `*=postgres://node@127.0.0.1:${server.port}/postgres?roles=${roles}`,
  ]
  const startList = (): Promise<Node> =>
    start(mesh, 'list', ['--config', join(mesh.folder, 'list.yaml')])
  const remembered = ({ process }: Node): Promise<string> =>
    readFile(join(process.dataDir, 'primaries.json'), 'utf8')

  beforeAll(async () => {
    primary = await createServer()
    for (const name of ['shop', 'alias', '"my.app"']) await primary.sql(`CREATE DATABASE ${name}`)
    replica = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
    const url = `postgres://node@127.0.0.1:${replica.port},127.0.0.1:${primary.port}/postgres?servers=all&roles=${roles}`
    await writeFile(
      join(mesh.folder, 'list.yaml'),
      `databases:\n  '*': ${url}\n  alias: ${primary.url('shop')}\n`,
    )
    const first = await start(mesh, 'primary', all(primary))
    nodes = {
      primary: first,
      replica: await start(mesh, 'replica', all(replica), first),
      entry: await start(mesh, 'entry', [], first),
      list: await startList(),
    }
    await mesh.untilAllSee(mesh.nodes.slice(0, 3))
  })
  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  it.each(places)('creates, copies, renames and drops databases at the %s node', async (place) => {
    const node = nodes[place]
    expect(await tool(node, 'psql', '-Xl')).toContain('shop')
    await expect(connect(node, 'test_a')).rejects.toMatchObject({ code: '3D000' })
    await tool(node, 'createdb', 'test_a')
    await run(node, 'test_a', 'CREATE TABLE t AS SELECT 7 AS n')
    // Every node now has idle connections to it.
    for (const other of Object.values(nodes)) await run(other, 'test_a', 'UPDATE t SET n = n + 1')
    await tool(node, 'createdb', '-T', 'test_a', 'test_b')
    expect(await run(node, 'test_b', 'UPDATE t SET n = n RETURNING n')).toBe(11)
    await run(node, 'postgres', 'DROP DATABASE test_a', 'ALTER DATABASE test_b RENAME TO test_a')
    expect(await run(node, 'test_a', 'DELETE FROM t RETURNING n')).toBe(11)
    await run(node, 'postgres', 'DROP DATABASE test_a WITH (FORCE)', 'CREATE DATABASE test_a')
    expect(await run(node, 'test_a', "CREATE TABLE t AS SELECT 'new' AS n", 'TABLE t')).toBe('new')
    await tool(node, 'dropdb', 'test_a')
    await expect(connect(node, 'test_a')).rejects.toMatchObject({ code: '3D000' })
  })

  it('fails the next statement of a session whose database was dropped', async () => {
    await primary.sql('CREATE DATABASE test_c')
    const clients = await Promise.all(places.map((place) => connect(nodes[place], 'test_c')))
    for (const client of clients) await client.query('SELECT 1')
    await primary.sql('DROP DATABASE test_c')
    const startedMs = performance.now()
    const codes = clients.map((client) =>
      client
        .query('CREATE TABLE t ()')
        .catch(({ code }: pg.DatabaseError) => code)
        .finally(() => client.end()),
    )
    // A replica ends the sessions of a dropped database with 57P04.
    for (const code of await Promise.all(codes)) expect(['3D000', '57P04']).toContain(code)
    expect(performance.now() - startedMs).toBeLessThan(15_000)
  })

  it('keeps nothing of dropped databases', async () => {
    for (const node of Object.values(nodes)) {
      await expect.poll(() => remembered(node)).not.toContain('test_')
      expect((await node.process.rdbHere(['db:databases'])).stdout).not.toContain('test_')
      expect(JSON.stringify((await node.process.status()).alerts)).not.toContain('test_')
    }
  })

  it('prefers a database that is named explicitly', async () => {
    expect(await run(nodes.list, 'alias', NAME)).toBe('shop')
    expect((await nodes.list.process.rdbHere(['db:unregister', 'shop'])).stderr).toContain(
      'entry *',
    )
    await nodes.list.process.json(['db:register', 'template1', primary.url('shop'), '--no-save'])
    expect(await run(nodes.list, 'template1', NAME)).toBe('shop')
  })

  it.each(places)('explains at the %s node why a database is not served', async (place) => {
    await expect(connect(nodes[place], 'my.app')).rejects.toMatchObject({
      code: '42602',
      hint: expect.stringContaining('--db'),
    })
    await expect(connect(nodes[place], 'template0')).rejects.toMatchObject({ code: '42501' })
  })

  it('serves a new database to the library at once', async () => {
    const node = await createNode({
      dataDir: join(mesh.folder, 'library'),
      listen: '127.0.0.1:0',
      databases: { '*': primary.url() },
    })
    onTestFinished(() => node.stop('the test has ended'))
    await primary.sql('CREATE DATABASE fresh')
    await node.query('CREATE TABLE t ()', { database: 'fresh' })
    expect(await primary.sql('SELECT count(*) FROM t', 'fresh')).toBe('0')
  })

  it('starts while the servers are down, and remembers their primary', async () => {
    const primaryOfShop = async (): Promise<unknown> =>
      (JSON.parse(await remembered(nodes.list)) as { databases: { shop: unknown } }).databases.shop
    const before = await primaryOfShop()
    await nodes.list.process.rdbHere(['leave'])
    await until('the exit', () => nodes.list.process.hasExited)
    await replica.stop()
    await primary.stop('fast')
    nodes.list = await startList()
    await expect(connect(nodes.list, 'shop')).rejects.toMatchObject({ code: '57P03' })
    await expect(connect(nodes.entry, 'other')).rejects.toMatchObject({ code: '57P03' })
    await primary.start()
    await expect.poll(() => run(nodes.list, 'shop', NAME)).toBe('shop')
    expect(await primaryOfShop()).toEqual(before)
    await expect(connect(nodes.entry, 'other')).rejects.toMatchObject({ code: '3D000' })
  })
})

describe.skipIf(postgresBin === null)('50 databases, three nodes and max_connections = 100', () => {
  const names = Array.from({ length: 50 }, (_, index) => `tenant_${index}`)
  const CONNECTIONS = `SELECT count(*)::int FROM pg_stat_activity WHERE datname IS NOT NULL AND pid <> pg_backend_pid() AND usename IS NOT NULL`
  let server: TestServer

  beforeAll(async () => {
    server = await createServer()
    await server.sql('CREATE TABLE t (n int); GRANT ALL ON t TO PUBLIC', 'template1')
    for (const name of names) await server.sql(`CREATE DATABASE ${name} STRATEGY file_copy`)
  })
  afterAll(() => server.remove())

  it.each(['node', 'server'])(
    'refuses no client with roles=%s, nor a direct one',
    async (roles) => {
      const mesh = await TestMesh.create()
      onTestFinished(() => mesh.stop())
      const entry = (name: string, database = name): string[] => [
        '--db',
        `${name}=postgres://node@127.0.0.1:${server.port}/${database}?roles=${roles}`,
      ]
      const failures: unknown[] = []
      const fail = (error: Error): number => failures.push(error.message)
      let peak = 0
      let isDone = false
      const direct = (async (): Promise<void> => {
        while (!isDone) {
          await run(server, 'postgres', 'SELECT pg_sleep(0.05)', CONNECTIONS).then(
            (count) => (peak = Math.max(peak, Number(count))),
            (error: Error) => failures.push(`directly: ${error.message}`),
          )
        }
      })()
      try {
        const first = await start(mesh, 'a', entry('*', 'postgres'))
        const nodes = [
          first,
          await start(mesh, 'b', entry('*', 'postgres'), first),
          await start(
            mesh,
            'c',
            names.flatMap((name) => entry(name)),
            first,
          ),
        ]
        await mesh.untilAllSee(mesh.nodes)
        expect(peak).toBeLessThan(10)
        await expect.poll(() => server.sql(`${CONNECTIONS} AND usename = 'node'`)).toBe('3')
        for (let burst = 0; burst < 3; burst++) {
          const clients = [...nodes, ...nodes].flatMap((node) =>
            names.map(async (name) => {
              const work = ['BEGIN', 'INSERT INTO t VALUES (1)', 'SELECT pg_sleep(0.02)', 'COMMIT']
              expect(await run(node, name, ...work, 'SELECT count(*) FROM t', NAME)).toBe(name)
            }),
          )
          await Promise.all(clients.map((client) => client.catch(fail)))
        }
      } finally {
        isDone = true
        await direct
      }
      expect([...new Set(failures)]).toEqual([])
    },
  )
})

it('has the doctor warn of a * that serves nothing', async ({ onTestFinished }) => {
  const mesh = await TestMesh.create()
  onTestFinished(() => mesh.stop())
  const node = await start(mesh, 'a', [
    '--db',
    `*=postgres://node@127.0.0.1:${await freePort()}/postgres`,
  ])
  expect((await node.process.rdbHere(['doctor'])).stdout).toContain(
    'the entry * serves no database',
  )
})
