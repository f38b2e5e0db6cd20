/** Reads go where they help: to listed servers, and away from loaded, slow and lagging ones. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { connect, createNode, type NodeSettings } from '../../../src/index.ts'
import { HostCosts } from '../../../src/queries/routing/core/record/host-costs.ts'
import { collect } from '../../support/collect.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const PORT = 'SELECT inet_server_port() AS v'
const SCHEMA = `CREATE TABLE notes (id serial);
  CREATE UNLOGGED TABLE scratch (id int);
  CREATE TABLE one AS SELECT 1 AS n;
  CREATE FUNCTION seen_at(one) RETURNS timestamptz STABLE LANGUAGE sql AS 'SELECT now()';
  CREATE FUNCTION audit() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
    UPDATE one SET n = 1; RETURN 1; EXCEPTION WHEN OTHERS THEN RETURN 0; END $$;
  CREATE VIEW audited AS SELECT audit();
  CREATE VIEW modes AS SELECT current_setting('transaction_read_only');
  CREATE FUNCTION look_up(slow int) RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN
    IF inet_server_port() = slow THEN PERFORM pg_sleep(0.3); END IF; RETURN inet_server_port(); END $$`

type Ask = (sql: string) => Promise<unknown>

describe.skipIf(postgresBin === null)('reads of an application', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  let started = 0
  let seeds: string[] = []
  const endings: Array<() => Promise<unknown>> = []

  const listUrl = () =>
    `postgres://mesh@127.0.0.1:${replica.port},127.0.0.1:${primary.port}/postgres?servers=all`

  async function start(url: string | null, settings: NodeSettings = {}) {
    const port = await freePort()
    const name = `n${started++}`
    const dataDir = join(folder, name)
    const node = await createNode({
      ...{
        name,
        dataDir,
        seeds,
        listen: '127.0.0.1:0',
        latencyThreshold: '60s',
        overloadDwell: '0ms',
      },
      postgres: { listen: `127.0.0.1:${port}` },
      databases: url === null ? {} : { shop: url },
      ...settings,
    })
    seeds = node.tcpMultiaddrs.slice(0, 1)
    const library = await connect({ dataDir })
    endings.push(
      () => node.stop('test'),
      () => library.close(),
    )
    const drill = (cpuPercent: number) =>
      callControlOnce(
        { dataDir },
        { method: 'drill-start', cpuPercent, memoryPercent: 10, forMs: 600_000 },
      )
    await drill(10)
    const session = async (): Promise<Ask> => {
      const client = new pg.Client({ host: '127.0.0.1', port, database: 'shop', user: 'mesh' })
      await client.connect()
      endings.push(() => client.end())
      return async (sql) => [await client.query<{ v: unknown }>(sql)].flat().at(-1)?.rows[0]?.v
    }
    const query: Ask = async (sql) =>
      (await collect((await library.query(sql, { database: 'shop' })).rows()))[0]?.['v']
    const counter = async (key: string) => {
      const { counters } = (await callControlOnce({ dataDir }, { method: 'status' })) as {
        counters: Record<string, number>
      }
      return counters[key]
    }
    return { node, port, dataDir, library, drill, session, query, counter }
  }

  /** Waits until ten reads in a row have run at the server. */
  const settlesAt = (ask: Ask, server: TestServer, sql = PORT) =>
    until(`reads at ${server === primary ? 'the primary' : 'the replica'}`, async () => {
      for (let read = 0; read < 10; read++) if ((await ask(sql)) !== server.port) return false
      return true
    })

  async function startMesh(url: string | null) {
    const [first, second, app] = [
      await start(primary.url()),
      await start(replica.url()),
      await start(url),
    ] as const
    await first.drill(99)
    const ask = await app.session()
    await settlesAt(ask, replica)
    return { first, second, app, ask }
  }

  async function pauseReplay() {
    await replica.sql('SELECT pg_wal_replay_pause()')
    endings.push(() => replica.sql('SELECT pg_wal_replay_resume()'))
    await expect.poll(() => replica.sql('SELECT pg_get_wal_replay_pause_state()')).toBe('paused')
  }

  beforeAll(async () => {
    primary = await TestServer.create(['autovacuum = off'])
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-relief-'))
  })
  afterEach(async () => {
    seeds = []
    vi.restoreAllMocks()
    for (const end of endings.splice(0).reverse()) await end()
  })
  afterAll(async () => {
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true, force: true })
  })

  it('are spread by one node over its listed servers, beside writes and transactions', async () => {
    const { query, library, session } = await start(listUrl())
    const ports = new Set<unknown>()
    // The primary takes reads only once they would queue at the replica.
    const costly = `${PORT}, count(*) FROM generate_series(1, 100000)`
    const sessions = await Promise.all(Array.from({ length: 24 }, session))
    await until('both servers', async () => {
      for (const port of await Promise.all(sessions.map((ask) => ask(costly)))) ports.add(port)
      return ports.size === 2
    })
    const id = Number(await query('INSERT INTO notes DEFAULT VALUES RETURNING id AS v'))
    await library.transaction('shop', async (transaction) => {
      await collect(await transaction.query(`UPDATE notes SET id = -id WHERE id = ${id}`))
    })
    expect(await query('SELECT min(id) AS v FROM notes')).toBe(-id)
  })

  describe.each([
    ['listed servers', listUrl],
    ['tunnels', () => null],
  ])('through %s', (way, url) => {
    it('follow the load that peers report, also on an open connection', async () => {
      const { first, second, app, ask } = await startMesh(url())
      await Promise.all([first.drill(10), second.drill(99)])
      await settlesAt(ask, primary)
      await settlesAt(app.query, primary)
      expect((await first.counter('queriesServedForPeers')) === 0).toBe(way !== 'tunnels')
      expect((await app.counter('serverLinksTaken')) === 0).toBe(way !== 'tunnels')
    })

    it('pass an unsent end of the log, unless it has an asynchronous commit', async () => {
      const { app } = await startMesh(url())
      const direct = new pg.Client(primary.url())
      await direct.connect()
      endings.push(() => direct.end())
      const unsent = 'SELECT pg_current_wal_flush_lsn() < pg_current_wal_insert_lsn()'
      await until('a read at the replica while a part of the log is unsent', async () => {
        await direct.query('INSERT INTO notes DEFAULT VALUES')
        await direct.query("SELECT pg_logical_emit_message(false, 'test', '')")
        return (await app.query(PORT)) === replica.port && (await primary.sql(unsent)) === 't'
      })
      await direct.query('SET synchronous_commit = off')
      for (let n = 10; n < 20; n++) {
        await direct.query(`UPDATE one SET n = ${n}`)
        expect(await app.query('SELECT n AS v FROM one')).toBe(n)
      }
    })

    it('see every commit, and do not keep trying a replica that lags', async () => {
      const { app, ask } = await startMesh(url())
      await pauseReplay()
      await primary.sql('INSERT INTO notes DEFAULT VALUES')
      const count = 'SELECT count(*)::int AS v FROM notes'
      const all = Number(await primary.sql(count))
      expect(await ask(count)).toBe(all)
      for (let read = 0; read < 20; read++) expect(await app.query(count)).toBe(all)
      expect(await app.counter('queriesCopiesBehind')).toBeLessThan(5)
      // On a busy machine, the replica may seem slower than the primary for a while.
      await expect
        .poll(() => app.query(`/*+ rdb: consistency=eventual */ ${count}`), { interval: 1 })
        .toBe(all - 1)
      await ask("SET reedbase.consistency = 'eventual'")
      expect(await ask(`BEGIN; ${count}`)).toBe(all)
    })
  })

  it.each(['session', 'query'] as const)(
    'of a %s leave a slow server for an unused one',
    async (kind) => {
      const first = await start(primary.url())
      await start(replica.url())
      const ask = kind === 'session' ? await first.session() : first.query
      await settlesAt(ask, replica, `SELECT look_up(${primary.port}) AS v`)
      await settlesAt(ask, primary, 'SELECT look_up(0) AS v')
      expect(await ask(PORT)).toBe(primary.port)
    },
  )

  it('move although the node that announced the primary has left', async () => {
    const first = await start(primary.url())
    const second = await start(primary.url())
    await start(replica.url())
    await second.drill(99)
    await first.node.stop('test')
    await settlesAt(await second.session(), replica)
    const ask = await (await start(null)).session()
    await ask('INSERT INTO notes DEFAULT VALUES')
    await settlesAt(ask, replica)
    expect(await ask("SELECT currval('notes_id_seq') = lastval() AS v")).toBe(true)
  })

  it('stay under real load if they are cheap, and move in a drill', async () => {
    // The work of other tests would be measured as the cost of a read.
    vi.spyOn(HostCosts.prototype, 'handleLocal').mockReturnValue(undefined)
    const first = await start(primary.url(), {
      cpuThreshold: 1,
      overloadLeaveMargin: 0,
      memoryThreshold: 100,
    })
    await (await start(replica.url())).drill(0)
    const ask = await first.session()
    await settlesAt(ask, replica)
    // On a busy machine, a few runs do not show how short the read is.
    for (let read = 0; read < 300; read++) await ask(PORT)
    await callControlOnce({ dataDir: first.dataDir }, { method: 'drill-end' })
    const costly = `${PORT}, count(*) FROM generate_series(1, 300000)`
    await expect
      .poll(async () => [await ask(costly), await ask(PORT), await ask(costly)], { interval: 1 })
      .toEqual([replica.port, primary.port, replica.port])
  })

  it('let COPY be the statement that moves a transaction', async () => {
    const { app } = await startMesh(listUrl())
    const running = promisify(execFile)(
      join(postgresBin ?? '', 'psql'),
      [
        '-XAtq1',
        `postgres://mesh@127.0.0.1:${app.port}/shop`,
        '-c',
        PORT,
        '-c',
        'COPY notes FROM STDIN',
      ],
      { timeout: 30_000 },
    )
    running.child.stdin?.end('7000\n')
    expect(Number((await running).stdout)).toBe(replica.port)
    expect(await primary.sql('SELECT max(id) FROM notes')).toBe('7000')
  })

  it('move a transaction before code that a replica would run otherwise', async () => {
    const { ask } = await startMesh(listUrl())
    for (const source of ['audited', 'modes', '(SELECT one.seen_at FROM one) AS called']) {
      expect(await ask(`BEGIN; ${PORT} FROM one`)).toBe(replica.port)
      expect([source, await ask(`${PORT}, * FROM ${source}`)]).toEqual([source, primary.port])
      await ask('COMMIT')
    }
  })

  it('go on while the primary is down, and leave it alone after a promotion', async () => {
    const app = await start(listUrl())
    await primary.stop('fast')
    expect(await app.query(PORT)).toBe(replica.port)
    const write = 'INSERT INTO notes DEFAULT VALUES RETURNING inet_server_port() AS v'
    const waiting = app.query(write)
    await replica.promote()
    expect(await waiting).toBe(replica.port)
    await primary.start()
    await expect
      .poll(() =>
        primary.sql(
          "SELECT count(*) > 1 FROM pg_stat_activity WHERE backend_type = 'client backend'",
        ),
      )
      .toBe('t')
    const newcomer = await start(listUrl())
    const besideOld = await start(primary.url())
    await expect(besideOld.query(`/*+ rdb: local-only */ ${write}`)).rejects.toMatchObject({
      code: 'ERR_NOT_PRIMARY',
    })
    for (let turn = 0; turn < 10; turn++) {
      const ask = await (turn < 5 ? app : newcomer).session()
      expect([await ask(PORT), await ask(`BEGIN; ${PORT}`), await ask(write)]).toEqual(
        Array(3).fill(replica.port),
      )
    }
  })
})
