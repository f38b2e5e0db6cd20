/** The pool behind PostgreSQL clients: its size, waits for locks, and the defaults of logins. */
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, postgresVersion, TestServer } from '../../support/processes/postgres.ts'
import {
  RawClient,
  type RelayServer,
  startRelayServer,
} from '../../support/processes/relay-server.ts'
import { HeldReceiver } from '../../support/lent-server.ts'

const hasLoginTriggers = postgresVersion() >= 17
const PID = 'SELECT pg_backend_pid()'

describe.skipIf(postgresBin === null)('the pool of sessions', () => {
  let server: TestServer
  let relay: RelayServer
  let clients: pg.Client[] = []

  beforeAll(async () => {
    server = await TestServer.create(['max_connections = 40', 'max_prepared_transactions = 1'])
    await server.sql('CREATE TABLE counter AS SELECT 0 AS n')
  })
  afterEach(async () => {
    vi.restoreAllMocks()
    await Promise.all(clients.map((client) => client.end()))
    clients = []
    await relay.close()
    await until('the connections to end', async () => (await connections()) === 0)
    await server.sql('ALTER DATABASE postgres RESET ALL; ALTER ROLE mesh RESET ALL')
  })
  afterAll(() => server.remove())

  async function start(parameters = '', database = 'postgres'): Promise<void> {
    relay = await startRelayServer(server.url(database, parameters))
  }

  async function open(port = relay.port): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database: 'postgres' })
    client.on('error', () => undefined)
    await client.connect()
    clients.push(client)
    return client
  }

  async function openMany(count: number, port?: number): Promise<pg.Client[]> {
    const opened: pg.Client[] = []
    while (opened.length < count) opened.push(await open(port))
    return opened
  }

  const valueOf = async (client: pg.Client, text: string): Promise<unknown> =>
    (await client.query<unknown[]>({ text, rowMode: 'array' })).rows[0]?.[0]
  const backends = async (where: string): Promise<number> =>
    Number(await server.sql(`SELECT count(*) FROM pg_stat_activity WHERE ${where}`))
  const connections = (): Promise<number> => backends("application_name = 'reedbase-mesh'")

  /** Lets the pool's time run fast. */
  function hurry(factor: number): void {
    const now = performance.now.bind(performance)
    const startMs = now()
    vi.spyOn(performance, 'now').mockImplementation(() => startMs + factor * (now() - startMs))
  }

  async function waitForLock(count: number): Promise<Array<Promise<string>>> {
    await server.sql("BEGIN; UPDATE counter SET n = 0; PREPARE TRANSACTION 'held'")
    return (await openMany(count)).map((client) =>
      client.query('UPDATE counter SET n = n + 1').then(
        () => 'done',
        (error: pg.DatabaseError) => String(error.code),
      ),
    )
  }

  it('grows to its share before any client loses its connection', async () => {
    await start()
    // Two thirds of 40 connections, less 3 for superusers, 1 for the watch and 1 that is closing.
    const sessions = await openMany(23)
    const pids = await Promise.all(sessions.map((client) => valueOf(client, PID)))
    for (const client of sessions) await client.query('BEGIN')
    expect(await Promise.all(sessions.map((client) => valueOf(client, PID)))).toEqual(pids)
    expect(new Set(pids).size).toBe(23)
    for (const client of sessions) await client.query('COMMIT')
    for (const client of await openMany(10)) await client.query('SELECT 1')
    expect(await connections()).toBeLessThanOrEqual(24 + 2)
  })

  it('leaves a known process with its client after a pin, until others need it', async () => {
    await start('?connections=3')
    const worker = await open()
    const pid = await valueOf(worker, PID)
    await worker.query('SELECT pg_advisory_lock(1)')
    await worker.query('SELECT pg_advisory_unlock(1)')
    await until(
      'the pin to end',
      async () =>
        (await backends(
          `pid = ${Number(pid)} AND state = 'idle' AND query NOT LIKE '%pg_advisory_unlock(%'`,
        )) === 1,
    )
    const other = await open()
    await other.query('BEGIN')
    expect(await valueOf(other, PID)).not.toBe(pid)
    expect(await valueOf(worker, PID)).toBe(pid)
    const third = await open()
    await third.query('BEGIN')
    expect(await valueOf(third, PID)).toBe(pid)
  })

  it('leaves room when other programs have connections', async () => {
    await start()
    await openMany(20, server.port)
    for (const client of await openMany(20)) await client.query('SELECT 1')
    expect(await connections()).toBeLessThanOrEqual(10 + 2)
  })

  /** Keeps its connection between transactions, as a session at another node does. */
  class FarReceiver extends HeldReceiver {
    wanted = 0
    handleWanted = () => void this.wanted++
  }
  const borrow = (receiver: HeldReceiver) =>
    relay.engine.borrow(receiver, new AbortController().signal, 'read')

  it('asks sessions at other nodes for their connections', async () => {
    await start('?connections=3')
    const [one, two, three] = [new FarReceiver(), new FarReceiver(), new FarReceiver()]
    const first = await borrow(one)
    await borrow(two)
    const third = borrow(three)
    const fourth = borrow(new FarReceiver())
    await until('both to be asked', () => one.wanted === 1 && two.wanted === 1)
    first.release('clean')
    const last = await third
    // The fourth still waits, and the second session may be busy for long.
    expect(three.wanted).toBe(1)
    last.release('clean')
    await fourth
  })

  it('takes a parked connection before it asks another node', async () => {
    await start('?connections=3')
    const [far, near] = [new FarReceiver(), new HeldReceiver()]
    await borrow(far)
    const parked = await borrow(near)
    parked.park()
    await borrow(new HeldReceiver())
    expect([far.wanted, near.losses]).toEqual([0, ['taken']])
  })

  it('keeps a size that the URL names', async () => {
    await start('?connections=4')
    await Promise.all((await openMany(10)).map((client) => client.query('SELECT pg_sleep(0.2)')))
    expect(await connections()).toBeLessThanOrEqual(4 + 1)
  })

  it('shrinks when its clients are idle, and they keep their settings', async () => {
    await start()
    const sessions = await openMany(19)
    for (const [index, client] of sessions.entries()) await client.query(`SET app.n = ${index}`)
    hurry(40)
    await until('the pool to shrink', async () => (await connections()) <= 10 + 1, 600_000)
    for (const [index, client] of sessions.entries())
      expect(await valueOf(client, 'SHOW app.n')).toBe(String(index))
  })

  it.each([
    ['', 27],
    ['?connections=4', 9],
  ])('lets the statement that frees a lock pass its waiters: %j', async (parameters, count) => {
    await start(parameters)
    const freeing = await open()
    const waits = await waitForLock(count)
    await until('the waits', async () => (await backends("wait_event_type = 'Lock'")) >= 3)
    await freeing.query("COMMIT PREPARED 'held'")
    expect(new Set(await Promise.all(waits))).toEqual(new Set(['done']))
  })

  it('cancels waits for a lock that keep others out of a full server', async () => {
    await start()
    const freeing = await open()
    const waits = await waitForLock(45)
    await until('the waits', async () => (await backends("wait_event_type = 'Lock'")) >= 30)
    hurry(20)
    await freeing.query("COMMIT PREPARED 'held'")
    expect(new Set(await Promise.all(waits))).toEqual(new Set(['done', '57014']))
  })

  it.each([
    ['DATABASE postgres', 'search_path', 'other'],
    ['ROLE mesh', 'work_mem', '7MB'],
    ['DATABASE postgres', 'DateStyle', 'German, DMY'],
    ['ROLE mesh', 'IntervalStyle', 'iso_8601'],
    ['DATABASE postgres', 'bytea_output', 'escape'],
    ['DATABASE postgres', 'extra_float_digits', '0'],
  ])('gives a new session what ALTER %s has set for %s', async (object, name, value) => {
    await start('?connections=4')
    const [old] = (await openMany(3)) as [pg.Client]
    const before = await valueOf(old, `SHOW ${name}`)
    await old.query(`ALTER ${object} SET ${name} = '${value}'`)
    for (const client of await openMany(4))
      expect(await valueOf(client, `SHOW ${name}`)).toBe(value)
    await server.sql(`ALTER ${object} RESET ALL`)
    expect(await valueOf(await open(), `SHOW ${name}`)).toBe(before)
  })

  it("gives a session the database's encoding, and the node's own queries UTF8", async () => {
    await server.sql("CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
    await server.sql('CREATE TABLE words (word text)', 'latin')
    await start('?connections=1', 'latin')
    for (let turn = 0; turn < 2; turn++) {
      const { raw, greeting } = await RawClient.open(relay.port, { user: 'mesh' })
      expect(greeting.join()).toMatch(/client_encoding.LATIN1/)
      expect((await raw.query('SHOW client_encoding')).join()).toContain('LATIN1')
      const { signal } = new AbortController()
      await relay.engine.execute({ sql: "INSERT INTO words VALUES ('é')", parameters: [], signal })
    }
    expect(await server.sql('SELECT max(length(word)) FROM words', 'latin')).toBe('1')
  })

  it.skipIf(!hasLoginTriggers)('runs login triggers for each session', async () => {
    await start('?connections=2')
    await open()
    await server.sql(`
      CREATE FUNCTION public.enter() RETURNS event_trigger LANGUAGE plpgsql
        AS $$BEGIN PERFORM set_config('app.login', pg_backend_pid()::text, false); END$$;
      CREATE EVENT TRIGGER enter ON login EXECUTE FUNCTION public.enter()`)
    const logins = new Set<unknown>()
    for (let turn = 0; turn < 3; turn++) logins.add(await valueOf(await open(), 'SHOW app.login'))
    await server.sql('DROP EVENT TRIGGER enter')
    expect([...logins].filter(Boolean)).toHaveLength(3)
  })
})
