/** What sessions learn of their writes and positions when the primary fails, or waits. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SCHEMA = 'CREATE TABLE orders (id int); CREATE TABLE batch (line text)'
const COUNT = 'SELECT count(*)::int FROM orders'
const BRING = "SELECT set_config('reedbase.after', $1, true)"

async function open(port: number, database = 'shop', options = '') {
  const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh', options })
  const notices: string[] = []
  client.on('error', () => undefined).on('notice', ({ message = '' }) => notices.push(message))
  await client.connect()
  onTestFinished(() => client.end())
  const ask = async (text: string, ...values: unknown[]) =>
    [await client.query<unknown[]>({ text, values, rowMode: 'array' })].flat().at(-1)?.rows[0]?.[0]
  return Object.assign(ask, { notices })
}

/** A primary and its replica, each beside a node. Clients use the replica's. */
async function startMesh(standby = '', database = 'postgres') {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-failover-'))
  const primary = await TestServer.create()
  if (database !== 'postgres') await primary.sql(`CREATE DATABASE ${database}`)
  await primary.sql(SCHEMA, database)
  const replica = await TestServer.replicaOf(primary, ['cluster_name = near'])
  const nodes: OperatedNode[] = []
  onTestFinished(async () => {
    for (const node of nodes.toReversed()) await node.stop('the test is over')
    for (const server of [primary, replica]) await server.remove()
    await rm(folder, { recursive: true })
  })
  const waitFor = async (name: string) => {
    await primary.sql(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`)
    await primary.sql('SELECT pg_reload_conf()')
  }
  await waitFor(standby)
  const port = await freePort()
  for (const [name, server] of Object.entries({ one: primary, two: replica }))
    nodes.push(
      await createNode({
        ...{ name, dataDir: join(folder, name), listen: '127.0.0.1:0', cpuThreshold: 100 },
        ...{
          seeds: nodes[0]?.tcpMultiaddrs.slice(0, 1) ?? [],
          databases: { shop: server.url(database) },
        },
        ...(server === replica && { postgres: { listen: `127.0.0.1:${port}` } }),
      }),
    )
  const probe = await open(port, 'shop', '-c reedbase.consistency=strong')
  const untilWriter = () =>
    until('a primary', () => probe('SELECT count(*) FROM batch, txid_current()').catch(() => null))
  await untilWriter()
  const failOver = async (mode: 'fast' | 'immediate' = 'immediate') => {
    await primary.stop(mode)
    await replica.promote()
    await untilWriter()
  }
  return { primary, replica, port, node: nodes[1]!, failOver, waitFor }
}

describe.skipIf(postgresBin === null)('PostgreSQL sessions', () => {
  it('are told once of a lost write, and of no other', async () => {
    const { primary, replica, port, failOver } = await startMesh()
    const [kept, undone, lost, guest] = await Promise.all([1, 2, 3, 4].map(() => open(port)))
    await kept!('INSERT INTO orders VALUES (1)')
    const keptAt = await kept!('SHOW reedbase.position')
    await until('the replica', async () => (await replica.sql(COUNT)) === '1')
    await replica.sql("ALTER SYSTEM SET primary_conninfo = ''")
    await replica.sql('SELECT pg_reload_conf()')
    await until('the cut', async () => (await primary.sql('TABLE pg_stat_replication')) === '')
    await undone!('BEGIN; INSERT INTO orders VALUES (2); ROLLBACK')
    await lost!('INSERT INTO orders VALUES (3)')
    const lostAt = await lost!('SHOW reedbase.position')
    await guest!(BRING, lostAt)
    await failOver()

    expect([await kept!(COUNT), kept!.notices]).toEqual([1, []])
    expect(await undone!(COUNT)).toBe(1)
    const advice = { code: '58000', hint: expect.stringMatching(/write again/i) }
    await expect(lost!(COUNT)).rejects.toMatchObject(advice)
    expect(await lost!(COUNT)).toBe(1)
    for (const session of [guest!, await open(port)]) {
      await expect(session(BRING, lostAt)).rejects.toMatchObject(advice)
      expect(await session(BRING, keptAt)).toBe(keptAt)
    }
  })

  it('are told of no loss after a clean switchover amid their writes', async () => {
    const { port, failOver } = await startMesh()
    const writers = await Promise.all(Array.from({ length: 10 }, () => open(port)))
    const acknowledged = new Set<number>()
    const hints: unknown[] = []
    let [next, untilId] = [0, Infinity]
    const writing = writers.map(async (write) => {
      for (let id = next++; id < untilId; id = next++)
        await write('INSERT INTO orders VALUES ($1)', id).then(
          () => acknowledged.add(id),
          ({ hint }: pg.DatabaseError) => hints.push(hint),
        )
    })
    await until('some writes', () => acknowledged.size > 500)
    await failOver('fast')
    untilId = next + 100
    await Promise.all(writing)

    const kept = 'SELECT count(*)::int FROM orders WHERE id = ANY ($1)'
    for (const ask of writers) expect(await ask(kept, [...acknowledged])).toBe(acknowledged.size)
    expect(writers.flatMap(({ notices }) => notices)).toEqual([])
    expect(hints.join()).not.toMatch(/write again/i)
  })

  it('end for a dropped database only if it was there when they connected', async () => {
    const { primary, replica, port } = await startMesh('', 'store')
    const WHERE = 'SELECT inet_server_port(), count(*) FROM orders'
    const WRITE = 'INSERT INTO orders VALUES (1) RETURNING id'
    const old = await open(port)
    await until('a read at the replica', async () => (await old(WHERE)) === replica.port)
    const other = await open(port)
    await other(WRITE)
    await replica.sql('SELECT pg_wal_replay_pause()')
    await until('a pause', () => replica.isReplayPaused())
    await primary.sql('DROP DATABASE store WITH (FORCE)')
    await primary.sql('CREATE DATABASE store')
    await primary.sql(SCHEMA, 'store')
    await until('the new database', async () => {
      const write = await open(port)
      return await write(WRITE).catch(({ code }: pg.DatabaseError) => {
        expect(code).not.toBe('57P01')
        return null
      })
    })

    const [writer, idle] = [await open(port), await open(port)]
    for (const sql of [WRITE, 'SHOW work_mem', WRITE]) await writer(sql)
    await expect(old(WRITE)).rejects.toMatchObject({ code: '57P01' })
    // The replica now ends the connection that the idle client has got for its login.
    await replica.sql('SELECT pg_wal_replay_resume()')
    await until('the replay', () =>
      replica.sql(COUNT, 'store').then(
        (count) => count === '3',
        () => false,
      ),
    )
    expect(await idle(COUNT)).toBe(3)
  })

  it("keep their positions in a synchronous failover, beside another's unsent rows", async () => {
    const { primary, port, node, failOver } = await startMesh('near')
    const [job, writer] = [await open(primary.port, 'postgres'), await open(port)]
    await job('BEGIN')
    await writer('INSERT INTO orders VALUES (1)')
    const written = await node.query('INSERT INTO orders VALUES (2)', {
      database: 'shop',
      after: '',
    })
    for await (const batch of written) void batch
    // A rollback moves the position on, and flushes nothing. That leaves the job's rows unsent.
    await job("INSERT INTO batch VALUES ('x')")
    await writer('BEGIN READ WRITE; SELECT txid_current(); ROLLBACK')
    const positions = [await writer('SHOW reedbase.position'), written.trailer()?.position]
    await failOver()

    for (const position of positions)
      expect(await (await open(port))(BRING, position)).toBe(position)
    expect(await writer(COUNT)).toBe(2)
  })

  it('get a position for a write behind a view', async () => {
    const { primary, port } = await startMesh()
    await primary.sql(`CREATE FUNCTION place() RETURNS int LANGUAGE sql
      AS 'INSERT INTO orders VALUES (1) RETURNING id'; CREATE VIEW placed AS SELECT place()`)
    for (const options of ['', '-c reedbase.route=prefer-remote']) {
      const writer = await open(port, 'shop', options)
      await until('the view', () => writer('TABLE placed').catch(() => null))
      expect(await writer('SHOW reedbase.position')).not.toBe('')
    }
  })

  it('answer the checks of a pool while no copy is fresh enough for a read', async () => {
    const { primary, port } = await startMesh()
    const session = await open(port, 'shop', '-c reedbase.max_staleness=200ms')
    expect(await session(COUNT)).toBe(0)
    await primary.stop()
    const isRefused = () =>
      session(COUNT).then(
        () => false,
        () => true,
      )
    await until('a refusal', isRefused)
    for (const check of ['SELECT 1', ';', 'RESET timezone']) {
      await session(check)
      expect(await isRefused()).toBe(true)
    }
  })
})
