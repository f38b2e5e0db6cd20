/** How a statement ends: as a read, as a write, and within a transaction. */
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { EngineRequest, EngineTransaction } from '../../../../src/engines/engine.ts'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import type { EngineResult } from '../../../../src/query-protocol/results/encoded-result.ts'
import { collect } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../../support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const never = new AbortController().signal
const ALL_FORMATS = 0xff
const INSERT_MANY = 'INSERT INTO items SELECT generate_series(1, 100000) RETURNING n'
/** The node keeps a part of this result in a temporary file. */
const INSERT_LARGE = `${INSERT_MANY}, repeat('x', 200)`
const ADD_MANY = 'SELECT add(n) FROM generate_series(1, 100000) n'
const ADD_LARGE = "SELECT add(n), repeat('x', 200) FROM generate_series(1, 100000) n"
const writer = (name: string): string => `CREATE OR REPLACE FUNCTION ${name}(int) RETURNS int
  LANGUAGE sql AS 'INSERT INTO items VALUES ($1) RETURNING n'`
const request = (sql: string, signal = never): EngineRequest => ({
  sql,
  parameters: [],
  signal,
  formats: ALL_FORMATS,
})
const leave = async ({ batches }: EngineResult): Promise<unknown> =>
  await batches[Symbol.asyncIterator]().return?.()

describe.skipIf(postgresBin === null)('a statement at a PostgreSQL server', () => {
  let server: TestServer
  let engine: PostgresEngine
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(`CREATE TABLE items (n int); CREATE TABLE gate (); CREATE TABLE naps (n int);
      CREATE FUNCTION add(int) RETURNS int LANGUAGE sql
        AS 'INSERT INTO items VALUES ($1) RETURNING n';
      CREATE VIEW adding AS ${ADD_MANY};
      CREATE PROCEDURE define() LANGUAGE sql AS 'CREATE VIEW defined AS ${ADD_MANY}';
      CREATE VIEW locking AS SELECT n FROM items FOR UPDATE;
      CREATE EXTENSION "uuid-ossp"; CREATE EXTENSION pgcrypto;
      CREATE FUNCTION unmarked(int) RETURNS int LANGUAGE sql AS 'SELECT $1';
      CREATE FUNCTION gated() RETURNS int STABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN (SELECT count(*) FROM gate); END';
      CREATE FUNCTION nap() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_sleep(100); RETURN NULL; END';
      CREATE CONSTRAINT TRIGGER nap AFTER INSERT ON naps INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION nap()`)
    engine = await openPostgres({ database: 'items', url: server.url(), log: silentLog })
  })
  beforeEach(() => server.sql('TRUNCATE items'))
  afterAll(async () => {
    await engine.close()
    await server.remove()
  })

  const begin = (at = engine): Promise<EngineTransaction> =>
    (at.begin as NonNullable<PostgresEngine['begin']>)({ access: 'write', signal: never })
  const released = (): Promise<unknown> => until('the release', () => engine.counts().running === 0)
  const count = (table = 'items'): Promise<string> => server.sql(`SELECT count(*) FROM ${table}`)
  const waitsFor = (event: string): Promise<unknown> =>
    until(
      event,
      async () => (await count(`pg_stat_activity WHERE wait_event = '${event}'`)) === '1',
    )

  it('reports an error that arrives while the reader of a read pauses', async () => {
    const holder = await begin()
    await holder.execute(request('LOCK gate'))
    const sql = `SELECT repeat('x', 1000), CASE WHEN n = 200 THEN 1 / gated() END
      FROM generate_series(1, 300) n`
    const result = await engine.execute(request(sql))
    expect(result.format).toBe('postgres')
    await holder.rollback()
    await released()
    await expect(collect(result)).rejects.toMatchObject({ details: { kind: '22012' } })
  })

  it('commits a write without room for its rows when its reader leaves or aborts', async () => {
    vi.stubEnv('TMPDIR', '/dev/null')
    onTestFinished(() => void vi.unstubAllEnvs())
    await leave(await engine.execute(request(INSERT_LARGE)))
    expect(await count()).toBe('100000')
    const caller = new AbortController()
    await engine.execute(request(INSERT_LARGE, caller.signal))
    caller.abort()
    await released()
    expect(await count()).toBe('200000')
  })

  it('commits a write before its rows are read', async () => {
    const result = await engine.execute(request(INSERT_LARGE))
    const committed = await count()
    const { rows } = await collect(result)
    expect([committed, new Set(rows.map(([n]) => n)).size]).toEqual(['100000', 100_000])
  })

  it.each([10, 1_000, 2_000])(
    'reports a deferred constraint before rows of %i bytes',
    async (bytes) => {
      await server.sql(`CREATE TABLE seats${bytes} (n int UNIQUE INITIALLY DEFERRED)`)
      const sql = `INSERT INTO seats${bytes} SELECT generate_series(0, 9999) % 9999
      RETURNING repeat('x', ${bytes})`
      await expect(engine.execute(request(sql)).then(leave)).rejects.toMatchObject({
        details: { kind: '23505' },
      })
    },
  )

  it.each([10_000, 100_000])(
    'commits a SELECT that writes %i rows before they are read',
    async (n) => {
      const result = await engine.execute(request(`SELECT add(n) FROM generate_series(1, ${n}) n`))
      const committed = await count()
      expect([committed, (await collect(result)).rows.length]).toEqual([String(n), n])
    },
  )

  it.each(['unmarked(n)', 'gen_random_uuid()', 'uuid_generate_v4()', 'gen_random_bytes(8)'])(
    'computes only the rows that are read of %s, which is volatile but does not write',
    async (call) => {
      // The last row divides by zero.
      const sql = `SELECT ${call}, 1 / (100000 - n) FROM generate_series(1, 100000) n`
      await leave(await engine.execute(request(sql)))
      const transaction = await begin()
      await transaction.execute(request('DO $$BEGIN CREATE TEMP TABLE scratch (); END$$'))
      await transaction.execute(request('INSERT INTO items VALUES (1)'))
      await leave(await transaction.execute(request(sql)))
      await transaction.commit()
      expect(await count()).toBe('1')
      await expect(collect(await engine.execute(request(sql)))).rejects.toMatchObject({
        details: { kind: '22012' },
      })
    },
  )

  it.each([
    [writer('own_add'), 'SELECT own_add(n) FROM generate_series(1, 100000) n'],
    [writer('pg_temp.own_add'), 'SELECT pg_temp.own_add(n) FROM generate_series(1, 100000) n'],
    [`CREATE VIEW own_adding AS ${ADD_MANY}`, 'TABLE own_adding'],
    [`CREATE SCHEMA own CREATE VIEW inside AS ${ADD_MANY}`, 'TABLE own.inside'],
    ['CALL define()', 'TABLE defined'],
    [`DO $$BEGIN CREATE VIEW hidden AS ${ADD_MANY}; END$$`, 'TABLE hidden'],
  ])('commits all writes of code that the transaction has made by %s', async (definition, sql) => {
    const transaction = await begin()
    await transaction.execute(request(definition))
    await leave(await transaction.execute(request(sql)))
    await transaction.commit()
    expect(await count()).toBe('100000')
  })

  it.each(['alone', 'in a transaction'])(
    'commits all writes of a function that has just begun to write, %s',
    async (how) => {
      const sql = 'SELECT changing(n) FROM generate_series(1, 100000) n'
      await server.sql(`CREATE OR REPLACE FUNCTION changing(int) RETURNS int LANGUAGE sql
        AS 'SELECT $1'`)
      await leave(await engine.execute(request(sql)))
      await server.sql(writer('changing'))
      const transaction = how === 'alone' ? null : await begin()
      await leave(await (transaction ?? engine).execute(request(sql)))
      await transaction?.commit()
      expect(await count()).toBe('100000')
    },
  )

  it('commits all writes of a changed function although the SELECT holds the only connection', async () => {
    const url = server.url('postgres', '?connections=1')
    const narrow = await openPostgres({ database: 'items', url, log: silentLog })
    onTestFinished(() => narrow.close())
    const sql = 'SELECT lonely(n) FROM generate_series(1, 100000) n'
    await server.sql("CREATE FUNCTION lonely(int) RETURNS int LANGUAGE sql AS 'SELECT $1'")
    await leave(await narrow.execute(request(sql)))
    await server.sql(writer('lonely'))
    await leave(await narrow.execute({ ...request(sql), timeoutMs: 20_000 }))
    expect(await count()).toBe('100000')
  })

  it('reads a large result whole in a transaction whose role may not read the catalog', async () => {
    await server.sql('CREATE ROLE blind; REVOKE SELECT ON pg_rewrite FROM PUBLIC')
    onTestFinished(async () => void (await server.sql('GRANT SELECT ON pg_rewrite TO PUBLIC')))
    const transaction = await begin()
    await transaction.execute(request('INSERT INTO items VALUES (1)'))
    await transaction.execute(request('SET LOCAL ROLE blind'))
    for (let round = 0; round < 2; round++) {
      const result = await transaction.execute(request('SELECT generate_series(1, 100000)'))
      expect((await collect(result)).rows).toHaveLength(100_000)
    }
    await transaction.commit()
    expect(await count()).toBe('1')
  })

  it('commits all writes behind an operator, once the server has refused them as a read', async () => {
    await server.sql('CREATE OPERATOR !+ (RIGHTARG = int, FUNCTION = add)')
    const sql = 'SELECT !+ n FROM generate_series(1, 100000) n'
    await expect(engine.execute(request(sql))).rejects.toMatchObject({ details: { writes: true } })
    await leave(await engine.execute(request(sql)))
    await server.sql('DROP OPERATOR !+ (NONE, int)')
    expect(await count()).toBe('100000')
  })

  it('fails a SELECT that writes if it is aborted while its first rows still arrive', async () => {
    await server.sql(`CREATE FUNCTION outlast() RETURNS int LANGUAGE plpgsql AS 'BEGIN
      PERFORM pg_sleep(100); EXCEPTION WHEN query_canceled THEN RETURN 0; END'`)
    const sql = `SELECT add(n), repeat('x', 20000), CASE n WHEN 1 THEN outlast() END
      FROM generate_series(1, 100) n`
    const caller = new AbortController()
    const writing = engine.execute(request(sql, caller.signal))
    await waitsFor('PgSleep')
    caller.abort()
    await expect(writing.then(leave)).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    expect(await count()).toBe('0')
  })

  it('undoes a SELECT that writes without room for its rows when its reader leaves', async () => {
    vi.stubEnv('TMPDIR', '/dev/null')
    onTestFinished(() => void vi.unstubAllEnvs())
    await leave(await engine.execute(request(ADD_LARGE)))
    const transaction = await begin()
    await leave(await transaction.execute(request(ADD_LARGE)))
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_ABORTED' })
    expect(await count()).toBe('0')
  })

  it.each([ADD_MANY, ADD_LARGE, 'TABLE adding'])(
    'commits all writes of %s in a transaction, although its reader leaves',
    async (sql) => {
      const transaction = await begin()
      await leave(await transaction.execute(request(sql)))
      await transaction.commit()
      expect(await count()).toBe('100000')
    },
  )

  it.each(['SELECT n FROM items FOR UPDATE', 'TABLE locking'])(
    'locks all rows of %s, although its reader leaves',
    async (sql) => {
      await server.sql(INSERT_MANY.replace(' RETURNING n', ''))
      const transaction = await begin()
      onTestFinished(() => transaction.rollback())
      await leave(await transaction.execute(request(sql)))
      expect(await count('(SELECT FROM items FOR UPDATE SKIP LOCKED) free')).toBe('0')
    },
  )

  it.skipIf(pgbouncerBin === null)(
    'needs no second connection of a full pooler to tell whether a SELECT writes',
    async () => {
      await server.sql(`CREATE VIEW turning AS
        SELECT n, 1 / (100000 - n) AS last FROM generate_series(1, 100000) n`)
      const settings = ['pool_mode = transaction', 'default_pool_size = 1']
      const bouncer = await TestBouncer.start(server, settings)
      onTestFinished(() => bouncer.remove())
      const pooled = await openPostgres({ database: 'items', url: bouncer.url(), log: silentLog })
      onTestFinished(() => pooled.close())
      await collect(await pooled.execute(request('SELECT n FROM turning LIMIT 1')))
      const transaction = await begin(pooled)
      // Its last row would divide by zero.
      await leave(await transaction.execute(request('TABLE turning')))
      await transaction.commit()
      const second = await begin(pooled)
      await server.sql(`CREATE OR REPLACE VIEW turning AS
        SELECT add(n) AS n, 1 AS last FROM generate_series(1, 100000) n`)
      await leave(await second.execute(request('TABLE turning')))
      await second.commit()
      expect(await count()).toBe('100000')
    },
  )

  it('reports a late error of a SELECT that writes in a transaction', async () => {
    const transaction = await begin()
    const sql = 'SELECT add(n), 1 / (50000 - n) FROM generate_series(1, 50000) n'
    await expect(transaction.execute(request(sql)).then(leave)).rejects.toMatchObject({
      details: { kind: '22012' },
    })
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_ABORTED' })
    expect(await count()).toBe('0')
  })

  it('undoes a write with a late value that cannot be passed on', async () => {
    const sql = `${INSERT_LARGE}, CASE WHEN n < 99000 THEN ARRAY[1] ELSE ARRAY[[1]] END`
    await expect(engine.execute(request(sql))).rejects.toMatchObject({
      details: { kind: 'Conversion' },
    })
    expect(await count()).toBe('0')
  })

  it('cancels a write during its commit', async () => {
    const caller = new AbortController()
    const writing = engine.execute(request('INSERT INTO naps VALUES (1)', caller.signal))
    await waitsFor('PgSleep')
    caller.abort()
    await expect(writing).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    expect(await count('naps')).toBe('0')
  })

  it.each([
    ['INSERT INTO items SELECT 1 FROM pg_sleep(100)', 'ERR_NOT_SERVING'],
    ['INSERT INTO naps VALUES (1)', 'ERR_QUERY_AMBIGUOUS'],
    ['DO $$ BEGIN PERFORM pg_sleep(100); END $$', 'ERR_QUERY_AMBIGUOUS'],
  ])('reports a lost connection during %s as %s', async (sql, code) => {
    const failure = engine.execute(request(sql)).catch((error: unknown) => error)
    await waitsFor('PgSleep')
    await server.sql(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'",
    )
    expect(await failure).toMatchObject({ code })
  })

  it("returns a procedure's result", async () => {
    await server.sql("CREATE PROCEDURE twice(INOUT n int) LANGUAGE sql AS 'SELECT 2 * n'")
    const { rows } = await collect(await engine.execute(request('CALL twice(21)')))
    expect(rows.map((row) => Object.values(row))).toEqual([[42]])
  })

  it('counts rows without columns, and frees an abandoned result, in a transaction', async () => {
    const transaction = await begin()
    await leave(await transaction.execute(request(INSERT_MANY)))
    const { rows } = await collect(await transaction.execute(request('SELECT FROM items')))
    expect(rows).toHaveLength(100_000)
    await leave(await transaction.execute(request('TABLE items')))
    await transaction.execute(request('TRUNCATE items'))
    await transaction.commit()
  })
})
