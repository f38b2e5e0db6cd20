/** With default settings, a read through any node answers as the primary would, or a failover. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { freeze } from '../../../scripts/bench/trouble/processes.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SCHEMA = `CREATE TABLE counter AS SELECT 0 AS n;
  CREATE VIEW prices AS SELECT n * 0 + current_setting('app.vat')::int AS vat FROM counter;
  CREATE FUNCTION setting_of(key text) RETURNS text STABLE LANGUAGE sql
    AS $$ SELECT current_setting('app.' || key) $$;
  CREATE ROLE charts LOGIN PASSWORD 'secret'; GRANT SELECT ON counter TO charts;
  ALTER ROLE charts SET reedbase.consistency = 'eventual';
  ALTER ROLE charts SET reedbase.route = 'nowhere';
  ALTER ROLE charts IN DATABASE postgres SET reedbase.consistency = 'node'`
const COUNTER = 'SELECT n FROM counter'
const PORT = 'SELECT inet_server_port() FROM counter'
const NAMES = ['primary', 'near', 'far', 'app'] as const
type Name = (typeof NAMES)[number]

describe.skipIf(postgresBin === null)('reads with default settings', () => {
  const servers = {} as Record<Exclude<Name, 'app'>, TestServer>
  const nodes = {} as Record<Name, { node: NodeProcess; port: number }>
  const sessions: pg.Client[] = []
  let mesh: TestMesh

  async function open(name: Name, config: pg.ClientConfig = {}) {
    const login = { host: '127.0.0.1', port: nodes[name].port, database: 'shop', user: 'mesh' }
    const session = new pg.Client({ ...login, ...config })
    sessions.push(session.on('error', () => undefined))
    await session.connect()
    /** Returns the first value, or the error's message. */
    return (text: string): Promise<string> =>
      session.query<unknown[]>({ text, rowMode: 'array' }).then(
        ({ rows }) => String(rows[0]?.[0]),
        (error: unknown) => (error as Error).message,
      )
  }
  async function openAtReplica(name: 'near' | 'far') {
    const ask = await open(name)
    await until('a read at the replica', async () => +(await ask(PORT)) === servers[name].port)
    return ask
  }
  async function pauseReplay(name: 'near' | 'far', undo: AsyncDisposableStack) {
    await servers[name].sql('SELECT pg_wal_replay_pause()')
    undo.defer(async () => void (await servers[name].sql('SELECT pg_wal_replay_resume()')))
    await until('the pause', () => servers[name].isReplayPaused())
  }
  /** Commits past the nodes, and waits until both replicas have received that. */
  async function count(): Promise<string> {
    await servers.primary.sql('UPDATE counter SET n = n + 1')
    const lsn = await servers.primary.sql('SELECT pg_current_wal_insert_lsn()')
    const received = `SELECT pg_last_wal_receive_lsn() >= '${lsn}'`
    for (const replica of [servers.near, servers.far])
      await until('the log to arrive', async () => (await replica.sql(received)) === 't')
    return await servers.primary.sql(COUNTER)
  }
  const pidOf = async ({ data }: TestServer) =>
    Number.parseInt(await readFile(join(data, 'postmaster.pid'), 'utf8'))

  beforeAll(async () => {
    servers.primary = await TestServer.create([
      'autovacuum = off',
      'app.vat = 21',
      'app.unit = 1',
      'app.first = 1',
      'app.late = 1',
    ])
    await servers.primary.allow([
      'host all,replication mesh 127.0.0.1/32 trust',
      'host all all 127.0.0.1/32 scram-sha-256',
    ])
    await servers.primary.sql(SCHEMA)
    for (const name of ['near', 'far'] as const)
      servers[name] = await TestServer.replicaOf(servers.primary, [
        'app.vat = 19',
        'app.unit = 2',
        'app.first = 2',
        'app.late = 2',
      ])
    mesh = await TestMesh.create()
    const seeds: string[] = []
    for (const name of NAMES) {
      const port = await freePort()
      const node = await mesh.start(name, {
        seeds: seeds.slice(0, 1),
        args: ['--postgres-listen', `127.0.0.1:${port}`],
        databaseArgs:
          name === 'app'
            ? []
            : ['--db', `shop=${servers[name].url('postgres', '?sslmode=disable')}`],
      })
      seeds.push(...(await node.ready()).tcpMultiaddrs)
      await node.drill(10, 10)
      nodes[name] = { node, port }
    }
    await mesh.untilAllSee(mesh.nodes)
  })
  afterEach(() => Promise.all(sessions.splice(0).map((session) => session.end())))
  afterAll(async () => {
    await mesh.stop()
    await Promise.all(Object.values(servers).map((server) => server.remove()))
  })

  it('see each write through another node', async () => {
    const [write, read] = [await openAtReplica('far'), await openAtReplica('near')]
    for (let round = 0; round < 100; round++) {
      const written = await write('UPDATE counter SET n = n + 1 RETURNING n')
      expect(await read(COUNTER)).toBe(written)
    }
  })

  it('see a new table in the statistics of a replica that lags', async () => {
    const ask = await openAtReplica('near')
    await using undo = new AsyncDisposableStack()
    await pauseReplay('near', undo)
    await servers.primary.sql('CREATE TABLE fresh ()')
    expect(await ask("SELECT relname FROM pg_stat_user_tables WHERE relname = 'fresh'")).toBe(
      'fresh',
    )
  })

  it("compute with the primary's custom settings, and stay at the replica if they name them", async () => {
    const ask = await openAtReplica('near')
    const withPort = (value: string, from = 'counter') =>
      ask(`SELECT ${value} || ' at ' || inet_server_port() FROM ${from}`)
    expect(await withPort('vat', 'prices')).toMatch(/^21 at/)
    expect(await withPort("current_setting('app.unit')")).toMatch(/^1 at/)
    expect(await ask('SHOW app.unit')).toBe('1')
    const atReplica = `21 at ${servers.near.port}`
    await until('the replica', async () => (await withPort('vat', 'prices')) === atReplica)
    expect(await withPort("setting_of('vat')")).toBe(`21 at ${servers.primary.port}`)
  })

  it("get the primary's value at the first use of a setting, also in an open transaction", async () => {
    const [ask, inBlock] = [await openAtReplica('near'), await openAtReplica('near')]
    await inBlock('BEGIN READ ONLY')
    await inBlock(COUNTER)
    expect(await ask("SELECT current_setting('app.first') FROM counter")).toBe('1')
    expect(await inBlock("SELECT current_setting('app.late') FROM counter")).toBe('1')
  })

  it.each(['near', 'app'] as const)("follow the role's settings at the node %s", async (name) => {
    const shown = 'SHOW reedbase.consistency'
    const ask = await open(name, { user: 'charts', password: 'secret' })
    expect([await ask(shown), await ask('SHOW reedbase.route')]).toEqual(['node', ''])
    await ask("SET reedbase.consistency = 'strong'")
    expect(await ask(shown)).toBe('strong')
    await ask('RESET reedbase.consistency')
    expect(await ask(shown)).toBe('node')
    const options = '-c reedbase.consistency=strong'
    expect(await (await open(name, { user: 'charts', password: 'secret', options }))(shown)).toBe(
      'strong',
    )
  })

  it.each(['server', 'node'])("go on while the primary's %s is frozen", async (what) => {
    const ask = await openAtReplica('near')
    const counted = await count()
    await using undo = new AsyncDisposableStack()
    freeze(
      what === 'node' ? (nodes.primary.node.child.pid as number) : await pidOf(servers.primary),
      undo,
    )
    const login = { user: 'charts', password: 'secret', connectionTimeoutMillis: 20_000 }
    await open('near', login)
    for (let reads = 0; reads < 3; reads++) expect(await ask(COUNTER)).toBe(counted)
    expect(await (await open('near'))(COUNTER)).toBe(counted)
  })

  it('see what a failover would keep while the primary is down, unless they are strong', async () => {
    const asks = [await openAtReplica('near'), await open('app')]
    await using undo = new AsyncDisposableStack()
    await pauseReplay('near', undo)
    const counted = await count()
    await servers.primary.stop()
    undo.defer(() => servers.primary.start())
    for (const ask of asks) expect(await ask(COUNTER)).toBe(counted)
    const inBlock = await open('near')
    await inBlock('BEGIN READ ONLY')
    expect(await inBlock(COUNTER)).toBe(counted)
    const strong = await open('far', { options: '-c reedbase.consistency=strong' })
    expect(await strong(COUNTER)).toMatch(/consistency=strong requires/)
  })

  it('are refused with the cause at a node that is cut off', async () => {
    const ask = await openAtReplica('near')
    await until('the primary', async () =>
      /^\d+$/.test(await ask(`/*+ rdb: consistency=strong */ ${COUNTER}`)),
    )
    await using undo = new AsyncDisposableStack()
    for (const name of ['primary', 'far', 'app'] as const)
      freeze(nodes[name].node.child.pid as number, undo)
    const counted = await count()
    expect(await ask(COUNTER)).toMatch(/cut off from the primary of shop/)
    await undo.disposeAsync()
    await until('reads to return', async () => (await ask(COUNTER)) === counted)
  })
})
