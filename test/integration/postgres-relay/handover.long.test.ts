/** Two clients of a node take turns on its only connection. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { PooledLink } from '../../../src/engines/postgres/links/pooled-link.ts'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { ServerTargets } from '../../../src/postgres-relay/links/server-targets.ts'
import { client as wire } from '../../support/postgres-messages.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { WireSession } from '../../support/wire-session.ts'

const touch = (body: string) => `CREATE OR REPLACE FUNCTION touch() RETURNS trigger
  LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN new; END $$`

describe.skipIf(postgresBin === null)('a connection that passes to another client', () => {
  let server: TestServer
  let folder: string
  let node: OperatedNode
  let port: number

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(`CREATE TABLE items AS SELECT 1 AS n, now() AS at;
      CREATE VIEW shown AS TABLE items; CREATE TABLE notes (id serial, tenant text);
      ${touch('NULL')};
      CREATE TRIGGER touch BEFORE UPDATE ON items FOR EACH ROW EXECUTE FUNCTION touch()`)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-handover-'))
    port = await freePort()
    node = await createNode({
      name: 'app',
      dataDir: folder,
      listen: '127.0.0.1:0',
      postgres: { listen: `127.0.0.1:${port}` },
      databases: { shop: server.url('postgres', '?connections=2') },
    })
  })
  afterEach(() => vi.restoreAllMocks())
  afterAll(async () => {
    await node.stop('the test is over')
    await server.remove()
    await rm(folder, { recursive: true })
  })

  async function open() {
    const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database: 'shop' })
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    return async (text: string, values: unknown[] = []) =>
      (await client.query<unknown[]>({ text, values, rowMode: 'array' })).rows?.[0]?.[0]
  }

  function watchWrites(): () => string[] {
    const spy = vi.spyOn(PooledLink.prototype, 'write')
    return () => spy.mock.calls.map(([messages]) => messages.toString())
  }

  it('is reset in the round trip of the statement, which cannot undo that', async () => {
    const [one, two] = [await open(), await open()]
    await two("SET app.tenant = 'two'")
    await one("SET app.tenant = 'one'")
    const writes = watchWrites()
    await expect(two('SELECT 1 / 0')).rejects.toMatchObject({ code: '22012' })
    expect(writes()).toEqual([expect.stringMatching(/DISCARD ALL[^]*1 \/ 0/)])
    expect(await two('SHOW app.tenant')).toBe('two')
  })

  describe.each(['DROP TABLE gone', 'SELECT'])('keeps the order of a batch after %s', (change) => {
    const run = (sql: string): Buffer[] =>
      sql === 'a' || sql === 'b'
        ? [wire.bind({ statement: sql }), wire.execute()]
        : [wire.parse(sql), wire.bind(), wire.execute()]
    const batchOf = (text: string): Buffer[] =>
      text.includes(';') ? [wire.query(text)] : [...text.split(', ').flatMap(run), wire.sync()]
    const ADD = 'INSERT INTO kept DEFAULT VALUES'

    it.each([
      ['BEGIN', [`${ADD}, SAVEPOINT s, a`, 'ROLLBACK TO s', 'b']],
      ['BEGIN', [`${ADD}, COMMIT, b, a`, 'a']],
      ['BEGIN', [`${ADD}, COMMIT, a, SELECT lastval()`]],
      ['BEGIN', [`${ADD}; COMMIT; EXECUTE a`]],
      ['BEGIN', [ADD, 'COMMIT', `${ADD}, a`, 'b']],
      ['BEGIN', ['SELECT 1 / 0', `${ADD}, b`, 'ROLLBACK', 'b']],
      ['SELECT', ['BEGIN', `${ADD}, COMMIT, a`, 'b']],
      ['SELECT', ['BEGIN', 'COMMIT AND CHAIN', `${ADD}, COMMIT, a`, 'b']],
      ['SELECT', ['BEGIN', `${ADD}, b, a`, 'RELEASE reedbase_own']],
    ])('%s, then %j', async (first, pipeline) => {
      async function play(at: number, database: string): Promise<unknown[]> {
        await server.sql(`DROP TABLE IF EXISTS gone, kept;
          CREATE TABLE gone (); CREATE TABLE kept (id serial)`)
        const session = await WireSession.open(at, database)
        onTestFinished(() => session.close())
        await session.send(wire.parse('TABLE gone', 'a'), wire.parse('SELECT 1', 'b'), wire.sync())
        const other = await open()
        await other(change)
        await session.require(first)
        const answers = [await session.send(...pipeline.flatMap(batchOf))]
        while (answers.length < pipeline.length) answers.push(await session.send())
        await session.require('COMMIT')
        return [...answers, await server.sql('TABLE kept')]
      }
      expect(await play(port, 'shop')).toEqual(await play(server.port, 'postgres'))
    })
  })

  describe('runs a prepared statement after a migration as a direct one does', () => {
    const FIND = 'SELECT name FROM t WHERE key = $1'
    const ADD = 'INSERT INTO t (key) VALUES ($1) RETURNING key::text'
    const ONE = Buffer.from([0, 0, 0, 1])
    const to = (type: string): string => `ALTER TABLE t ALTER key TYPE ${type}`
    const wide = (table: string): string =>
      `CREATE TABLE ${table} AS SELECT 1::bigint AS key, 'wide' AS name`

    it.each([
      ['int', to('bigint'), FIND, '1'],
      ['int', to('bigint'), FIND, ONE],
      ['int', to('bigint'), FIND, '3000000000'],
      ['int', to('bigint'), 'SELECT key FROM t WHERE key = $1', '1'],
      ['int', to('bigint'), 'SELECT name FROM t WHERE key = ANY ($1)', '{1}'],
      ['int', to('text'), FIND, '1'],
      ['int', to('text'), ADD, ONE],
      ['int', to('positive'), ADD, ONE],
      ['int', `DROP TABLE t; ${wide('t')}`, FIND, ONE],
      ['int', `ALTER TABLE t RENAME TO old; ${wide('t')}`, FIND, ONE],
      ['int', 'ALTER TABLE t RENAME key TO id', FIND, '1'],
      ['int', `${wide('next.t')}; SET search_path = next`, FIND, ONE],
      ['varchar(1)', to('varchar(9)'), ADD, 'longer'],
      ['varchar(1)', to('text'), ADD, 'longer'],
      ['grade', "ALTER TYPE grade ADD VALUE '2'; ALTER TYPE grade RENAME TO mark", ADD, '2'],
      ['grade', to('text'), ADD, '1'],
      ['grade', to('text'), FIND, '1'],
      ['grade', `${to('text')}; DROP TYPE grade`, ADD, '1'],
      ['grade', 'ALTER TABLE t ADD more int', 'SELECT * FROM t WHERE key = $1', '1'],
      ['grade', 'DROP TABLE t', FIND, '1'],
      ['positive', to('bigint'), ADD, ONE],
    ])('%s: %s, then %s', async (type, migration, sql, value) => {
      const run = (statement: string): Buffer[] => [
        wire.bind({ statement, values: [value], formats: [Number(value === ONE)] }),
        wire.execute(),
        wire.sync(),
      ]
      async function play(at: number, database: string): Promise<string[]> {
        const login = async (): Promise<WireSession> => {
          const session = await WireSession.open(at, database)
          onTestFinished(() => session.close())
          await session.require('SET search_path = app')
          return session
        }
        const [early, unnamed, late] = [await login(), await login(), await login()]
        await late.require(`DROP SCHEMA IF EXISTS app, next CASCADE;
          CREATE SCHEMA app; CREATE SCHEMA next;
          CREATE TYPE grade AS ENUM ('1'); CREATE DOMAIN positive AS int CHECK (value > 0);
          CREATE TABLE t AS SELECT '1'::${type} AS key, 'tea' AS name`)
        await early.send(wire.parse(sql, 'a'), wire.parse(sql, 'b', [705]), wire.sync())
        await unnamed.send(wire.parse(sql), wire.sync())
        await early.require(migration)
        const answers = [
          await late.send(wire.parse(sql, 'a'), ...run('a')),
          await early.send(...run('a'), ...run('b')),
          await early.send(),
          await unnamed.send(...run('')),
        ]
        // The statement is prepared again in the middle of a batch.
        const writes = watchWrites()
        const begun = early.send(wire.parse('SELECT 42'), wire.flush())
        await until('the batch', () => at !== port || writes().join().includes('SELECT 42'))
        early.write(...run('a'))
        answers.push(await begun, await early.send(...run('a')))
        return answers.map(({ values, error }) => error?.slice(0, 5) ?? values.join())
      }
      expect(await play(port, 'shop')).toEqual(await play(server.port, 'postgres'))
    })
  })

  describe('answers as a direct one does', () => {
    const run = (statement: string): Buffer[] => [wire.bind({ statement }), wire.execute()]
    const batch = (...messages: Buffer[]): Buffer => Buffer.concat([...messages, wire.sync()])
    const [DROP, COUNT] = ['ALTER TABLE u DROP gone', 'SELECT count(*) FROM u']
    const WRITE = 'BEGIN; INSERT INTO u VALUES (2)'
    const after = (sql: string): Buffer => batch(wire.parse(sql), ...run(''), ...run('b'))
    /** Turns the names x and y into two that are not valid UTF-8. */
    const latin = (messages: Buffer): Buffer =>
      Buffer.from(messages.toString('latin1').replace(/x/g, 'é').replace(/y/g, 'è'), 'latin1')
    const BOTH = latin(batch(...run('x'), ...run('y')))
    const TRIGGER = `CREATE FUNCTION tag() RETURNS trigger LANGUAGE plpgsql AS
      $$BEGIN PERFORM set_config('app.' || TG_NAME, 'set', false); RETURN NULL; END$$;
      CREATE TRIGGER tag AFTER INSERT OR DELETE ON u FOR EACH ROW EXECUTE FUNCTION tag();
      CREATE TABLE p (n int PRIMARY KEY); INSERT INTO p VALUES (1)`
    const CASCADE = 'ALTER TABLE u ADD FOREIGN KEY (n) REFERENCES p ON DELETE CASCADE'

    it.each<[string, ...Array<string | Buffer>]>([
      ['EXPLAIN EXECUTE', 'EXPLAIN (COSTS OFF) EXECUTE a'],
      ['a bound EXECUTE', batch(wire.parse('EXECUTE a', 'c')), batch(...run('c'))],
      ['CREATE TABLE AS EXECUTE', 'CREATE TABLE v AS EXECUTE a', 'TABLE v'],
      ['several EXECUTE', 'EXECUTE a; EXECUTE b'],
      ['PREPARE of a name in use', 'PREPARE a AS SELECT 2', batch(...run('a'))],
      ['a broken second statement', DROP, WRITE, batch(...run('a'), ...run('b')), 'END'],
      ['one after SAVEPOINT', DROP, WRITE, after('SAVEPOINT s'), 'ROLLBACK TO s; END', COUNT],
      ['one after COMMIT', DROP, WRITE, after('COMMIT'), COUNT],
      ['one after a Parse', DROP, WRITE, batch(wire.parse('SELECT'), ...run('b')), 'END'],
      ['a skipped statement', WRITE, after('SELEC'), after('ROLLBACK')],
      [
        'names in Latin-1',
        "SET client_encoding = 'LATIN1'",
        latin(batch(wire.parse('SELECT 7', 'x'), wire.parse('SELECT 8', 'y'))),
        BOTH,
        latin(wire.query('EXECUTE x; DEALLOCATE y')),
        BOTH,
      ],
      ['a renamed table', TRIGGER, 'ALTER TABLE u RENAME TO v', 'DELETE FROM v', 'SHOW app.tag'],
      ['a new cascade', TRIGGER, CASCADE, 'DELETE FROM p', 'SHOW app.tag'],
    ])('to %s', async (_, ...steps) => {
      async function play(at: number, database: string): Promise<string[]> {
        const [one, two] = [await WireSession.open(at, database), await open()]
        await server.sql('CREATE SCHEMA own; CREATE TABLE own.u AS SELECT 1 AS n, 2 AS gone')
        await one.require('SET search_path = own')
        await one.send(batch(wire.parse('SELECT 1', 'a'), wire.parse('SELECT gone FROM u', 'b')))
        const answers: string[] = []
        for (const [index, step] of steps.entries()) {
          if (!steps.slice(0, index).includes(WRITE)) await two('SELECT count(*) FROM notes')
          if (step === TRIGGER || String(step).startsWith('ALTER')) {
            await server.sql(`SET search_path = own; ${String(step)}`)
            await one.require('SELECT count(*) FROM pg_am')
            continue
          }
          const { values, error = '' } = await one.send(
            typeof step === 'string' ? wire.query(step) : step,
          )
          answers.push(`${values.join()} ${error.slice(0, 5)}`)
        }
        one.close()
        await server.sql('DROP SCHEMA own CASCADE')
        return answers
      }
      expect(await play(port, 'shop')).toEqual(await play(server.port, 'postgres'))
    })
  })

  it('needs no placement while it is free', async () => {
    const [one, two] = [await open(), await open()]
    const placed = vi.spyOn(ServerTargets.prototype, 'take')
    await until('a handover without a placement', async () => {
      await one('SHOW work_mem')
      // Meanwhile the first client's turn ends.
      await server.sql('SELECT pg_sleep(0.01)')
      placed.mockClear()
      await two('SHOW work_mem')
      return placed.mock.calls.length === 0
    })
    expect(await two('SELECT pg_backend_pid()')).toBe(await one('SELECT pg_backend_pid()'))
  })

  it.each([
    ['a query', "''", []],
    ['a batch', '$1', ['']],
    ['a long query', `trim('${' '.repeat(300_000)}')`, []],
  ])('runs %s once, and elsewhere, if the reset fails', async (_, empty, values) => {
    await server.sql('TRUNCATE notes')
    const [one, two] = [await open(), await open()]
    await two("SET app.tenant = 'two'")
    const pid = await two('SELECT pg_backend_pid()')
    await one("SET app.tenant = 'one'")
    await one('SHOW app.tenant')
    const spy = vi.spyOn(PooledLink.prototype, 'write')
    spy.mockImplementationOnce(function (this: PooledLink, messages) {
      const broken = messages.toString('latin1').replace('DISCARD ALL', 'DISCARD ILL')
      return this.write(Buffer.from(broken, 'latin1'))
    })
    const insert = `INSERT INTO notes (tenant) VALUES (current_setting('app.tenant') || ${empty})`
    expect(await two(`${insert} RETURNING pg_backend_pid()`, values)).not.toBe(pid)
    expect(await server.sql("SELECT string_agg(tenant, ' ') FROM notes")).toBe('two')
  })

  it('runs nothing for a client whose role has gone', async () => {
    await server.sql('TRUNCATE notes; CREATE ROLE stays; CREATE ROLE goes')
    const [one, two] = [await open(), await open()]
    await two('SET ROLE goes')
    await one('SET ROLE stays')
    await server.sql('DROP ROLE goes')
    await expect(two('INSERT INTO notes DEFAULT VALUES')).rejects.toThrow('"goes" does not exist')
    expect(await server.sql('SELECT count(*) FROM notes')).toBe('0')
  })

  it('costs no scan of the settings after an ordinary trigger, and keeps lastval()', async () => {
    await server.sql(touch('new.at = now(); INSERT INTO notes DEFAULT VALUES'))
    const [one, two] = [await open(), await open()]
    const writes = watchWrites()
    await one('UPDATE items SET n = n + 1')
    await two('SELECT 1')
    expect(writes().join()).not.toContain('pg_settings')
    expect(await one('SELECT lastval()')).toBe(await server.sql('SELECT max(id) FROM notes'))
  })

  it('brings lastval() along for code that reads it, and for no other', async () => {
    await server.sql(`CREATE TABLE tickets (id serial);
      CREATE FUNCTION last_id() RETURNS bigint LANGUAGE sql AS 'SELECT lastval()';
      CREATE VIEW latest AS SELECT last_id();
      CREATE FUNCTION draw() RETURNS bigint LANGUAGE sql
        AS 'INSERT INTO tickets DEFAULT VALUES; SELECT last_id()'`)
    const [one, two] = [await open(), await open()]
    const writes = watchWrites()
    for (const ask of [one, two, one, two]) await ask('SELECT draw()')
    expect(writes().join()).not.toContain('CREATE SEQUENCE')
    expect([await one('SELECT last_id()'), await two('TABLE latest')]).toEqual(['3', '4'])
  })

  it.each(['', 'a'])('brings lastval() along for a late Bind of "%s"', async (statement) => {
    const [one, two] = [await WireSession.open(port, 'shop'), await open()]
    onTestFinished(() => one.close())
    const ids = await one.require('INSERT INTO notes DEFAULT VALUES RETURNING id')
    await two('INSERT INTO notes DEFAULT VALUES')
    const writes = watchWrites()
    one.write(
      wire.parse('SELECT lastval() + 0', statement),
      wire.describeStatement(statement),
      wire.flush(),
    )
    await until('the batch', () => writes().join().includes('lastval() + 0'))
    const { values } = await one.send(wire.bind({ statement }), wire.execute(), wire.sync())
    expect(values.map(String)).toEqual(ids)
  })

  it.each([
    ['a call', "SELECT setval('notes_id_seq', 1000)"],
    ['a function', 'SELECT restart_notes()'],
  ])('shows no old lastval() after setval() in %s', async (_, call) => {
    await server.sql(`CREATE OR REPLACE FUNCTION restart_notes() RETURNS bigint LANGUAGE sql
      AS $$SELECT setval('notes_id_seq', 1000)$$`)
    const [one, two] = [await open(), await open()]
    const lastval = () => one('SELECT lastval() + 0').catch(({ code }: pg.DatabaseError) => code)
    for (const steps of [[call], ['SELECT lastval() + 0', call], [call, null]]) {
      await one('INSERT INTO notes DEFAULT VALUES')
      await two('SELECT 1')
      for (const sql of steps) await (sql === null ? two('SELECT 1') : one(sql))
      expect(await lastval()).toBe('55000')
    }
    await one(`INSERT INTO notes DEFAULT VALUES; ${call}`)
    await two('SELECT 1')
    expect(await lastval()).toBe('1000')
  })

  it('gives lastval() to a setval() that takes it as its argument', async () => {
    const [one, two] = [await open(), await open()]
    const id = await one('INSERT INTO notes DEFAULT VALUES RETURNING id')
    await two('SELECT 1')
    expect(await one("SELECT setval('notes_id_seq', lastval() + 1)::int - 1")).toBe(id)
    await expect(one('SELECT lastval()')).rejects.toMatchObject({ code: '55000' })
  })

  it('keeps lastval() after the table of a trigger is renamed', async () => {
    await server.sql(touch('INSERT INTO notes DEFAULT VALUES'))
    const [one, two] = [await open(), await open()]
    await one('UPDATE items SET n = 0')
    await two('SELECT 1')
    await server.sql('ALTER TABLE items RENAME TO goods')
    await one('UPDATE goods SET n = 1')
    await two('ALTER TABLE goods RENAME TO items')
    expect(await one('SELECT lastval()')).toBe(await server.sql('SELECT max(id) FROM notes'))
  })

  it.each([
    ['items', "SET work_mem = '7MB'"],
    ['shown', "PERFORM set_config('work_mem', '7MB', false)"],
    ['items', "EXECUTE 'S' || 'ET work_mem = 7168'"],
    ['items', "UPDATE pg_settings SET setting = 7168 WHERE name = 'work_mem'"],
  ])('loses nothing if the trigger behind %s has just become %s', async (table, body) => {
    const [one, two] = [await open(), await open()]
    for (const code of ['new.at = now()', body]) {
      await server.sql(touch(code))
      await one(`UPDATE ${table} SET n = n + 1`)
      expect(await two('SHOW work_mem')).toBe('4MB')
    }
    expect(await one('SHOW work_mem')).toBe('7MB')
  })
})
