/** Reads at a real server that is up, but fails them or keeps them waiting. */
import { chmod, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { createNode } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const PLAIN_READ = 'SELECT inet_server_port() AS port FROM items'
const READ = `${PLAIN_READ} WHERE is_well()`
/**
 * A server fails each read with the SQLSTATE that its `syslog_ident` names. A RAISE would count as
 * the statement's own error, so the error comes back through C code.
 */
const SCHEMA = `CREATE TABLE items AS SELECT 1 AS id;
  CREATE TABLE noise (n int);
  CREATE SEQUENCE tries;
  CREATE TABLE visits (id serial);
  CREATE FUNCTION relay(text, text) RETURNS text STABLE LANGUAGE c AS 'dblink', 'dblink_exec';
  CREATE FUNCTION is_well() RETURNS bool STABLE LANGUAGE plpgsql AS $$
    BEGIN
      IF current_setting('syslog_ident') = 'postgres' THEN RETURN true; END IF;
      RETURN relay(
        'host=127.0.0.1 user=mesh dbname=postgres port=' || inet_server_port(),
        format('DO $do$ BEGIN RAISE %L USING ERRCODE = %L; END $do$', 'sick',
          current_setting('syslog_ident'))
      ) = '';
    END$$;
  CREATE FUNCTION or_zero() RETURNS int STABLE LANGUAGE plpgsql AS $$
    BEGIN RETURN (SELECT id FROM items); EXCEPTION WHEN query_canceled THEN RETURN 0; END$$;
  CREATE FUNCTION text_of(path text) RETURNS text STABLE LANGUAGE sql AS 'SELECT pg_read_file(path)';
  CREATE EXTENSION dblink`
const WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"

describe.skipIf(postgresBin === null)('a sick server', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  const peers: Awaited<ReturnType<typeof start>>[] = []
  let started = 0

  async function start(url: string, seeds: readonly string[] = []) {
    const name = `node${++started}`
    const [port, dataDir] = [await freePort(), join(folder, name)]
    const node = await createNode({
      ...{ name, dataDir, seeds, listen: '127.0.0.1:0', latencyThreshold: '60s' },
      // Only a copy's health decides, and not the times that a busy machine gives its reads.
      ...{ overloadDwell: '0ms', routing: { choice: { slowTrialMax: '1s', tie: '1s' } } },
      postgres: { listen: `127.0.0.1:${port}` },
      databases: { shop: url },
    })
    const drill = {
      method: 'drill-start',
      cpuPercent: 10,
      memoryPercent: 10,
      forMs: 900_000,
    } as const
    await callControlOnce({ dataDir }, drill)
    return { node, port }
  }

  async function logIn(port: number, database = 'shop') {
    const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh' })
    await client.connect()
    onTestFinished(() => client.end())
    return async (sql: string) =>
      [await client.query<{ port?: number }>(sql)].flat().at(-1)?.rows[0]?.port
  }

  /** The port and the library of a node. Their reads need not be fresh. */
  async function askersAt({ node, port }: (typeof peers)[number], hints = '', sql = READ) {
    const hint = `/*+ rdb: consistency=eventual${hints} */`
    const session = await logIn(port)
    const query = async () => await node.query(`${hint} ${sql}`, { database: 'shop' })
    return {
      port: () => session(`${hint} ${sql}`),
      library: async () => (await collect((await query()).rows()))[0]?.['port'],
    }
  }

  /** Reads until a node knows the statement, and sends it to a server again. */
  async function settle(ask: () => Promise<unknown>, { port }: TestServer) {
    await until(`reads at ${port}`, async () => {
      let inRow = 0
      while (inRow < 10 && (await ask()) === port) inRow++
      return inRow === 10
    })
  }

  async function failWith(server: TestServer, sqlState: string) {
    const set = async (value: string) => {
      await server.sql(`ALTER SYSTEM SET syslog_ident = '${value}'`)
      await server.sql('SELECT pg_reload_conf()')
      await expect.poll(() => server.sql('SHOW syslog_ident')).toBe(value)
    }
    onTestFinished(() => set('postgres'))
    await set(sqlState)
  }

  async function pauseReplay() {
    const resume = async () => void (await replica.sql('SELECT pg_wal_replay_resume()'))
    await replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(resume)
    await expect.poll(() => replica.isReplayPaused()).toBe(true)
    return resume
  }

  /** Leaves the table locked at the replica alone. */
  async function lockAtReplica() {
    const locker = await logIn(primary.port, 'postgres')
    await locker('BEGIN; LOCK TABLE items')
    await primary.sql('INSERT INTO noise VALUES (1)')
    const locks = "SELECT count(*) FROM pg_locks WHERE relation = 'items'::regclass AND granted"
    await expect.poll(() => replica.sql(locks)).toBe('1')
    const resume = await pauseReplay()
    await locker('COMMIT')
    return resume
  }

  beforeAll(async () => {
    primary = await TestServer.create(['autovacuum = off'])
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-sick-copies-'))
    const first = await start(primary.url())
    const hosts = `127.0.0.1:${replica.port},127.0.0.1:${primary.port}`
    peers.push(
      first,
      await start(replica.url(), first.node.tcpMultiaddrs.slice(0, 1)),
      await start(`postgres://mesh@${hosts}/postgres?servers=all&connections=8`),
    )
  })
  afterAll(async () => {
    await Promise.all(peers.map(({ node }) => node.stop('test')))
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true, force: true })
  })

  describe.each([
    ['beside the replica', 1, 'port'],
    ['beside the replica', 1, 'library'],
    ['that lists the servers', 2, 'port'],
    ['that lists the servers', 2, 'library'],
  ] as const)('for a node %s (%i), through its %s', (_, index, way) => {
    const atReplica = async () => {
      const ask = (await askersAt(peers[index]!, index === 2 ? ', prefer-remote' : ''))[way]
      await settle(ask, replica)
      return ask
    }

    it('loses its reads while it lacks a file, and gets them back', async () => {
      const ask = await atReplica()
      const path = join(replica.data, await replica.sql("SELECT pg_relation_filepath('items')"))
      await rename(path, `${path}.lost`)
      try {
        // Sessions keep the file open until the table's entry in the catalog changes.
        await primary.sql('ALTER TABLE items SET (fillfactor = 100)')
        await settle(ask, primary)
      } finally {
        await rename(`${path}.lost`, path)
      }
      await settle(ask, replica)
    })

    it('loses its reads while it may not open a file', async () => {
      const ask = await atReplica()
      const path = join(replica.data, await replica.sql("SELECT pg_relation_filepath('items')"))
      await chmod(path, 0o400)
      onTestFinished(() => chmod(path, 0o600))
      // Sessions keep the file open until the table's entry in the catalog changes.
      await primary.sql('ALTER TABLE items SET (fillfactor = 100)')
      await settle(ask, primary)
    })

    it('does not show the client that it is out of memory', async () => {
      const ask = await atReplica()
      await failWith(replica, '53200')
      await settle(ask, primary)
    })

    it('gives up a read that waits for a lock, and cancels it', async () => {
      const ask = await atReplica()
      await lockAtReplica()
      expect(await ask()).toBe(primary.port)
      await expect.poll(() => replica.sql(WAITING)).toBe('0')
    })
  })

  it('keeps a snapshot, and a session that must stay', async () => {
    const [snapshot, pinned] = [await logIn(peers[1]!.port), await logIn(peers[1]!.port)]
    const { port: free } = await askersAt(peers[1]!)
    await settle(free, replica)
    await snapshot('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
    await snapshot('TABLE noise')
    await pinned(`SET reedbase.route = 'local-only'; SET reedbase.consistency = 'node'`)
    const resume = await lockAtReplica()
    const kept = Promise.all([snapshot(READ), pinned(READ)])
    await expect.poll(() => replica.sql(WAITING)).toBe('2')
    // This read came later, so the others are overdue too when it has left.
    expect(await free()).toBe(primary.port)
    await resume()
    expect(await kept).toEqual([replica.port, replica.port])
  })

  it('passes on an error that every copy gives, and goes on reading locally', async () => {
    const { port: ask } = await askersAt(peers[1]!)
    await settle(ask, replica)
    const other = await logIn(peers[1]!.port)
    await Promise.all([failWith(replica, '53200'), failWith(primary, '53200')])
    await until('the error', () =>
      ask().then(
        () => false,
        (error: pg.DatabaseError) => error.code === '53200',
      ),
    )
    await settle(() => other(PLAIN_READ), replica)
  })

  it.each(['port', 'library'] as const)(
    'does not repeat a write by dblink at the %s',
    async (way) => {
      const write = `dblink_exec('port=${primary.port} host=127.0.0.1 user=mesh dbname=postgres',
      'INSERT INTO noise VALUES (7)')`
      await primary.sql(
        `CREATE VIEW ${way}_link AS SELECT inet_server_port() AS port, ${write}, is_well()`,
      )
      await expect.poll(() => replica.sql(`SELECT to_regclass('${way}_link')`)).not.toBe('')
      const ask = (await askersAt(peers[1]!, '', `TABLE ${way}_link`))[way]
      expect(await ask()).toBe(primary.port)
      await primary.sql('DELETE FROM noise')
      await failWith(primary, '53200')
      await expect(ask()).rejects.toThrow('sick')
      expect(await primary.sql('SELECT count(*) FROM noise')).toBe('1')
    },
  )

  it('blames no server for a missing file that a statement in a snapshot has named', async () => {
    const read = `SELECT inet_server_port() AS port FROM items, text_of`
    const ask = await logIn(peers[0]!.port)
    await settle(() => ask(`${read}('PG_VERSION')`), primary)
    await ask('BEGIN ISOLATION LEVEL REPEATABLE READ')
    await expect(ask(`${read}('none')`)).rejects.toMatchObject({ code: '58P01' })
    await ask('ROLLBACK')
    expect(await ask(`${read}('PG_VERSION')`)).toBe(primary.port)
  })

  it('cancels no read at the primary if that could change an answer', async () => {
    const hint = '/*+ rdb: consistency=eventual */'
    const [caught, plain] = [`${hint} SELECT or_zero() AS port`, `${hint} ${PLAIN_READ}`]
    const at = peers[0]!.port
    const [catcher, writer, free] = [await logIn(at), await logIn(at), await logIn(at)]
    for (let count = 0; count < 10; count++) await catcher(caught)
    await settle(() => free(plain), primary)
    const id = await writer("INSERT INTO noise VALUES (nextval('tries')) RETURNING n AS port")
    await expect
      .poll(() => replica.sql(`SELECT max(n) FROM noise WHERE n = ${id}`))
      .toBe(String(id))
    await pauseReplay()
    const locker = await logIn(primary.port, 'postgres')
    await locker('BEGIN; LOCK TABLE items')
    const kept = Promise.all([catcher(caught), writer(plain)])
    await expect.poll(() => primary.sql(WAITING)).toBe('2')
    await until('a later read to leave', async () => (await free(plain)) === replica.port)
    await locker('COMMIT')
    expect((await kept)[0]).toBe(1)
    expect(await writer('SELECT lastval()::int AS port')).toBe(id)
  })

  describe('that is the primary, and has a table locked', () => {
    const plain = `/*+ rdb: consistency=eventual */ ${PLAIN_READ}`
    const lock = async () => {
      await pauseReplay()
      await (
        await logIn(primary.port, 'postgres')
      )('BEGIN; LOCK TABLE items')
    }

    it.each([
      ['a pipeline of reads', false],
      ['the rest of a pipeline', true],
    ])('leaves %s to the replica, and keeps lastval()', async (_, isPartial) => {
      const sql = postgres({
        ...{ host: '127.0.0.1', port: peers[0]!.port, database: 'shop', user: 'mesh' },
        ...{ max: 1, fetch_types: false },
      })
      onTestFinished(() => sql.end({ timeout: 0 }))
      const ask = async (text: string) =>
        (await sql.unsafe(text, [], { prepare: true }))[0]?.['port']
      const read = () => ask(`${plain} WHERE ${isPartial ? 'id > 0' : 'id < 9'}`)
      const first = isPartial ? () => ask(plain.replace(' FROM items', '')) : read
      await settle(first, primary)
      await settle(read, primary)
      const [visit] = await sql`INSERT INTO visits DEFAULT VALUES RETURNING id`
      await lock()
      expect(await Promise.all([first(), read(), read()])).toEqual([
        (isPartial ? primary : replica).port,
        replica.port,
        replica.port,
      ])
      expect((await sql`SELECT lastval()::int AS id`)[0]).toEqual(visit)
    })

    it('loses the reads of a client with a short timeout', async () => {
      const ask = await logIn(peers[0]!.port)
      const read = () => ask(`${PLAIN_READ} WHERE id = 1`)
      await ask(`SET lock_timeout = 250; SET reedbase.consistency = 'eventual'`)
      await settle(read, primary)
      await lock()
      await settle(() => read().catch((error: pg.DatabaseError) => error.code), replica)
    })
  })

  describe.each(['port', 'library'] as const)('that is the primary, through the %s', (way) => {
    const atPrimary = async (sql = READ) => {
      const ask = (await askersAt(peers[0]!, '', sql))[way]
      await settle(ask, primary)
      return ask
    }

    it('leaves a read of a damaged page to the replica', async () => {
      const ask = await atPrimary()
      await failWith(primary, 'XX001')
      await settle(ask, replica)
    })

    it('leaves a read that waits for a lock to the replica, and runs a write once', async () => {
      const ask = await atPrimary(PLAIN_READ)
      const [writer, locker] = [await logIn(peers[0]!.port), await logIn(primary.port, 'postgres')]
      await primary.sql('ALTER SEQUENCE tries RESTART')
      const write = "INSERT INTO noise SELECT nextval('tries') FROM items"
      await writer(write)
      await pauseReplay()
      await locker('BEGIN; LOCK TABLE items')
      const written = writer(write)
      await expect.poll(() => primary.sql(WAITING)).toBe('1')
      expect(await ask()).toBe(replica.port)
      await locker('COMMIT')
      await written
      expect(await primary.sql('SELECT last_value FROM tries')).toBe('2')
    })
  })
})
