/**
 * Tenants under row-level security send generated steps through a node, and must get the answers
 * that the server gives them directly. After each step a canary must find no setting, no lock and
 * no prepared statement on the pooler's server connections. `CANARY_SEEDS=500` runs the long form,
 * and `PGBOUNCER_BIN` names another PgBouncer.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Chance } from '../../conformance/differential/chance.ts'
import { Connection } from '../../conformance/differential/connection.ts'
import { describeRequest, type Request, simple } from '../../conformance/differential/requests.ts'
import { client } from '../../support/postgres-messages.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SEEDS = Array.from({ length: Number(process.env['CANARY_SEEDS'] ?? 6) }, (_, at) => at + 1)
const SCHEMA = `
CREATE ROLE web;
CREATE TABLE orders AS SELECT unnest('{a,a,b,c}'::text[]) AS tenant;
ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON orders USING (tenant = current_setting('app.tenant', true));
CREATE TABLE tokens AS SELECT 'a'::text AS tenant;
CREATE TABLE visits (tenant text DEFAULT current_setting('app.tenant', true));
CREATE TABLE seats (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);
CREATE UNLOGGED TABLE scratch ();
CREATE FUNCTION choose(name text) RETURNS text STABLE LANGUAGE sql AS $$SELECT set_config('app.tenant', name, true)$$;
CREATE FUNCTION keep(name text) RETURNS text STABLE LANGUAGE sql AS $$SELECT set_config('app.tenant', name, false)$$;
CREATE FUNCTION claim(key text, name text) RETURNS text STABLE LANGUAGE sql AS $$SELECT set_config('app.' || key, name, true)$$;
CREATE FUNCTION log_in(name text) RETURNS bool STABLE LANGUAGE plpgsql AS $$
  BEGIN PERFORM choose(name), set_config('role', 'web', true); RETURN true; END$$;
CREATE FUNCTION log_in_today(name text) RETURNS bool STABLE LANGUAGE sql AS $$SELECT log_in(name) WHERE now() > '2020-01-01'$$;
CREATE FUNCTION redeem(tokens) RETURNS bool STABLE LANGUAGE sql AS $$SELECT log_in($1.tenant)$$;
CREATE FUNCTION redeem_all() RETURNS bool STABLE LANGUAGE sql AS $$SELECT t.redeem FROM tokens t$$;
CREATE FUNCTION as_web() RETURNS void LANGUAGE plpgsql AS $$BEGIN SET LOCAL ROLE web; SET LOCAL app.tenant = 'b'; END$$;
CREATE FUNCTION lock_up() RETURNS void LANGUAGE sql AS $$SELECT pg_advisory_lock(3)$$;
CREATE VIEW entrance AS SELECT as_web()::text;
GRANT ALL ON ALL TABLES IN SCHEMA public TO web`
/** Sets those timeouts of transactions that the server's version has. */
const TIMEOUTS = `DO $$DECLARE one text; BEGIN
  FOR one IN SELECT name FROM pg_settings WHERE name ~ 'transaction.*_timeout' LOOP
    EXECUTE format('ALTER DATABASE hasty SET %I = 2000', one);
  END LOOP;
END$$`

const READ = `SELECT current_user, string_agg(tenant, '' ORDER BY tenant) FROM orders`
const STATE = `SELECT current_user, session_user, coalesce(current_setting('app.tenant', true), ''),
  current_setting('search_path'), current_setting('work_mem'), current_setting('TimeZone'),
  current_setting('transaction_isolation'), '1 day'::interval, to_regclass('notes')`
const LOCKS = `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()`
const PREPARED = `SELECT statement FROM pg_prepared_statements WHERE statement !~ 'of the client'`

/** In the relay's block, a statement completes before its commit fails, and ROLLBACK is quiet. */
const MAY_DIFFER = /^(?:CommandComplete INSERT 0 2|NoticeResponse 25P01)$/
const HELD = `SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'`

/** Ways to become a tenant within a transaction. The first six leave it on its replica. */
const LOGINS = [
  ['SET LOCAL ROLE web', "SELECT set_config('app.tenant', 'a', true)"],
  ['SET LOCAL ROLE web', "SELECT choose('a')"],
  ["SELECT log_in('b')"],
  ['SELECT t.redeem FROM tokens t'],
  ['TABLE entrance'],
  ["SELECT log_in('a')", 'SAVEPOINT s', "SELECT log_in('b')"],
  ["SELECT log_in('a'); SAVEPOINT s; SELECT log_in('b')"],
  ['SELECT redeem_all()'],
  ["SELECT log_in_today('c')"],
  [READ, 'SET LOCAL ROLE web', "SELECT claim('tenant', 'c')"],
  ['SET ROLE web', "SELECT keep('b')"],
]
/** Statements that take a transaction to the primary: beforehand, or after a replica's refusal. */
const MOVES = ['TABLE scratch', "SELECT pg_walfile_name('0/1') > ''"]

const STATEMENTS = [
  ...[READ, READ, STATE, STATE, 'SELECT 1 / 0', 'SELECT nothing', ''],
  'INSERT INTO visits DEFAULT VALUES RETURNING coalesce(tenant, $$$$)',
  'INSERT INTO seats VALUES (1), (1)',
  ...["SET app.tenant = 'a'", "SET SESSION app.tenant TO 'b'", 'RESET app.tenant', 'RESET ALL'],
  ...['SET ROLE web', 'RESET ROLE', 'SET SESSION AUTHORIZATION web', 'RESET SESSION AUTHORIZATION'],
  ...["SELECT set_config('app.tenant', 'c', false)", "SELECT keep('b')", "SELECT log_in('c')"],
  "DO $$BEGIN /* more */ SET work_mem = '99kB'; END$$",
  "SELECT set_config(name, '66kB', false) FROM pg_settings WHERE name = 'work_mem'",
  ...['CREATE TEMP TABLE notes AS SELECT 1', 'TABLE notes', 'DROP TABLE notes', 'DISCARD TEMP'],
  ...['SELECT pg_advisory_lock_shared(1)', 'SELECT pg_advisory_unlock_all()', LOCKS],
  ...["SET work_mem = '77kB'", "SET work_mem = 'wrong'", 'SET intervalstyle = iso_8601'],
  ...["SET TIME ZONE 'Asia/Tokyo'", 'SET search_path = "Odd one", public'],
  'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ',
]

const extended = (...texts: string[]): Request => ({
  protocol: 'extended',
  statements: texts.map((text) => ({ text })),
})

const raw = (text: string, ...messages: Buffer[]): Request => ({
  protocol: 'extended',
  statements: [{ text, messages }],
})

function stepOf(chance: Chance): Request[] {
  const one = (): string => chance.pick(STATEMENTS)
  const batch = (...texts: string[]): Request =>
    chance.oneIn(2) ? simple(texts.join('; ')) : { ...extended(...texts), flushes: chance.oneIn(4) }
  const end = chance.pick(['COMMIT', 'END', 'ROLLBACK'])
  switch (chance.between(1, 8)) {
    case 1:
      return ['BEGIN', one(), 'SAVEPOINT s', one(), 'ROLLBACK TO s', one(), end].map((sql) =>
        batch(sql),
      )
    case 2:
      return [batch('BEGIN', one()), batch(one(), end), batch('ROLLBACK')]
    case 3:
      return [batch('BEGIN ISOLATION LEVEL SERIALIZABLE', STATE, end, READ)]
    case 4:
      return [chance.oneIn(3) ? batch('DISCARD ALL') : batch(one(), one())]
    case 5:
      return [batch('BEGIN', one(), end, 'BEGIN', one()), batch(end)]
    default:
      return [batch(one())]
  }
}

describe.skipIf(postgresBin === null || pgbouncerBin === null)('tenants', () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let besidePrimary: NodeProcess
  const ports = { primary: 0, replica: 0 }
  const bouncers = new Map<string, TestBouncer>()

  beforeAll(async () => {
    primary = await TestServer.create()
    for (const sql of [SCHEMA, 'CREATE DATABASE hasty', TIMEOUTS]) await primary.sql(sql)
    replica = await TestServer.replicaOf(primary)
    for (const [name, ...settings] of [
      ['session', 'pool_mode = session'],
      ['transaction', 'pool_mode = transaction'],
      ['rotating', 'pool_mode = transaction', 'server_round_robin = 1'],
    ] as const)
      bouncers.set(name, await TestBouncer.start(primary, settings))
    mesh = await TestMesh.create()
    mesh.isPatient = true
    const args = ['--postgres-listen', '127.0.0.1:0', '--cpu-threshold', '100']
    const urls = [['direct', primary], ...bouncers] as const
    besidePrimary = await mesh.start('primary', {
      args: [...args, '--db', `hasty=${bouncers.get('transaction')?.url('hasty')}`],
      databaseArgs: urls.flatMap(([name, at]) => ['--db', `${name}=${at.url()}`]),
    })
    const besideReplica = await mesh.start('replica', {
      args,
      seeds: (await besidePrimary.ready()).tcpMultiaddrs,
      databaseArgs: urls.flatMap(([name]) => ['--db', `${name}=${replica.url()}`]),
    })
    await besideReplica.ready()
    const portOf = async (node: NodeProcess): Promise<number> =>
      Number((await until('the port', async () => (await node.status()).postgres)).split(':')[1])
    ports.primary = await portOf(besidePrimary)
    ports.replica = await portOf(besideReplica)
    for (const node of [besidePrimary, besideReplica])
      await node.rdb(['drill', '--cpu', '5', '--memory', '5', '--for', '30m'])
    for (const [name] of urls)
      await until('the primary', async () =>
        (await besideReplica.nodes(name)).nodes.some(({ role }) => role === 'primary'),
      )
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all([...bouncers.values(), primary, replica].map((one) => one.remove()))
  })

  async function open(port: number, database: string, options?: string): Promise<Connection> {
    const connection = await Connection.open(port, database, options)
    onTestFinished(() => connection.close())
    return connection
  }

  /** Opens a client at the node and its twin at the server. `run` compares their answers. */
  async function twins(port: number, database: string, options?: string) {
    const relayed = await open(port, database, options)
    const direct = await open(primary.port, 'postgres', options)
    const done: string[] = []
    const run = async (...requests: Request[]): Promise<void> => {
      done.push(requests.map(describeRequest).join(' | '))
      const answers: string[][] = []
      for (const connection of [direct, relayed]) {
        connection.send(requests)
        const lines: string[] = []
        for (let left = requests.length; left > 0; left--)
          lines.push(...(await connection.answer()))
        answers.push(lines.filter((line) => !MAY_DIFFER.test(line)))
      }
      expect(answers[1], `${done.join('\n')}\n${relayed.lastError}`).toEqual(answers[0])
    }
    return { run, relayed, direct }
  }

  /** Returns a check of three of the pooler's server connections, as its other clients get them. */
  async function canaryAt(database: string): Promise<() => Promise<void>> {
    const { port } = bouncers.get(database) ?? primary
    const fresh = await (await open(primary.port, 'postgres')).rows(`${STATE}; SELECT 0`)
    const canaries = await Promise.all([1, 2, 3].map(() => open(port, 'postgres')))
    return async () => {
      for (const one of canaries)
        expect(await one.rows(`BEGIN; ${STATE}; ${LOCKS}; ${PREPARED}`)).toEqual(fresh)
      for (const one of canaries) await one.rows('ROLLBACK')
    }
  }

  describe.each(['direct', 'transaction'])('in a transaction that moves to a %s link', (name) => {
    const cases = ['BEGIN READ ONLY', 'BEGIN'].flatMap((begin) =>
      LOGINS.map((login, at) => ({ begin, login, stays: at < 6 && begin !== 'BEGIN' })),
    )
    it.each(cases)('keep their rows after $begin, $login', async ({ begin, login, stays }) => {
      const canary = await canaryAt(name)
      for (const move of MOVES) {
        const { run, relayed } = await twins(ports.replica, name, '-c work_mem=88kB')
        const request = (sql: string): Request =>
          move === MOVES[0] || sql.includes(';') ? simple(sql) : extended(sql)
        const isOnReplica = async (): Promise<boolean> =>
          (await relayed.rows('SELECT inet_server_port()'))[0] === String(replica.port)
        await until('a read on the replica', isOnReplica)
        for (const sql of [begin, ...login, READ]) await run(request(sql))
        if (stays) expect(await isOnReplica()).toBe(true)
        for (const sql of [move, READ, STATE]) await run(request(sql))
        expect(await isOnReplica()).toBe(false)
        if (login.join().includes('SAVEPOINT')) await run(simple(`ROLLBACK TO s; ${READ}`))
        for (const sql of ['COMMIT', READ, STATE]) await run(request(sql))
        await canary()
      }
    })
  })

  describe.each(['session', 'transaction', 'rotating'])('behind a %s pooler', (name) => {
    it.each(SEEDS)('keep their settings to themselves, seed %i', async (seed) => {
      const chance = new Chance(seed)
      const canary = await canaryAt(name)
      const tenants = [
        await twins(ports.primary, name),
        await twins(ports.primary, name, '-c app.tenant=c -c role=web'),
        await twins(ports.replica, name, '-c app.tenant=b'),
      ]
      for (let steps = 0; steps < 30; steps++) {
        const { run, relayed, direct } = chance.pick(tenants)
        const step = stepOf(chance)
        // The twins would wait for each other's seats.
        const isPipeline = chance.oneIn(3) || step.map(describeRequest).join().includes('seats')
        if (isPipeline) await run(...step)
        else for (const request of step) await run(request)
        await canary()
        await run(simple(STATE))
        for (const setting of ['TimeZone', 'IntervalStyle'])
          expect(relayed.parameters.get(setting)).toBe(direct.parameters.get(setting))
      }
    })

    it("run a framework's set-up, its migrations and COPY", async () => {
      const { run } = await twins(ports.primary, name)
      for (const sql of [
        "SET client_min_messages TO 'warning'",
        'SET intervalstyle = iso_8601',
        'SET extra_float_digits = 3',
        'CREATE INDEX CONCURRENTLY ON visits (tenant)',
        'VACUUM visits',
        'DO $$BEGIN COMMIT; END$$',
        "SELECT set_config('search_path', '', false)",
        'VACUUM public.visits',
        'RESET search_path',
        'CREATE OR REPLACE FUNCTION one() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END',
      ])
        await run(simple(sql), extended(sql))
      const copy = 'COPY visits FROM STDIN'
      const data = [client.copyData('a\n'), client.copyDone()]
      const messages = [client.parse(copy), client.bind(), client.execute(), client.sync(), ...data]
      await run({ protocol: 'extended', statements: [{ text: copy, messages }] })
      await run(simple(STATE))
      await (
        await canaryAt(name)
      )()
    })

    it.each([
      ['SELECT pg_try_advisory_lock(3)', LOCKS, 'SELECT pg_advisory_unlock(3)'],
      ['SELECT lock_up(), 1 / (random() * 0)::int', LOCKS, 'DISCARD ALL'],
      ['CREATE TABLE pg_temp.notes AS SELECT 1', 'TABLE notes', 'DROP TABLE notes'],
      [`DECLARE c CURSOR WITH HOLD FOR ${READ}`, 'FETCH c', 'CLOSE c'],
      ["PREPARE p AS SELECT keep('b')", 'EXECUTE p', 'DEALLOCATE p'],
    ])('keep their server after %s', async (...[make, use, drop]) => {
      const canary = await canaryAt(name)
      const seats = 'INSERT INTO seats VALUES (1), (1)'
      const block = ['BEGIN READ WRITE', seats, 'COMMIT']
      const isFresh = "SELECT now() > statement_timestamp() - '0.5s'::interval"
      const steps = [make, 'SELECT 1 / 0', 'SELEC', seats, ...block, use, isFresh, STATE, drop]
      for (const request of [simple, extended]) {
        const port = request === simple ? ports.primary : ports.replica
        const { relayed, direct } = await twins(port, name, '-c app.tenant=c')
        const answers: string[][] = []
        for (const connection of [direct, relayed]) {
          const lines: string[] = []
          for (const sql of steps) {
            connection.send([request(sql)])
            lines.push(sql, ...(await connection.answer()))
            if (connection === relayed) await canary()
          }
          answers.push(lines.filter((line) => !MAY_DIFFER.test(line)))
        }
        expect(answers[1]).toEqual(answers[0])
        await until('no held session', async () => (await direct.rows(HELD))[0] === '0')
      }
    })

    it('keep their session, and learn what was written, while they cancel', async () => {
      const relayed = await open(ports.primary, name, `-c app.tenant=${name}`)
      let written = 0
      for (let round = 0; round < 150; round++) {
        const sql = round % 2 === 0 ? 'INSERT INTO visits DEFAULT VALUES' : 'SET app.other = 1'
        const [, lines] = await Promise.all([relayed.cancel(ports.primary), relayed.query(sql)])
        if (round % 2 === 0 && !lines.join().includes('ErrorResponse')) written++
      }
      expect(relayed.isClosed, relayed.lastError).toBe(false)
      const count = `SELECT count(*) FROM visits WHERE tenant = '${name}'`
      expect(await (await open(primary.port, 'postgres')).rows(count)).toEqual([String(written)])
    })

    it('give up a lock when they leave', async () => {
      const [first, second] = [await open(ports.primary, name), await open(ports.primary, name)]
      const lock = 'SELECT pg_try_advisory_lock(4)'
      expect([await first.rows(lock), await second.rows(lock)]).toEqual([['t'], ['f']])
      first.close()
      await until('the lock', async () => (await second.rows(lock))[0] === 't')
    })

    it('name a setting by a parameter, and maintain tables with it', async () => {
      const { run, relayed } = await twins(ports.primary, name)
      const text = 'SELECT set_config($2, $1, $3)'
      const values = ['x', 'my.own', 'false']
      const messages = [client.parse(text), client.bind({ values }), client.execute()]
      await run({ protocol: 'extended', statements: [{ text, messages }] })
      await run(simple('SHOW my.own'))
      expect(await (await open(ports.primary, name)).query('SHOW my.own')).not.toContain(
        'DataRow x',
      )
      await relayed.rows('VACUUM visits')
      await relayed.query("COMMIT PREPARED 'none'")
      expect(relayed.lastError).toMatch(/does not exist/)
    })

    it('get nothing from a query of rdb', async () => {
      const canary = await canaryAt(name)
      for (const sql of [
        "SELECT keep('a')",
        'SELECT lock_up()',
        'DO $$BEGIN SET ROLE web; END$$',
      ]) {
        await besidePrimary.rdb(['db:query', name, sql])
        await canary()
      }
    })

    it.each(["SELECT set_config('app.' || 'tenant', 'a', false)", 'LISTEN news'])(
      name === 'session' ? 'may run %s' : 'are refused %s',
      async (sql) => {
        for (const request of [simple(sql), extended(sql)]) {
          const relayed = await open(ports.primary, name)
          relayed.send([request])
          await relayed.answer()
          expect(relayed.lastError).toMatch(name === 'session' ? /^$/ : /transaction pooler/)
          await relayed.rows('DISCARD ALL')
        }
        await (
          await canaryAt(name)
        )()
      },
    )
  })

  describe('whose statements the node surrounds with its own', () => {
    const tenant = () => twins(ports.primary, 'rotating', '-c app.tenant=a -c role=web')
    const again = [client.bind(), client.execute()]

    it('run DEALLOCATE ALL, and leave no statement after an error', async () => {
      const canary = await canaryAt('rotating')
      const { run } = await tenant()
      for (const sql of [READ, 'DEALLOCATE ALL', 'INSERT INTO seats VALUES (1), (1)']) {
        await run(extended(sql))
        await canary()
      }
    })

    it.each([READ, 'RESET ALL', 'SELECT pg_advisory_lock_shared(8)', 'SELECT 1 / 0', 'SELEC'])(
      'keep the unnamed statement %s',
      async (sql) => {
        await (
          await canaryAt('rotating')
        )()
        const { run } = await tenant()
        await run(raw('twice', client.parse(sql), ...again, ...again))
        await run(raw('twice again', ...again, ...again))
        await run(raw('describe', client.describeStatement()))
        await run(raw('skipped close', client.execute('none'), client.closeStatement('')))
        await run(raw('again', ...again))
        await run(raw('close', client.closeStatement(''), ...again))
        await run(raw('closed', ...again), simple('DISCARD ALL'))
      },
    )

    it('keep the unnamed portal and statement around a named one', async () => {
      const { run } = await tenant()
      const reset = [
        client.parse('RESET ALL -- of the client', 'reset'),
        client.bind({ portal: 'reset', statement: 'reset' }),
        client.execute('reset'),
        client.closeStatement('reset'),
      ]
      await run(simple('BEGIN'))
      await run(raw('one row', client.parse('TABLE orders'), client.bind(), client.execute('', 1)))
      await run(raw('reset', ...reset))
      await run(raw('the rest', client.execute(), ...again), simple('COMMIT'))
    })

    it('get an error if the columns of the unnamed statement change', async () => {
      const { run } = await tenant()
      await primary.sql('CREATE TABLE growing (a int); GRANT SELECT ON growing TO web')
      await run(raw('prepare', client.parse('TABLE growing'), client.describeStatement()))
      await primary.sql('ALTER TABLE growing ADD b int')
      await run(raw('run', ...again), extended(READ))
    })

    it("keep a lock for longer than the server's timeouts", async () => {
      const relayed = await open(ports.primary, 'hasty')
      await relayed.rows('SELECT pg_advisory_lock(9)')
      const young = `SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid)
        WHERE locktype = 'advisory' AND state_change > now() - '2.5s'::interval`
      await until('the timeouts', async () => (await primary.sql(young)) === '0')
      expect(await relayed.rows(LOCKS)).toEqual(['1'])
    })
  })

  it('keep the tenant that a function has read, when the replica falls behind', async () => {
    const { run, relayed } = await twins(ports.replica, 'direct')
    await until('a read on the replica', async () =>
      (await relayed.rows('SELECT inet_server_port()')).includes(String(replica.port)),
    )
    for (const sql of ['BEGIN READ ONLY', 'SELECT redeem(t) FROM tokens t']) await run(simple(sql))
    await replica.sql('SELECT pg_wal_replay_pause()')
    await (await open(ports.replica, 'direct')).rows("UPDATE tokens SET tenant = 'b'")
    await run(simple(`${READ}; TABLE tokens`))
  })
})
