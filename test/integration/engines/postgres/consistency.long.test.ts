/** Reads that never go back in time, on a primary and a replica whose replay is paused. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import { createNode, type OperatedNode } from '../../../../src/index.ts'
import { freePort } from '../../../support/processes/free-port.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const database = 'notes'
const NAMES = ['pg1', 'pg2', 'entry'] as const
type Name = (typeof NAMES)[number]

describe.skipIf(postgresBin === null)('the consistency of reads', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  const nodes = new Map<Name, { readonly node: OperatedNode; readonly port: number }>()
  const sessions: pg.Client[] = []
  let lastId = 0

  const nodeOf = (name: Name): OperatedNode => nodes.get(name)?.node as OperatedNode
  const insert = (): string => `INSERT INTO notes VALUES (${++lastId})`
  const count = (): string => `SELECT count(*)::int AS n FROM notes WHERE id = ${lastId}`
  const read = async (name: Name, sql: string, route = '') => {
    const result = await nodeOf(name).query(sql, { database, route })
    let n: unknown
    for await (const row of result.rows()) n = row['n']
    return { n, at: result.route?.executedBy.name, reason: result.route?.reason }
  }
  const open = async (name: Name, options = ''): Promise<pg.Client> => {
    const port = nodes.get(name)?.port as number
    const session = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh', options })
    sessions.push(session)
    await session.connect()
    return session
  }
  const countIn = async (session: pg.Client): Promise<unknown> =>
    (await session.query<{ n: number }>(count())).rows[0]?.n
  const untilOnReplica = (session: pg.Client): Promise<unknown> =>
    until('the session to read on the replica', async () => {
      const { rows } = await session.query<{ port: number }>('SELECT inet_server_port() AS port')
      return rows[0]?.port === replica.port
    })
  const pause = async (): Promise<void> => {
    await replica.sql('SELECT pg_wal_replay_pause()')
    await until(
      'the pause',
      async () => (await replica.sql('SELECT pg_get_wal_replay_pause_state()')) === 'paused',
    )
  }
  const resume = (): Promise<string> => replica.sql('SELECT pg_wal_replay_resume()')

  beforeAll(async () => {
    // An asynchronous commit is visible before the server has written it.
    primary = await TestServer.create(['synchronous_commit = off', 'autovacuum = off'])
    await primary.sql('CREATE TABLE notes (id int)')
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-consistency-'))
    const copies = {
      pg1: { notes: primary.url() },
      pg2: {
        notes: replica.url(),
        strict: { path: replica.url(), consistency: 'strong' },
      },
      entry: {},
    } as const
    for (const name of NAMES) {
      const port = await freePort()
      const node = await createNode({
        name,
        seeds: nodes.get('pg1')?.node.tcpMultiaddrs.slice(0, 1) ?? [],
        dataDir: join(folder, name),
        listen: '127.0.0.1:0',
        overloadDwell: '0ms',
        latencyThreshold: '60s',
        labels: { is: name },
        cacheSize: '10MB',
        postgres: { listen: `127.0.0.1:${port}` },
        databases: copies[name],
      })
      nodes.set(name, { node, port })
      // The load of the test's host must not move any read.
      await callControlOnce(
        { dataDir: join(folder, name) },
        { method: 'drill-start', cpuPercent: 10, memoryPercent: 10, forMs: 600_000 },
      )
    }
    for (const name of NAMES)
      for (const copy of ['pg1', 'pg2'])
        await until(`${name} to reach ${copy}`, () =>
          read(name, count(), `label=is=${copy}`).catch(() => false),
        )
  })
  afterEach(async () => {
    await Promise.all(sessions.splice(0).map((session) => session.end()))
    if ((await replica.sql('SELECT pg_is_in_recovery()')) === 't') await resume()
  })
  afterAll(async () => {
    await Promise.all([...nodes.values()].map(({ node }) => node.stop('the test is over')))
    await replica.remove()
    await primary.remove()
    await rm(folder, { recursive: true, force: true })
  })

  it.each(NAMES)('shows every client at %s what any other has committed there', async (name) => {
    const route = name === 'pg1' ? 'prefer-remote' : ''
    const [writer, reader] = [await open(name), await open(name, `-c reedbase.route=${route}`)]
    await pause()
    for (const write of [
      () => writer.query(insert()),
      () => writer.query(`BEGIN; ${insert()}; COMMIT`),
      () => read(name, insert()),
      () => nodeOf(name).transaction(database, (transaction) => transaction.query(insert())),
    ]) {
      await write()
      expect(await countIn(reader)).toBe(1)
      expect(await read(name, count(), route)).toMatchObject({ n: 1, at: 'pg1' })
    }
    expect(await read(name, count(), 'label=is=pg2, consistency=eventual')).toMatchObject({ n: 0 })
    await resume()
    expect(await read(name, count(), 'label=is=pg2')).toMatchObject({ n: 1, at: 'pg2' })
  })

  it("gives moved reads at the primary's node the commits of the server's own clients", async () => {
    const reader = await open('pg1', '-c reedbase.route=prefer-remote')
    await untilOnReplica(reader)
    await pause()
    await primary.sql(insert())
    expect(await countIn(reader)).toBe(1)
    expect(await read('pg1', count(), 'prefer-remote')).toEqual({
      n: 1,
      at: 'pg1',
      reason: expect.stringMatching(/commits that .* are not known to be at pg2 yet$/) as string,
    })
  })

  it('gives those commits at another node too, unless a read asks for consistency=node', async () => {
    const reader = await open('pg2')
    await untilOnReplica(reader)
    await pause()
    await primary.sql(insert())
    expect(await read('pg2', count(), 'consistency=node')).toMatchObject({ n: 0, at: 'pg2' })
    expect(await read('pg2', count())).toMatchObject({ n: 1, at: 'pg1' })
    expect(await read('pg2', `/*+ rdb: consistency=strong */ ${count()}`)).toMatchObject({ n: 1 })
    await reader.query("SET reedbase.consistency = 'node'")
    expect(await countIn(reader)).toBe(0)
    await reader.query('RESET reedbase.consistency')
    expect(await countIn(reader)).toBe(1)
    await expect(reader.query("SET reedbase.consistency = 'firm'")).rejects.toMatchObject({
      code: '22023',
    })
  })

  it('follows the setting of the database, unless the query has its own', async () => {
    const query = (route: string, timeoutMs: number): Promise<unknown> =>
      nodeOf('pg2').query('SELECT 1', { database: 'strict', route, timeoutMs })
    // This comes first, so that the short timeout below need not cover the engine's first query.
    await expect(query('consistency=eventual', 30_000)).resolves.toMatchObject({
      route: { reason: expect.stringContaining('; consistency=eventual') as string },
    })
    // No node serves the primary under this name.
    await expect(query('local-only', 1_000)).rejects.toMatchObject({
      code: 'ERR_TOO_STALE',
      details: { consistency: 'strong' },
    })
  })

  it.each([
    ['', /^pg2: [^;]*$/],
    ['-c reedbase.consistency=strong', /^pg2: .*; consistency=strong$/],
    ['-c reedbase.consistency=eventual', /^pg2: .*; consistency=eventual$/],
  ])('reports the consistency of a session with the options "%s"', async (options, route) => {
    await until('a session that stays on the connection of its login', async () => {
      const session = await open('pg2', options)
      await countIn(session)
      const { rows } = await session.query<[string]>({
        text: 'SHOW reedbase.last_route',
        rowMode: 'array',
      })
      await session.end()
      if (rows[0]?.[0].startsWith('pg2') !== true) return false
      expect(rows[0][0]).toMatch(route)
      return true
    })
  })

  it('explains the queries of a session, but not its login', async () => {
    const port = nodes.get('pg2')?.port as number
    const options = '-c reedbase.explain=on'
    const session = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh', options })
    sessions.push(session)
    const notices: unknown[] = []
    session.on('notice', ({ message }) => notices.push(message))
    await session.connect()
    expect(notices).toEqual([])
    await countIn(session)
    expect(notices).toContainEqual(expect.stringMatching(/^ran on pg/))
  })

  it('shows a session that accepts old data its own writes', async () => {
    const session = await open('pg2', '-c reedbase.consistency=eventual')
    await pause()
    await session.query(insert())
    expect(await countIn(session)).toBe(1)
  })

  it('lets a statement of a read-only transaction wait for its replica', async () => {
    const countLater = (isolation: 'read committed' | 'repeatable read'): Promise<unknown> =>
      nodeOf('pg2').transaction(
        database,
        async (transaction) => {
          await transaction.query('SELECT count(*) FROM notes')
          await pause()
          await read('pg2', insert())
          const counted = transaction.query(count())
          if (isolation === 'read committed') await resume()
          for await (const row of (await counted).rows()) return row['n']
          return null
        },
        { readOnly: true, isolation, route: 'label=is=pg2' },
      )
    expect(await countLater('read committed')).toBe(1)
    expect(await countLater('repeatable read')).toBe(0)
  })

  it.each([
    ['READ COMMITTED', 1],
    ['REPEATABLE READ', 0],
  ])("holds a session's read-only block at %s to what PostgreSQL shows", async (level, n) => {
    const session = await open('pg2')
    await untilOnReplica(session)
    await session.query(`BEGIN READ ONLY, ISOLATION LEVEL ${level}`)
    await untilOnReplica(session)
    await pause()
    await read('pg2', insert())
    expect(await countIn(session)).toBe(n)
    expect((await session.query('COMMIT')).command).toBe('COMMIT')
  })

  it('refuses reads while commits may be missing, and goes on after a failover lost them', async () => {
    await until('the replay', () => read('entry', count(), 'label=is=pg2'))
    await replica.sql('ALTER SYSTEM RESET primary_conninfo')
    await replica.sql('SELECT pg_reload_conf()')
    await until(
      'the end of the replication',
      async () => (await primary.sql('SELECT count(*) FROM pg_stat_replication')) === '0',
    )
    await read('pg2', insert())
    expect(await read('pg2', count())).toMatchObject({ n: 1, at: 'pg1' })
    await primary.stop()
    // A stall just before the deadline turns the refusal into a timeout.
    const outcome = await until('an outcome before the deadline', () =>
      nodeOf('pg2')
        .query(count(), { database, timeoutMs: 2_000, route: 'consistency=node' })
        .then(
          () => 'answered',
          ({ code }: { code: string }) => code !== 'ERR_QUERY_TIMEOUT' && code,
        ),
    )
    expect(outcome).toBe('ERR_TOO_STALE')
    // By default, reads get the answer that the failover will give.
    for (const name of ['entry', 'pg2'] as const)
      expect(await read(name, count())).toMatchObject({ n: 0, at: 'pg2' })
    await replica.promote()
    for (const name of NAMES) expect(await read(name, count())).toMatchObject({ n: 0, at: 'pg2' })
  })
})
