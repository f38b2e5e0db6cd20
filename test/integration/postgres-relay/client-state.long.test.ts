/** Session state belongs to its client, at the node beside the server and through a tunnel. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SCHEMA = `
CREATE TABLE orders (id serial, client int);
CREATE TABLE parents (n int PRIMARY KEY);
CREATE TABLE children (n int REFERENCES parents ON UPDATE CASCADE);
INSERT INTO parents VALUES (0);
INSERT INTO children VALUES (0);
CREATE TABLE audited (n int);
CREATE TABLE events (n int) PARTITION BY RANGE (n);
CREATE TABLE all_events PARTITION OF events DEFAULT;
CREATE FUNCTION remember() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM set_config('app.' || TG_ARGV[0], 'ann', false); RETURN NEW; END$$;
CREATE TRIGGER remember AFTER INSERT ON all_events FOR EACH ROW EXECUTE FUNCTION remember('event');
CREATE FUNCTION set_tenant(t text) RETURNS text STABLE LANGUAGE sql AS $$SELECT set_config('app.tenant', t, false)$$;
CREATE FUNCTION set_any(n text, v text) RETURNS text LANGUAGE sql AS $$SELECT set_config(n, v, false)$$;
CREATE FUNCTION enter(v text) RETURNS text LANGUAGE sql AS $$SELECT set_any('app.' || 'hidden', v)$$;
CREATE FUNCTION grab(n int) RETURNS void LANGUAGE sql AS $$SELECT pg_advisory_lock(n)$$;
CREATE VIEW as_ann AS SELECT set_tenant('ann');
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN CREATE TEMP TABLE basket AS SELECT NEW.n; RETURN NEW; END$$;
CREATE TRIGGER audit BEFORE UPDATE ON children FOR EACH ROW EXECUTE FUNCTION audit();
CREATE TRIGGER audit BEFORE INSERT ON audited FOR EACH ROW EXECUTE FUNCTION audit()`
const SETTINGS = `SELECT concat_ws('|', current_setting('app.tenant'), current_setting('timezone'), lower(current_setting('search_path')))`

describe.skipIf(postgresBin === null)('session state', () => {
  let folder: string
  let server: TestServer
  const nodes: OperatedNode[] = []
  const ports = new Map<string, number>()
  let clients: pg.Client[] = []

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(SCHEMA)
    await server.sql('ALTER SYSTEM SET max_connections = 30')
    await server.stop()
    await server.start()
    folder = await mkdtemp(join(tmpdir(), 'reedbase-state-'))
    const databases = {
      shared: server.url('postgres', '?connections=2'),
      own: server.url('postgres', '?connections=2&pool=session'),
    }
    for (const name of ['beside', 'entry']) {
      const port = await freePort()
      const node = await createNode({
        name,
        seeds: nodes.flatMap(({ tcpMultiaddrs }) => tcpMultiaddrs.slice(0, 1)),
        dataDir: join(folder, name),
        listen: '127.0.0.1:0',
        postgres: { listen: `127.0.0.1:${port}` },
        databases: name === 'beside' ? databases : {},
      })
      nodes.push(node)
      ports.set(name, port)
    }
    await until('the databases to be known', () => open('entry').then(Boolean, () => false))
  })
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop('the test is over')))
    await server.remove()
    await rm(folder, { recursive: true, force: true })
  })
  afterEach(async () => {
    await Promise.all(clients.map((client) => client.end()))
    clients = []
    await until('the locks to end', async () => (await locks()) === '0')
  })

  async function open(
    node: string,
    database = 'shared',
    config: pg.ClientConfig = {},
  ): Promise<pg.Client> {
    const client = new pg.Client({
      host: '127.0.0.1',
      port: ports.get(node),
      user: 'mesh',
      database,
      ...config,
    })
    await client.connect()
    clients.push(client)
    return client
  }
  /** Returns the first value, or the SQLSTATE of the error. */
  const ask = (client: pg.Client, text: string, values: unknown[] = []): Promise<unknown> =>
    client.query<unknown[]>({ text, values, rowMode: 'array' }).then(
      ({ rows }) => rows[0]?.[0],
      (error: pg.DatabaseError) => error.code,
    )
  const locks = (): Promise<string> =>
    server.sql("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")

  describe.each(['beside', 'entry'])('at the node %s', (node) => {
    it.each([
      ['a stable function', "SELECT set_tenant('ann')", 'app.tenant'],
      ['a view', 'SELECT * FROM as_ann', 'app.tenant'],
      ['a function that computes the name', "SELECT enter('ann')", 'app.hidden'],
      ['the trigger of a partition', 'INSERT INTO events VALUES (1)', 'app.event'],
    ])('keeps a setting of %s for its client alone', async (_what, sql, name) => {
      const [ann, bob] = [await open(node), await open(node)]
      const read = `SELECT coalesce(current_setting('${name}', true), '')`
      await ask(ann, sql)
      expect([await ask(bob, read), await ask(ann, read)]).toEqual(['', 'ann'])
    })

    it.each([
      `RESET ALL; ${SETTINGS}`,
      `SET app.tenant = ''; RESET "app".tenant; SET TIME ZONE LOCAL; ${SETTINGS}`,
      `;; SELECT 'é😀;'; SET search_path TO DEFAULT; SET LOCAL app.tenant = DEFAULT; ${SETTINGS}`,
      "SELECT 'é😀'; RESET ALL; SELECT 1; RESET timezone; SELECT unknown",
      "RESET ALL; SET app.tenant = ''",
      'RESET ALL; BEGIN ISOLATION LEVEL SERIALIZABLE',
      'SELECT 1 / 0; RESET ALL',
      'RESET ALL; SELEC',
      'DISCARD ALL;',
      'DISCARD ALL; SELECT 1',
      { name: 'reset', text: 'RESET ALL' },
      { name: 'discard', text: 'DISCARD ALL' },
    ])('returns to the startup settings as the server does: %j', async (query) => {
      const options = '-c app.tenant=acme -c timezone=Asia/Tokyo -c search_path=Acme,\\ "B"'
      const answers = []
      for (const config of [{}, { port: server.port, database: 'postgres' }]) {
        const client = await open(node, 'shared', { options, ...config })
        const heard: unknown[] = []
        client.connection.on('parameterStatus', (status) => heard.push(status))
        const outcome = await client.query(typeof query === 'string' ? query : { ...query }).then(
          (results) => [results].flat().map(({ command, rows }) => [command, rows]),
          ({ code, position }: pg.DatabaseError) => [code, position],
        )
        const settings = await ask(client, SETTINGS)
        answers.push({ outcome, heard, settings: String(settings).toLowerCase() })
      }
      expect(answers[0]).toEqual(answers[1])
    })

    it('keeps a setting of a domain within another type for its client alone', async () => {
      await server.sql(`CREATE DOMAIN ${node}_id AS text CHECK (set_tenant(VALUE) > '')`)
      const [ann, bob] = [await open(node), await open(node)]
      const read = "SELECT coalesce(current_setting('app.tenant', true), '')"
      await ask(ann, `SELECT '{ann}'::_${node}_id`)
      expect([await ask(bob, read), await ask(ann, read)]).toEqual(['', 'ann'])
      await server.sql(`DROP DOMAIN ${node}_id`)
    })

    it('keeps a setting of the check of a new domain for its client alone', async () => {
      const [ann, bob] = [await open(node), await open(node)]
      const read = `SELECT coalesce(current_setting('app.${node}', true), '')`
      await ask(ann, "SELECT set_tenant('ann')")
      await ask(bob, read)
      await server.sql(
        `CREATE DOMAIN ${node}_tag AS text CHECK (set_config('app.${node}', VALUE, false) > '')`,
      )
      await ask(ann, `SELECT 'ann'::${node}_tag`)
      expect([await ask(bob, read), await ask(ann, read)]).toEqual(['', 'ann'])
    })

    it('keeps a setting after the function that made it is dropped', async () => {
      const [ann, bob] = [await open(node), await open(node)]
      const create = (name: string): string =>
        `CREATE FUNCTION once() RETURNS text RETURN set_config('app.${name}', '${name}', false)`
      await server.sql(create('a'))
      await ask(ann, 'SELECT once()')
      await ask(bob, 'SELECT 1')
      await ann.query(`DROP FUNCTION once; ${create('b')}; SELECT once(); DROP FUNCTION once`)
      const read = "SELECT concat(current_setting('app.a', true), current_setting('app.b', true))"
      expect([await ask(bob, read), await ask(ann, read)]).toEqual(['', 'ab'])
    })

    it.each(['INSERT INTO audited VALUES (7)', 'UPDATE parents SET n = n + 1'])(
      'keeps the temporary table of a trigger for its client alone: %s',
      async (sql) => {
        const [ann, bob] = [await open(node), await open(node)]
        await ask(ann, sql)
        const read = 'SELECT count(*)::int FROM basket'
        expect([await ask(bob, read), await ask(ann, read)]).toEqual(['42P01', 1])
      },
    )

    it('ends the lock of a function with its client, whose connection nobody has needed', async () => {
      const ann = await open(node)
      await ask(ann, 'SELECT grab(1)')
      expect(await locks()).toBe('1')
      await ann.end()
      await until('the lock to end', async () => (await locks()) === '0')
    })

    it('leaves a known process with its client after a pin, until others need it', async () => {
      const worker = await open(node)
      // In this small pool, even a catalog query of the node needs the worker's connection.
      await until('a round in which nobody else needs the connection', async () => {
        const pid = await ask(worker, 'SELECT pg_backend_pid()')
        await ask(worker, 'SELECT pg_advisory_lock(1)')
        await ask(worker, 'SELECT pg_advisory_unlock(1)')
        await ask(worker, 'SELECT 1')
        // A connection that has passed on was reset.
        const last = `SELECT query FROM pg_stat_activity WHERE pid = ${String(pid)}`
        if ((await server.sql(last)) !== 'SELECT 1') return false
        return (await ask(worker, 'SELECT pg_backend_pid()')) === pid
      })
      expect(await ask(await open(node), 'SELECT 2')).toBe(2)
    })

    it('gives each client its own lastval()', async () => {
      const several = await Promise.all([1, 2, 3].map(() => open(node)))
      await Promise.all(
        several.map(async (client, n) => {
          for (let round = 0; round < 5; round++) {
            const id = await ask(client, 'INSERT INTO orders (client) VALUES ($1) RETURNING id', [
              n,
            ])
            expect(await ask(client, 'SELECT lastval()::int')).toBe(id)
            expect(await ask(client, 'SELECT lastval()::int + $1', [0])).toBe(id)
            expect([id, '55000']).toContain(
              await ask(client, "SELECT currval('orders_id_seq')::int"),
            )
          }
        }),
      )
      expect(await ask(await open(node), 'SELECT lastval()')).toBe('55000')
    })

    it('refuses a lock beyond the limit before it is taken, and lets all sessions go on', async () => {
      const answers: unknown[] = []
      while (!answers.includes('53300'))
        answers.push(await ask(await open(node), 'SELECT pg_advisory_lock($1)', [answers.length]))
      // Three quarters of 30 connections, less 3 of the superuser, 2 of the pool and the watch.
      expect([answers.length - 1, await locks()]).toEqual([18, '18'])
      const [first, last] = [clients.at(-2), clients.at(-1)] as [pg.Client, pg.Client]
      await ask(last, 'BEGIN')
      expect(await ask(last, 'CREATE TEMP TABLE t ()')).toBe('53300')
      expect(await ask(last, 'SELECT 1')).toBe('25P02')
      await ask(last, 'ROLLBACK')
      expect(await ask(last, 'INSERT INTO orders (client) VALUES (1) RETURNING client')).toBe(1)
      await ask(first, 'SELECT pg_advisory_unlock_all()')
      await until(
        'room',
        async () => (await ask(await open(node), 'SELECT pg_advisory_lock(99)')) === '',
      )
    })

    it('names a session as the sender of its own notifications', async () => {
      const [ann, bob] = [await open(node), await open(node)]
      const own = (ann as pg.Client & { readonly processID: number }).processID
      const senders: boolean[] = []
      ann.on('notification', ({ processId }) => senders.push(processId === own))
      await ann.query('LISTEN news; NOTIFY news')
      await bob.query('NOTIFY news')
      await until('both notifications', () => senders.length === 2)
      expect(senders).toEqual([true, false])
    })

    it('lets 200 sessions listen, and gives each every notification once and in order', async () => {
      const listeners: pg.Client[] = []
      while (listeners.length < 200) listeners.push(await open(node))
      const heard = listeners.map((client) => {
        const payloads: number[] = []
        client.on('notification', ({ payload }) => payloads.push(Number(payload)))
        return payloads
      })
      // A node has at most 100 tunnels to a peer.
      for (const group of [0, 50, 100, 150])
        await Promise.all(listeners.slice(group, group + 50).map((one) => one.query('LISTEN jobs')))
      const sender = new pg.Client(server.url())
      clients.push(await sender.connect().then(() => sender))
      const work = { isOver: false }
      const working = Promise.all(
        listeners.slice(-8).map(async (client) => {
          for (let round = 0; round < 5; round++)
            expect(await ask(client, 'SELECT array(SELECT pg_listening_channels())')).toEqual([
              'jobs',
            ])
        }),
      ).finally(() => (work.isOver = true))
      const sent: number[] = []
      while (!work.isOver && sent.length < 300) {
        await sender.query(`NOTIFY jobs, '${sent.length}'`)
        sent.push(sent.length)
      }
      await working
      const leaving = listeners[100] as pg.Client
      await leaving.query('UNLISTEN jobs')
      await ask(await open(node), "NOTIFY jobs, '-1'")
      const expected = listeners.map((client) => (client === leaving ? sent : [...sent, -1]))
      await until('the last', () => heard.every((all, at) => at === 100 || all.at(-1) === -1))
      expect(heard).toEqual(expected)
    })

    it('gives each client a connection of its own with pool=session', async () => {
      const several = [await open(node, 'own'), await open(node, 'own'), await open(node, 'own')]
      const pids = (): Promise<unknown[]> =>
        Promise.all(several.map((client) => ask(client, 'SELECT pg_backend_pid()')))
      const before = await pids()
      expect(new Set(before).size).toBe(3)
      expect(await pids()).toEqual(before)
    })
  })

  it('ignores a seed among the startup settings, as the server does', async () => {
    for (const config of [{ port: server.port, database: 'postgres' }, {}]) {
      const draw = async (): Promise<unknown> =>
        ask(
          await open('beside', 'shared', { options: '-c seed=0.5', ...config }),
          'SELECT random()',
        )
      expect(await draw(), JSON.stringify(config)).not.toBe(await draw())
    }
  })

  it('ends a session whose settings no connection takes any more', async () => {
    const [ann, bob] = [await open('beside'), await open('beside')]
    const ended = new Promise((resolve) => ann.on('error', resolve))
    await ask(bob, 'CREATE ROLE passing')
    await ask(ann, 'SET ROLE passing')
    await ask(bob, 'DROP ROLE passing')
    expect(await ask(ann, 'SELECT 1')).toBe('22023')
    expect(await ended).toBeInstanceOf(Error)
  })

  it('ends a session whose function may have left state on a lost connection', async () => {
    const ann = await open('beside')
    const codes: unknown[] = []
    ann.on('error', (error) => codes.push((error as pg.DatabaseError).code))
    const pid = await ask(ann, 'SELECT pg_backend_pid(), grab(1)')
    await server.sql(`SELECT pg_terminate_backend(${Number(pid)}, 5000)`)
    codes.push(await ask(ann, 'SELECT 1'))
    expect(codes).toContain('57P01')
  })
})
