/** The tables `clients` and `pools`, `rdb clients:end`, `rdb db:pause` and `rdb db:resume`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../../src/client/connect.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

type Row = Record<string, unknown>

const INSERT = 'INSERT INTO items VALUES (1)'
const SOON = { timeout: 15_000 }

describe.skipIf(postgresBin === null)('seeing and steering clients', () => {
  let server: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let beside: NodeProcess
  let entry: NodeProcess
  const clients: pg.Client[] = []

  async function start(name: string, flags: readonly string[] = []): Promise<NodeProcess> {
    const node = await mesh.start(name, {
      seeds: mesh.nodes[0]?.runtime?.tcpMultiaddrs.slice(0, 1) ?? [],
      args: ['--postgres-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'],
      databaseArgs: flags,
    })
    await node.ready()
    await node.drill(10, 10)
    await portOf(node)
    return node
  }

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(`CREATE ROLE ann LOGIN PASSWORD 'secret';
      CREATE TABLE items (id int); GRANT ALL ON items TO ann`)
    await server.allow([
      'host all,replication mesh 127.0.0.1/32 trust',
      'host all all 127.0.0.1/32 scram-sha-256',
    ])
    replica = await TestServer.replicaOf(server)
    mesh = await TestMesh.create()
    const url = (hosts: string): string => `postgres://mesh@${hosts}/postgres?sslmode=disable`
    const host = `127.0.0.1:${server.port}`
    beside = await start('beside', [
      ...['--db', `shop=${url(host)}&roles=server`],
      ...['--db', `small=${url(host)}&connections=1`],
      ...['--db', `listed=${url(`${host},127.0.0.1:${replica.port}`)}&servers=all`],
    ])
    entry = await start('entry')
    await mesh.untilAllSee([beside, entry])
  })
  afterEach(async () => {
    for (const { database } of (await beside.status()).pauses ?? [])
      await beside.rdbHere(['db:resume', database])
    await Promise.all(clients.splice(0).map((client) => client.end()))
    await server.sql('DELETE FROM items')
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all([server.remove(), replica.remove()])
  })

  async function portOf(node: NodeProcess): Promise<number> {
    const address = await until('the port', async () => (await node.status()).postgres)
    return Number(address.split(':')[1])
  }

  async function logIn(
    node: NodeProcess,
    name: string,
    database = 'shop',
    user = 'ann',
  ): Promise<pg.Client> {
    const address = { host: '127.0.0.1', port: await portOf(node), database }
    const client = new pg.Client({
      ...address,
      user,
      password: 'secret',
      application_name: name,
    })
    client.on('error', () => undefined)
    await client.connect()
    clients.push(client)
    return client
  }

  async function rows(sql: string): Promise<Row[]> {
    const { stdout, stderr } = await beside.rdbHere([
      'db:query',
      'reedbase',
      sql,
      '--format',
      'json',
    ])
    expect(stderr).toBe('')
    return JSON.parse(stdout) as Row[]
  }

  const pause = (...flags: string[]) => beside.rdbHere(['db:pause', 'shop', ...flags])
  const isPaused = async (node: NodeProcess) => (await node.status()).pauses?.length === 1
  const count = (): Promise<string> => server.sql('SELECT count(*) FROM items')
  const untilWaiting = (node: NodeProcess, waiting: number): Promise<void> =>
    expect.poll(async () => (await node.status()).pauses?.[0]?.waiting, SOON).toBe(waiting)

  it('shows who waits for a full pool, and ends the client that fills it', async () => {
    const holder = await logIn(entry, 'holder', 'small', 'mesh')
    const waiter = await logIn(beside, 'waiter', 'small', 'mesh')
    await logIn(entry, 'other')
    await holder.query(`BEGIN; ${INSERT}`)
    const answer = waiter.query('SELECT 1')
    const shown = await rows('FROM clients ORDER BY application')
    expect(shown).toMatchObject([
      { node: 'entry', database: 'small', role: 'mesh', state: 'idle in transaction' },
      { node: 'entry', database: 'shop', state: 'idle', waiting_ms: null },
      { node: 'beside', state: 'waiting', waiting_ms: expect.any(Number) },
    ])
    expect(shown[0]?.['address']).toMatch(/^127\.0\.0\.1:\d+$/)
    expect(
      await rows(
        "SELECT node, role, active::INT a, waiting::INT w FROM pools WHERE database = 'small'",
      ),
    ).toEqual([{ node: 'beside', role: 'mesh', a: 1, w: 1 }])
    const metrics = await (await fetch(`${(await beside.status()).http}/metrics`)).text()
    expect(metrics).toContain('reedbase_postgres_clients_waiting{database="small"} 1')
    expect(metrics).toMatch(/pool_connections{database="small",server="[^"]+",state="active"} 1/)
    await expect
      .poll(() => rows("SELECT subject FROM alerts WHERE rule = 'clientWait'"), SOON)
      .toEqual([{ subject: 'small' }])

    const ended = once(holder, 'error')
    const id = String(shown[0]?.['id'])
    expect(await beside.rdbHere(['clients:end', id])).toMatchObject({ code: 0 })
    expect(await ended).toMatchObject([{ code: '57P01' }])
    await answer
    expect(await count()).toBe('0')
    expect((await beside.rdbHere(['clients:end', id])).stderr).toContain(
      `no client has the ID ${id}`,
    )
  })

  it('stops the running statement of a client that it ends', async () => {
    const answer = (await logIn(entry, 'asleep')).query('SELECT pg_sleep(100)').catch(String)
    const asleep = () =>
      server.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
    await expect.poll(asleep, SOON).toBe('1')
    const [{ id } = {}] = await rows("FROM clients WHERE state = 'active'")
    const { stdout } = await beside.rdbHere(['clients:end', String(id), '--json'])
    expect(JSON.parse(stdout)).toMatchObject({ id, node: 'entry', application: 'asleep' })
    expect(await answer).toContain('administrator command')
    await expect.poll(asleep, SOON).toBe('0')
  })

  it('shows a login that waits for the limit of its role', async () => {
    await server.sql("CREATE ROLE bob LOGIN CONNECTION LIMIT 1 PASSWORD 'secret'")
    const holder = await logIn(beside, 'holder', 'shop', 'bob')
    await holder.query('BEGIN')
    const late = logIn(entry, 'late', 'shop', 'bob').then((client) => client.query('SELECT 1'))
    await expect
      .poll(() => rows("SELECT role, application FROM clients WHERE state = 'waiting'"), SOON)
      .toEqual([{ role: 'bob', application: 'late' }])
    await holder.query('COMMIT')
    await late
  })

  it('hides the clients and roles of others from a client that may not monitor', async () => {
    await (await logIn(beside, 'proved')).query('SELECT 1')
    await logIn(entry, 'elsewhere', 'small', 'mesh')
    const reader = await logIn(beside, 'reader', 'reedbase')
    expect((await reader.query('SELECT application, state FROM clients')).rows).toEqual([
      { application: 'reader', state: 'active' },
    ])
    expect((await reader.query('SELECT DISTINCT role FROM pools')).rows).toEqual([{ role: null }])
  })

  it('holds every way in for over 30 s, while the server restarts', async () => {
    const open = [await logIn(beside, 'open'), await logIn(entry, 'open')]
    for (const client of open) await client.query("SET work_mem = '7MB'")
    const library = await connect({ dataDir: entry.dataDir })
    expect(await pause()).toMatchObject({ code: 0 })
    expect(await server.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = 'ann'")).toBe(
      '0',
    )
    await server.stop('fast')
    const answers = Promise.all([
      fetch(`${(await entry.status()).http}/api/v1/query`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ database: 'shop', sql: INSERT }),
      }),
      entry.rdbHere(['db:query', 'shop', INSERT]),
      beside.rdbHere(['db:query', 'shop', '--transaction', INSERT]),
      library.query(INSERT, { database: 'shop' }),
      ...open.map((client) => client.query(INSERT)),
      ...[beside, entry].map(async (node) => (await logIn(node, 'late')).query(INSERT)),
    ])
    await expect
      .poll(() => rows("SELECT role FROM clients WHERE state = 'paused' AND waiting_ms > 35000"), {
        timeout: 50_000,
        interval: 3_000,
      })
      .toEqual(Array(4).fill({ role: 'ann' }))
      .finally(() => server.start())
    expect(await entry.rdbHere(['db:resume', 'shop'])).toMatchObject({ code: 0 })
    expect((await answers).slice(0, 3)).toMatchObject([{ status: 200 }, { code: 0 }, { code: 0 }])
    expect(await count()).toBe('8')
    for (const client of open)
      expect((await client.query('SHOW work_mem')).rows).toEqual([{ work_mem: '7MB' }])
    await library.close()
  })

  it('lets transactions and pinned sessions go on, and names them', async () => {
    const busy = await logIn(entry, 'busy\u001b[2J')
    const pinned = await logIn(beside, 'pinned')
    await busy.query(`BEGIN; ${INSERT}`)
    await pinned.query('CREATE TEMP TABLE mine ()')
    const { code, stdout } = await pause('--timeout', '1s')
    expect(code).toBe(1)
    expect(stdout).toMatch(/idle, pinned[^]*busy.*idle in transaction/)
    expect(stdout).not.toContain('\u001b')
    expect((await entry.rdbHere(['status'])).stdout).toMatch(/Paused: +shop/)
    await busy.query('COMMIT')
    await pinned.query('SELECT FROM mine')
    await pinned.end()
    expect(await pause()).toMatchObject({ code: 0 })
  })

  it('lets a transaction move from a replica to the primary', async () => {
    const client = await until('a transaction at the replica', async () => {
      const one = await logIn(beside, 'moving', 'listed')
      await one.query('BEGIN; SELECT FROM items')
      const sql = "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'"
      if ((await replica.sql(sql)) === '1') return one
      await one.end()
      return null
    })
    expect(await beside.rdbHere(['db:pause', 'listed', '--timeout', '1s'])).toMatchObject({
      code: 1,
    })
    await client.query(`${INSERT}; COMMIT`)
    expect(await beside.rdbHere(['db:pause', 'listed'])).toMatchObject({ code: 0 })
  })

  it('stops clients that never rest, and loses none of their writes', async () => {
    const busy = await Promise.all([beside, entry, beside, entry].map((at) => logIn(at, 'busy')))
    const stop = new AbortController()
    let written = 0
    const runs = busy.map(async (client) => {
      for (; !stop.signal.aborted; written++)
        for (const sql of ['BEGIN', INSERT, 'COMMIT']) await client.query(sql)
    })
    expect(await pause()).toMatchObject({ code: 0 })
    const before = await count()
    for (const node of [beside, entry]) await untilWaiting(node, 2)
    expect(await count()).toBe(before)
    await server.stop('fast')
    await server.start()
    stop.abort()
    await beside.rdbHere(['db:resume', 'shop'])
    await Promise.all(runs)
    expect(await count()).toBe(String(written))
  })

  it.each(['SIGINT', 'SIGKILL'] as const)('drops the held write of psql at %s', async (signal) => {
    const url = `postgres://ann:secret@127.0.0.1:${await portOf(beside)}/shop`
    const psql = spawn(join(postgresBin as string, 'psql'), ['-X', url])
    psql.stdin.write('SELECT 1;\n')
    await once(psql.stdout, 'data')
    await pause()
    psql.stdin.end(`${INSERT};\n`)
    await untilWaiting(beside, 1)
    psql.kill(signal)
    expect(await text(psql.stderr)).toContain(signal === 'SIGINT' ? 'canceling statement' : '')
    await untilWaiting(beside, 0)
    await beside.rdbHere(['db:resume', 'shop'])
    expect(await count()).toBe('0')
  })

  it("keeps to a caller's own timeout, and ends by itself", async () => {
    await pause()
    const { stderr } = await entry.rdbHere(['db:query', 'shop', INSERT, '--timeout', '2s'])
    expect(stderr).toContain('shop is paused')
    await pause('--for', '2s')
    await (await logIn(entry, 'patient')).query(INSERT)
    expect(await count()).toBe('1')
    expect(await entry.log()).toContain('The pause of shop has run out')
  })

  it('pauses and resumes all PostgreSQL databases for *', async () => {
    const paused = async () =>
      (await beside.status()).pauses?.map(({ database }) => database).sort()
    const holder = await logIn(beside, 'holder', 'small', 'mesh')
    await holder.query(`BEGIN; ${INSERT}`)
    const held = await entry.rdbHere(['db:pause', '*', '--timeout', '1s'])
    expect([held.code, held.stdout]).toEqual([1, expect.stringMatching(/holder.*db:resume '\*'/s)])
    expect(await paused()).toEqual(['listed', 'shop', 'small'])
    await holder.query('COMMIT')
    expect(await entry.rdbHere(['db:pause', '*'])).toMatchObject({ code: 0 })
    expect(await entry.rdbHere(['db:resume', '*'])).toMatchObject({ code: 0 })
    expect(await paused()).toEqual([])
  })

  it('refuses other databases', async () => {
    await beside.rdbHere(['db:create', 'duck'])
    expect((await beside.rdbHere(['db:pause', 'duck'])).stderr).toContain(
      'is no PostgreSQL database',
    )
    expect((await beside.rdbHere(['db:pause', 'shp'])).stderr).toContain('shp')
    expect(await isPaused(beside)).toBe(false)
  })

  it('tells a node of the pause and the resume that it has missed', async () => {
    await pause()
    let late = await start('late')
    await expect.poll(() => isPaused(late), SOON).toBe(true)
    await late.rdbHere(['leave'])
    await beside.rdbHere(['db:resume', 'shop'])
    late = await start('late')
    await expect.poll(() => isPaused(late), SOON).toBe(false)
    await late.rdbHere(['leave'])
  })

  it("holds a login while the database's only node is away", async () => {
    const flags = ['--db', `lone=postgres://mesh@127.0.0.1:${server.port}/postgres?roles=server`]
    const lone = await start('lone', flags)
    await mesh.untilAllSee([beside, entry, lone])
    await lone.rdbHere(['db:pause', 'lone'])
    await lone.rdbHere(['leave'])
    const late = logIn(entry, 'late', 'lone')
    await untilWaiting(entry, 1)
    const back = await start('lone', flags)
    await mesh.untilAllSee([beside, entry, back])
    await back.rdbHere(['db:resume', 'lone'])
    expect((await (await late).query('SELECT user')).rows).toEqual([{ user: 'ann' }])
    await back.rdbHere(['leave'])
  })

  it('obeys only peers.settings, and keeps its own pause over a restart', async () => {
    const flags = ['--peers-settings', 'none']
    let closed = await start('closed', flags)
    await mesh.untilAllSee([beside, entry, closed])
    const client = await logIn(closed, 'safe')
    const { stdout } = await closed.rdbHere(['db:query', 'reedbase', 'SELECT id FROM clients'])
    const { id } = JSON.parse(stdout) as { id: string }
    expect(await rows('FROM clients')).toEqual([])
    expect((await beside.rdbHere(['clients:end', id])).stderr).toContain('peers.settings')
    expect(await pause('--timeout', '1s')).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/closed: .*peers\.settings/),
    })
    await client.query('SELECT 1')
    await closed.rdbHere(['db:pause', 'shop'])
    await closed.rdbHere(['leave'])
    closed = await start('closed', flags)
    expect(await isPaused(closed)).toBe(true)
  })
})
