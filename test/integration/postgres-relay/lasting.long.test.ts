/** Reads keep using a replica through ordinary events, and see every commit meanwhile. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { createNode } from '../../../src/index.ts'
import { client as wire } from '../../support/postgres-messages.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { WireSession } from '../../support/wire-session.ts'

const PORT = 'SELECT inet_server_port() AS port'
const SCHEMA = `CREATE TABLE counter AS SELECT 0 AS n; CREATE TABLE imported (n int);
  CREATE TABLE numbers AS SELECT generate_series(1, 20) AS n;
  CREATE VIEW valid AS SELECT now() AS seen FROM counter;
  CREATE VIEW current AS SELECT statement_timestamp() AS seen FROM counter`
const SETTINGS = ['autovacuum = off', 'max_prepared_transactions = 4', 'max_connections = 100']

describe.skipIf(postgresBin === null)('balancing', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  let spare: TestServer
  const nodes = new Map<string, { node: Awaited<ReturnType<typeof createNode>>; port: number }>()

  async function start(name: string, url: string | null, cpuPercent = 10) {
    const [port, dataDir] = [await freePort(), join(folder, name)]
    const node = await createNode({
      ...{ name, dataDir, listen: '127.0.0.1:0', latencyThreshold: '60s', overloadDwell: '0ms' },
      seeds: nodes.get('first')?.node.tcpMultiaddrs.slice(0, 1) ?? [],
      postgres: { listen: `127.0.0.1:${port}` },
      databases: url === null ? {} : { shop: url },
    })
    nodes.set(name, { node, port })
    const drill = { method: 'drill-start', cpuPercent, memoryPercent: 10, forMs: 900_000 } as const
    await callControlOnce({ dataDir }, drill)
  }

  async function connect(port: number, database = 'postgres') {
    const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh' })
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    return client
  }

  async function openAt(way: string) {
    const session = await WireSession.open(nodes.get(way)!.port, 'shop')
    onTestFinished(() => session.close())
    const isMoved = async (sql = PORT) =>
      (await session.require(sql))[0]?.startsWith(`${replica.port}`) === true
    await until('a read at the replica', isMoved)
    return { session, isMoved }
  }

  async function stays(way: string): Promise<string[]> {
    const view = await callControlOnce(
      { dataDir: join(folder, way) },
      { method: 'nodes', database: 'shop' },
    )
    return (view as { reads: { stays: Array<{ code: string }> } }).reads.stays.map(
      ({ code }) => code,
    )
  }

  /** Writes in one transaction of another database, with subtransactions, until the test ends. */
  async function startJob() {
    const job = await connect(primary.port, 'other')
    await job.query('BEGIN')
    const write = async (): Promise<void> => {
      for (; ; await delay(10))
        await job.query('SAVEPOINT s; INSERT INTO imported VALUES (1); RELEASE s')
    }
    // The end of its connection ends the job.
    write().catch(() => undefined)
  }

  beforeAll(async () => {
    primary = await TestServer.create(SETTINGS)
    await primary.sql(SCHEMA)
    await primary.sql('CREATE DATABASE other')
    await primary.sql('CREATE TABLE imported (n int)', 'other')
    replica = await TestServer.replicaOf(primary, SETTINGS)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-lasting-'))
    await start('first', primary.url(), 99)
    await start('second', replica.url())
    const hosts = `127.0.0.1:${replica.port},127.0.0.1:${primary.port}`
    await start('list', `postgres://mesh@${hosts}/postgres?servers=all`)
    await start('tunnel', null)
  })
  afterAll(async () => {
    await Promise.all([...nodes.values()].map(({ node }) => node.stop('test')))
    await Promise.all([primary, replica, spare].map((server) => server?.remove()))
    await rm(folder, { recursive: true, force: true })
  })

  it('moves a session with a superuser setting that its role was granted', async () => {
    await primary.sql(`CREATE ROLE granted LOGIN IN ROLE pg_monitor, pg_read_all_data, pg_write_all_data;
      GRANT SET ON PARAMETER commit_delay TO granted`)
    await until('the role', async () => (await replica.sql("SELECT to_regrole('granted')")) !== '')
    const hosts = `127.0.0.1:${replica.port},127.0.0.1:${primary.port}`
    await start('granted', `postgres://granted@${hosts}/postgres?servers=all`)
    const { session, isMoved } = await openAt('granted')
    await session.require('SET commit_delay = 7')
    await until('a read at the replica', isMoved)
    const write = "INSERT INTO imported VALUES (1) RETURNING current_setting('commit_delay')"
    expect(await session.require(write)).toEqual(['7'])
    await nodes.get('granted')!.node.stop('test')
    nodes.delete('granted')
  })

  const RAISE = 'UPDATE counter SET n = n + 1'
  const COMMITS = [
    [RAISE],
    [`BEGIN; SAVEPOINT a; ${RAISE}; RELEASE a; SAVEPOINT b; ${RAISE}; ROLLBACK TO b; COMMIT`],
    [`BEGIN; ${RAISE}; PREPARE TRANSACTION 'p'`, "COMMIT PREPARED 'p'"],
    [`BEGIN; SET LOCAL synchronous_commit = off; ${RAISE}; COMMIT`],
    [`BEGIN; SET LOCAL synchronous_commit = off; SAVEPOINT a; ${RAISE}`, 'COMMIT'],
  ]

  /** Commits in each way beside a job. Every read sees that, and reads return to the replica. */
  async function commitAndRead(way: string, rounds: number) {
    const [writer, reader] = [
      await connect(primary.port),
      await connect(nodes.get(way)!.port, 'shop'),
    ]
    const read = async () =>
      (await reader.query<{ port: number; n: number }>(`${PORT}, n FROM counter`)).rows[0]!
    await startJob()
    let { n: count } = await read()
    for (let round = 0; round < rounds; round++)
      for (const steps of COMMITS) {
        for (const sql of steps) {
          expect((await read()).n).toBe(count)
          await writer.query(sql)
        }
        count++
        await until('a read at the replica', async () => {
          const { port, n } = await read()
          expect(n).toBe(count)
          return port === replica.port
        })
      }
  }

  describe.each(['list', 'tunnel'])('through a %s', (way) => {
    it('goes on beside an open transaction, and misses no commit', () => commitAndRead(way, 3))

    it('names an asynchronous writer that never pauses', async () => {
      const [writer, { isMoved }] = [await connect(primary.port), await openAt(way)]
      await writer.query('SET synchronous_commit = off')
      await until('the reason', async () => {
        for (let count = 0; count < 5; count++) await writer.query(RAISE).then(() => isMoved())
        return (await stays(way)).includes('async-commit')
      })
    })
  })

  it('admits no replica that lacks a commit, although it gets all the log', async () => {
    const { session } = await openAt('list')
    await startJob()
    await replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(async () => void (await replica.sql('SELECT pg_wal_replay_resume()')))
    await expect.poll(() => replica.sql('SELECT pg_get_wal_replay_pause_state()')).toBe('paused')
    const count = await primary.sql(`${RAISE} RETURNING n`)
    for (let reads = 0; reads < 40; reads++, await delay(20))
      expect(await session.require('SELECT n FROM counter')).toEqual([count])
  })

  it('takes no proof for a position whose commit has yet to become visible', async () => {
    const { session } = await openAt('list')
    const [writer, job, admin] = [
      await connect(primary.port),
      await connect(primary.port),
      await connect(primary.port),
    ]
    const configure = async (...changes: string[]) => {
      for (const sql of [...changes, 'SELECT pg_reload_conf()']) await admin.query(sql)
    }
    await job.query('BEGIN; INSERT INTO imported VALUES (1)')
    const before = await primary.sql(`${RAISE} RETURNING n`)
    await expect.poll(() => replica.sql('TABLE counter')).toBe(before)
    await configure(
      'ALTER SYSTEM SET synchronous_commit = local',
      "ALTER SYSTEM SET synchronous_standby_names = 'absent'",
    )
    await replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(async () => {
      await configure('ALTER SYSTEM RESET ALL')
      await replica.sql('SELECT pg_wal_replay_resume()')
    })
    await expect.poll(() => replica.sql('SELECT pg_get_wal_replay_pause_state()')).toBe('paused')
    await writer.query('SET synchronous_commit = on')
    const committed = writer.query(RAISE)
    const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    await expect.poll(() => primary.sql(`SELECT count(*) ${waiting}`)).toBe('1')
    // An unsent end of the log, and a new snapshot, whose position then has that end.
    await job.query('SAVEPOINT s; INSERT INTO imported VALUES (1); ROLLBACK TO s')
    for (let reads = 0; reads < 15; reads++, await delay(20))
      expect(await session.require('TABLE counter')).toEqual([before])
    await admin.query(`SELECT pg_cancel_backend(pid) ${waiting}`)
    await committed
    expect(await session.require('TABLE counter')).toEqual([`${Number(before) + 1}`])
  })

  it('tries a refused read again later', async () => {
    await primary.sql(`CREATE UNLOGGED TABLE drafts AS SELECT 1 AS n;
      CREATE FUNCTION hidden() RETURNS int STABLE LANGUAGE plpgsql AS $$
        DECLARE n int; BEGIN EXECUTE 'TABLE dra' || 'fts' INTO n; RETURN n; END$$`)
    const { isMoved } = await openAt('list')
    expect(await isMoved(`${PORT}, hidden()`)).toBe(false)
    await primary.sql('ALTER TABLE drafts SET LOGGED')
    await until('its return', () => isMoved(`${PORT}, hidden()`))
  })

  describe.each(['BEGIN', 'BEGIN READ ONLY'])('after %s', (begin) => {
    const fetch = (sql: string, portal: string, rows: number) => [
      wire.parse(sql),
      wire.bind({ portal }),
      wire.execute(portal, rows),
      wire.sync(),
    ]
    const atReplica = async ({ session, isMoved }: Awaited<ReturnType<typeof openAt>>) =>
      until('a block at the replica', async () => {
        await session.require(begin)
        return (await isMoved()) || (await session.require('ROLLBACK')).length > 0
      })

    it('a read within its fetch size runs at the replica, and the block can still move', async () => {
      const opened = await openAt('list')
      await atReplica(opened)
      const { values } = await opened.session.send(...fetch(`${PORT} FROM counter`, 'c', 5))
      expect(values.map(Number)).toEqual([replica.port])
      await opened.session.require('SHOW work_mem')
      expect(await opened.isMoved()).toBe(false)
      await opened.session.require('CLOSE c')
    })

    it('the name of a closed portal is free after a move', async () => {
      const opened = await openAt('list')
      await atReplica(opened)
      await opened.session.send(...fetch(`${PORT} FROM counter`, 'c', 5))
      await opened.session.send(wire.closePortal('c'), wire.sync())
      await opened.session.require('SHOW work_mem')
      expect((await opened.session.send(...fetch('SELECT 1', 'c', 5))).error).toBeUndefined()
    })

    it('a read beyond its fetch size opens its cursor at the primary', async () => {
      const opened = await openAt('list')
      await atReplica(opened)
      const first = await opened.session.send(
        ...fetch(`${PORT} FROM numbers AS "${begin}"`, 'c', 5),
      )
      const rest = await opened.session.send(wire.execute('c'), wire.sync())
      expect([...first.values, ...rest.values].map(Number)).toEqual(Array(20).fill(primary.port))
    })

    it('a read with a row limit moves once no block has fetched the rest', async () => {
      const { session } = await openAt('list')
      const places = async (sql: string, fetchesRest: boolean) => {
        await session.require(begin)
        const { values } = await session.send(...fetch(sql, '', 5))
        if (fetchesRest)
          expect((await session.send(wire.execute(), wire.sync())).values).toHaveLength(15)
        await session.require('COMMIT')
        return Number(values[0])
      }
      const [dropped, fetched] = ['a', 'b'].map(
        (name) => `${PORT} FROM numbers AS "${name} ${begin}"`,
      )
      expect(await places(dropped!, false)).toBe(primary.port)
      await until('its move', async () => (await places(dropped!, false)) === replica.port)
      for (let count = 0; count < 5; count++)
        expect(await places(fetched!, true)).toBe(primary.port)
    })

    it('DEALLOCATE runs at the replica, and holds after a sudden move', async () => {
      const opened = await openAt('list')
      const { session, isMoved } = opened
      await atReplica(opened)
      await session.send(wire.parse('SELECT 1', 'pdo_1'), wire.sync())
      await session.require('DEALLOCATE pdo_1')
      expect(await isMoved()).toBe(true)
      expect(await isMoved(`${PORT} FROM generate_series(1, 200000) AS "${begin}"`)).toBe(false)
      const again = await session.send(
        wire.parse('SELECT 2', 'pdo_1'),
        wire.bind({ statement: 'pdo_1' }),
        wire.execute(),
        wire.sync(),
      )
      expect([again.error, again.values.join()]).toEqual([undefined, '2'])
    })
  })

  it("moves a view's now() only if no block has read it twice, and names a remedy", async () => {
    const { session, isMoved } = await openAt('list')
    const block = async (...reads: string[]) => {
      await session.require('BEGIN READ ONLY')
      const moved = []
      for (const sql of reads) moved.push(await isMoved(`${PORT} FROM ${sql}`))
      await session.require('COMMIT')
      return moved
    }
    await until('a single read to move', async () => (await block('valid AS once'))[0])
    for (let count = 0; count < 5; count++)
      expect(await block('valid', 'valid')).toEqual([false, false])
    expect(await stays('list')).toContain('hidden-clock')
    await until('the remedy to work', async () =>
      (await block('current', 'current')).every(Boolean),
    )
  })

  it.each([
    ['on', '40001'],
    ['off', '57014'],
  ])(
    'with feedback and vacuum_truncate = %s, an export that is cancelled after VACUUM gets %s',
    async (value, code) => {
      const table = `export_${value}`
      await primary.sql(
        `CREATE TABLE ${table} WITH (vacuum_truncate = ${value}) AS SELECT generate_series(1, 5000) AS n`,
      )
      await primary.sql(`DELETE FROM ${table} WHERE n > 1`)
      for (const setting of ['hot_standby_feedback = on', 'max_standby_streaming_delay = 100'])
        await replica.sql(`ALTER SYSTEM SET ${setting}`)
      await replica.sql('SELECT pg_reload_conf()')
      await primary.sql(`VACUUM (TRUNCATE false) ${table}`)
      const flush = async () => {
        const count = await primary.sql(`${RAISE} RETURNING n`)
        await expect.poll(() => replica.sql('TABLE counter')).toBe(count)
      }
      await flush()
      const reader = await connect(replica.port)
      const exported = reader.query(`SELECT pg_sleep(300) FROM ${table}`).then(
        () => null,
        (error: pg.DatabaseError) => error.code,
      )
      const sleeping = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
      await expect.poll(() => replica.sql(`SELECT count(*) ${sleeping}`)).toBe('1')
      await primary.sql(`VACUUM ${table}`)
      await flush()
      await replica.sql(`SELECT pg_cancel_backend(pid) ${sleeping}`)
      expect(await exported).toBe(code)
    },
  )

  it('goes on beside an open transaction after a promotion', async () => {
    spare = await TestServer.replicaOf(replica, SETTINGS)
    const hosts = [primary, replica, spare].map(({ port }) => `127.0.0.1:${port}`).join()
    await start('three', `postgres://mesh@${hosts}/postgres?servers=all`)
    await openAt('first')
    await primary.stop('fast')
    await replica.promote()
    ;[primary, replica, spare] = [replica, spare, primary]
    const drill = {
      method: 'drill-start',
      cpuPercent: 99,
      memoryPercent: 10,
      forMs: 900_000,
    } as const
    await callControlOnce({ dataDir: join(folder, 'second') }, drill)
    await openAt('three')
    await commitAndRead('three', 2)
  })
})
