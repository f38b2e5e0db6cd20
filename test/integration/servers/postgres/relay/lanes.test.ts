/**
 * Reads on lanes, against a real server whose log shows where each has run. The relay's clock moves
 * only when a test says so, and the clients share its process, so their reads arrive together.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
} from 'vitest'
import { VirtualClock } from '../../../../support/clock.ts'
import { client } from '../../../../support/postgres-messages.ts'
import { until } from '../../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../../support/processes/postgres.ts'
import {
  RawClient,
  type RelayServer,
  startRelayServer,
} from '../../../../support/processes/relay-server.ts'

const SCHEMA = `DROP SCHEMA IF EXISTS public, other CASCADE; CREATE SCHEMA public; CREATE SCHEMA other;
CREATE TABLE items AS SELECT id, 'item ' || id AS name FROM generate_series(0, 99) id;
CREATE TABLE other.items AS SELECT id, 'other ' || id AS name FROM generate_series(0, 99) id;
CREATE TABLE notes AS TABLE items;
CREATE TABLE visits (id int);
CREATE VIEW shown AS TABLE items;
CREATE VIEW ports AS SELECT inet_client_port() AS port;
CREATE FUNCTION visit(int) RETURNS text LANGUAGE plpgsql
  AS $$BEGIN INSERT INTO visits VALUES ($1); RAISE NOTICE 'visit'; RETURN $1; END$$;
CREATE FUNCTION move() RETURNS text STABLE LANGUAGE sql
  AS $$SELECT set_config('search_path', 'other', false)$$`
const ITEM = 'SELECT name FROM items WHERE id = $1'
const ITEMS = ['item 0', 'item 1', 'item 2']

describe.skipIf(postgresBin === null)('lanes', () => {
  let server: TestServer
  let relay: RelayServer
  let clock: VirtualClock
  let admin: RawClient
  let logStart = 0

  const log = () => readFileSync(join(server.folder, 'log'), 'latin1')
  const onLanes = () => [
    ...log()
      .slice(logStart)
      .matchAll(/\[(\d+)\] LOG: +execute reedbase_lane_/g),
  ]
  const lanePid = () => onLanes().at(-1)?.[1]

  beforeAll(async () => {
    server = await TestServer.create(['log_statement = all', "log_line_prefix = '[%p] '"])
  })
  beforeEach(async () => {
    await server.sql(SCHEMA)
    clock = new VirtualClock()
    relay = await startRelayServer(server.url('postgres', '?connections=16'), clock)
    admin = (await RawClient.open(server.port, { user: 'mesh', database: 'postgres' })).raw
    logStart = log().length
  })
  afterEach(async () => {
    await admin.query('ROLLBACK; ALTER ROLE mesh RESET ALL; ALTER ROLE mesh CONNECTION LIMIT -1')
    admin.close()
    await relay.close()
  })
  afterAll(() => server.remove())

  async function open(sql = ITEM, options = '', count = 3) {
    const clients: RawClient[] = []
    while (clients.length < count) {
      const { raw } = await RawClient.open(relay.port, { user: 'mesh', options })
      raw.send(client.parse(sql, 's', [23]), client.sync())
      await raw.until('ReadyForQuery')
      clients.push(raw)
    }
    return clients
  }

  const run = (value: number) => [
    client.bind({ statement: 's', values: [`${value}`] }),
    client.describePortal(),
    client.execute(),
    client.sync(),
  ]
  const answerOf = async (raw: RawClient) =>
    (await raw.until('ReadyForQuery'))
      .flatMap((line) => /^(?:DataRow|ErrorResponse) (.*)/.exec(line)?.[1] ?? [])
      .join()

  /** Each client runs its statement, by default with its own index. */
  function round(clients: RawClient[], values: number[] = []) {
    return clients.map((raw, at) => {
      raw.send(...run(values[at] ?? at))
      return answerOf(raw)
    })
  }
  const answers = (clients: RawClient[], values?: number[]) => Promise.all(round(clients, values))

  async function repeat(clients: RawClient[]) {
    const first = await answers(clients)
    for (let count = 0; count < 100; count++) expect(await answers(clients)).toEqual(first)
    return first
  }

  /** Reads until a whole round has run on lanes. */
  async function enterLanes(clients: RawClient[]) {
    await until('a round on lanes', async () => {
      clock.advance(1_001)
      await repeat(clients)
      const before = onLanes().length
      await answers(clients)
      return onLanes().length === before + clients.length
    })
    return clients
  }

  /** Leaves the first client's read waiting for a lock on the lane, and two others behind it. */
  async function blockLane() {
    const clients = [
      ...(await open(ITEM.replace('items', 'notes'), '', 1)),
      ...(await open(ITEM, '', 2)),
    ]
    await enterLanes(clients)
    // The lane's process does not run, so that its own timeout cannot end the wait.
    const pid = Number(lanePid())
    await admin.query('BEGIN; LOCK notes')
    process.kill(pid, 'SIGSTOP')
    const [blocked, ...others] = round(clients)
    await until('the reads to leave', () => relay.sessions.every((session) => !session.isQuiet()))
    await admin.query('SELECT')
    const resume = () => process.kill(pid, 'SIGCONT')
    return { clients, blocked, others: Promise.all(others), pid, resume }
  }

  it('give each client the messages that the server gives, and see each commit', async () => {
    const clients = await enterLanes(await open())
    await admin.query("UPDATE items SET name = 'new' WHERE id = 1")
    admin.send(client.parse(ITEM, 's'), client.sync())
    await admin.until('ReadyForQuery')
    const before = onLanes().length
    for (const [at, raw] of clients.entries()) raw.send(...run(at))
    for (const [at, raw] of clients.entries()) {
      admin.send(...run(at))
      expect(await raw.until('ReadyForQuery')).toEqual(await admin.until('ReadyForQuery'))
    }
    expect(onLanes()).toHaveLength(before + 3)
  })

  it('keep sessions with other settings apart', async () => {
    const clients = [...(await open()), ...(await open(ITEM, '-c search_path=other', 2))]
    expect(await answers(await enterLanes(clients))).toEqual([...ITEMS, 'other 3', 'other 4'])
  })

  it('keep sessions apart that have logged in with other defaults', async () => {
    const sql = 'SELECT 1 / 3::float8'
    const earlier = await open(sql)
    await repeat(earlier.slice(0, 1))
    for (const raw of earlier) await answers([raw])
    await admin.query('ALTER ROLE mesh SET extra_float_digits = -13')
    expect(await repeat(earlier)).toEqual(Array(3).fill('0.3333333333333333'))
    const later = await enterLanes(await open(sql))
    expect((await repeat([...earlier, ...later])).slice(2, 4)).toEqual([
      '0.3333333333333333',
      '0.33',
    ])
  })

  it.each([
    'SET search_path = other',
    'SELECT move()',
    'BEGIN; SET LOCAL search_path = other',
    'CREATE TEMP TABLE items AS TABLE other.items',
  ])('are left by a session after %s', async (sql) => {
    const clients = await enterLanes(await open())
    await clients[1]?.query(sql)
    expect(await repeat(clients)).toEqual(['item 0', 'other 1', 'item 2'])
  })

  it('prepare a statement again for a client that has prepared it later', async () => {
    const sql = 'SELECT upper(name) FROM notes WHERE id = 0'
    await enterLanes(await open(sql, '-c search_path=other,public'))
    await admin.query('CREATE TABLE other.notes AS TABLE other.items')
    const later = await enterLanes(await open(sql, '-c search_path=other,public'))
    expect(await answers(later)).toEqual(Array(3).fill('OTHER 0'))
  })

  it('tell a new role from the one that had its name', async () => {
    const openAsApp = () => open('SELECT current_user', '-c role=app')
    await admin.query('CREATE ROLE app')
    const earlier = await enterLanes(await openAsApp())
    await admin.query('ALTER ROLE app RENAME TO former; CREATE ROLE app')
    expect(await answers(await enterLanes(await openAsApp()))).toEqual(Array(3).fill('app'))
    // The lanes close, and the next one of the earlier sessions gets the new role.
    clock.advance(10_000)
    expect(await repeat(earlier)).toEqual(Array(3).fill('former'))
  })

  it('take no connection of a role that has a limit', async () => {
    await admin.query('ALTER ROLE mesh CONNECTION LIMIT 50')
    expect([await repeat(await open()), onLanes()]).toEqual([ITEMS, []])
  })

  it('leave a session with a short idle timeout on its connection', async () => {
    await repeat(await open(ITEM, '-c idle_session_timeout=9s'))
    expect(onLanes()).toEqual([])
  })

  it('keep the meaning of open statements after a reload of the server', async () => {
    const sql = 'SELECT count(*) FROM items WHERE id = $1 AND nullif(id, id) = NULL'
    const clients = await enterLanes(await open(sql))
    const { raw: later } = await RawClient.open(relay.port, { user: 'mesh', options: '' })
    await later.query('SELECT 1')
    const reload = async (value: string) => {
      await server.sql(`ALTER SYSTEM SET transform_null_equals = ${value}`)
      await server.sql('SELECT pg_reload_conf()')
    }
    await reload('on')
    onTestFinished(() => reload('off'))
    await until('the reload', async () => {
      later.send(client.query('SELECT NULL::int = NULL'))
      return (await answerOf(later)) === 't'
    })
    later.send(client.parse(sql, 's', [23]), client.sync())
    await later.until('ReadyForQuery')
    expect(await repeat([...clients, later])).toEqual(['0', '0', '0', '1'])
  })

  it('are not used within a snapshot', async () => {
    const clients = await enterLanes(await open())
    await clients[1]?.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
    await answers(clients)
    await admin.query("UPDATE items SET name = 'new'")
    expect(await repeat(clients)).toEqual(['new', 'item 1', 'new'])
  })

  it.each([
    'SELECT pg_backend_pid()',
    'SELECT port FROM ports',
    "SELECT current_setting('transaction_read_only')",
    'SELECT name FROM pg_prepared_statements',
    "SELECT 'now'::timestamp",
    "SELECT 'NOW()'::timestamp",
    "SELECT '{n\\ow}'::timestamp[]",
    "SELECT (text 'statement_timeout').current_setting",
    "SELECT E'\\tnow'::timestamp",
    "SELECT 'n'\n'ow'::timestamp",
    'SELECT visit($1)',
    'SHOW statement_timeout',
    `${ITEM} FOR SHARE`,
  ])('do not run %s', async (sql) => {
    const clients = [...(await enterLanes(await open())), ...(await open(sql))]
    await repeat(clients)
    expect(
      new Set(
        log()
          .slice(logStart)
          .match(/reedbase_lane_\w+/g),
      ).size,
    ).toBe(1)
  })

  it('leave an error to the client that has caused it', async () => {
    const clients = await enterLanes(await open('SELECT 12 / ($1 + 1)'))
    expect(await answers(clients, [0, -1, 2])).toEqual(['12', '22012', '4'])
    expect(await repeat(clients)).toEqual(['12', '6', '4'])
  })

  it('leave a large answer to the own connection', async () => {
    const clients = await enterLanes(await open("SELECT repeat('x', $1)"))
    expect((await answers(clients, [1, 1e6, 3])).map(({ length }) => length)).toEqual([1, 1e6, 3])
  })

  it('write nothing when a view has begun to write', async () => {
    const clients = await enterLanes(await open(ITEM.replace('items', 'shown')))
    await admin.query('CREATE OR REPLACE VIEW shown AS SELECT 0 AS id, visit(1) AS name')
    expect(await answers(clients, [0, 0, 0])).toEqual(['1', '1', '1'])
    expect(await server.sql('SELECT count(*) FROM visits')).toBe('3')
  })

  it('refuse a statement whose columns have changed before the lane prepares it', async () => {
    const clients = await enterLanes(await open())
    const late = await open('SELECT * FROM notes WHERE id = $1', '', 1)
    await repeat(late)
    await admin.query('ALTER TABLE notes ADD extra int')
    expect(await answers([...clients, ...late])).toEqual([...ITEMS, '0A000'])
  })

  it('return the reads when the lane stalls, and drop its late answers', async () => {
    const { clients, blocked, others, resume } = await blockLane()
    clock.advance(30)
    expect(await others.finally(resume)).toEqual(ITEMS.slice(1))
    await admin.query('COMMIT')
    expect(await blocked).toBe('item 0')
    expect(await answers(clients, [7, 8, 9])).toEqual(['item 7', 'item 8', 'item 9'])
    expect(await repeat(clients)).toEqual(ITEMS)
  })

  it('let a read wait for a lock longer than the lane does', async () => {
    const { blocked, others, resume } = await blockLane()
    resume()
    expect(await others).toEqual(ITEMS.slice(1))
    await admin.query('COMMIT')
    expect(await blocked).toBe('item 0')
  })

  it('cancel only the read of the client that asks', async () => {
    const { blocked, others, resume } = await blockLane()
    relay.sessions[0]?.cancel()
    expect(await blocked?.finally(resume)).toBe('57014')
    expect(await others).toEqual(ITEMS.slice(1))
  })

  it('answer in order when a client sends more', async () => {
    const { clients, others, resume } = await blockLane()
    clients[1]?.send(client.query("SELECT 'next'"))
    await until('its answers', () => relay.sessions[1]?.isQuiet()).finally(resume)
    expect(await others).toEqual(ITEMS.slice(1))
    expect(await answerOf(clients[1] as RawClient)).toBe('next')
  })

  it('lose no read with their connection', async () => {
    const { blocked, others, pid, resume } = await blockLane()
    await admin.query(`SELECT pg_terminate_backend(${pid}); COMMIT`).finally(resume)
    expect([await blocked, ...(await others)]).toEqual(ITEMS)
  })

  it('give their connection to a session that needs it, and leave nothing there', async () => {
    const clients = await enterLanes(await open(ITEM, '-c search_path=other'))
    for (const raw of clients) await raw.query('BEGIN')
    const states: string[] = []
    for (let count = 0; count < 9; count++) {
      const { raw } = await RawClient.open(relay.port, { user: 'mesh' })
      raw.send(
        client.query(`BEGIN; SELECT pg_backend_pid(), (SELECT count(*) FROM pg_prepared_statements),
          (SELECT count(*) FROM pg_settings WHERE source = 'session')`),
      )
      states.push(await answerOf(raw))
    }
    expect(states.filter((state) => !state.endsWith('| 0 | 0'))).toEqual([])
  })
})
