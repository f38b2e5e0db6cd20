/** Reads with prepared statements, directly and behind PgBouncer. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { MessageWriter } from '../../../../src/postgres-protocol/wire/message-writer.ts'
import type { QueryValue } from '../../../../src/query-protocol/core/query-value.ts'
import type { ResultValue } from '../../../../src/query-protocol/results/types.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { pgbouncerBin, TestBouncer } from '../../../support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const rowsOf = async (
  engine: PostgresEngine,
  sql: string,
  parameters: readonly QueryValue[] = [],
): Promise<ResultValue[][]> => (await collect(await run(engine, sql, parameters))).rows

const PREPARED =
  "SELECT count(*)::int FROM pg_prepared_statements WHERE name <> 'reedbase_clean_up'"

describe.skipIf(postgresBin === null)('reads of a PostgreSQL server', () => {
  let server: TestServer
  let engine: PostgresEngine
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql('CREATE TABLE items (id int PRIMARY KEY, name text)')
    await server.sql("INSERT INTO items SELECT g, 'item ' || g FROM generate_series(1, 1000) g")
    engine = await openPostgres({
      database: 'items',
      url: server.url('postgres', '?connections=1'),
      log: silentLog,
    })
  })
  afterAll(async () => {
    await engine.close()
    await server.remove()
  })

  it('keep a statement prepared from the second time on, and forget old ones', async () => {
    const sql = 'SELECT name FROM items WHERE id = $1'
    for (const id of [1, 2, 3, 4]) expect(await rowsOf(engine, sql, [id])).toEqual([[`item ${id}`]])
    await rowsOf(engine, PREPARED)
    expect(await rowsOf(engine, PREPARED)).toEqual([[2]])
    for (let n = 0; n < 300; n++)
      for (let times = 0; times < 2; times++) await rowsOf(engine, `SELECT ${n}`)
    const [[kept]] = (await rowsOf(engine, PREPARED)) as [[number]]
    expect(kept).toBeGreaterThan(200)
    expect(kept).toBeLessThanOrEqual(257)
    expect(await rowsOf(engine, sql, [5])).toEqual([['item 5']])
  })

  it.each(["'now'::timestamptz", "lower('[now,)'::tstzrange)", '$$now$$::timestamptz'])(
    'read the time of %s anew',
    async (moment) => {
      for (let times = 0; times < 4; times++)
        expect(await rowsOf(engine, `SELECT ${moment} = now()`)).toEqual([[true]])
    },
  )

  it('follow a table that changes under a prepared statement', async () => {
    const sql = 'SELECT * FROM items WHERE id = 1'
    for (let times = 0; times < 3; times++)
      expect(await rowsOf(engine, sql)).toEqual([[1, 'item 1']])
    await server.sql('ALTER TABLE items ADD price int DEFAULT 5')
    expect(await rowsOf(engine, sql)).toEqual([[1, 'item 1', 5]])
    await server.sql('ALTER TABLE items DROP price')
    expect(await rowsOf(engine, sql)).toEqual([[1, 'item 1']])
  })

  it.each([
    ['bigint', '3000000000'],
    ['text', '1'],
  ])('follow a parameter whose column becomes %s', async (type, key) => {
    await server.sql(`CREATE TABLE to_${type} AS SELECT 1 AS key`)
    const sql = `SELECT true FROM to_${type} WHERE key = $1`
    for (let times = 0; times < 3; times++) await rowsOf(engine, sql, ['1'])
    await server.sql(`ALTER TABLE to_${type} ALTER key TYPE ${type} USING ${key}`)
    expect(await rowsOf(engine, sql, [key])).toEqual([[true]])
  })

  it('follow a parameter whose old type would still take its value', async () => {
    await server.sql("CREATE TABLE times AS SELECT '2024-01-01 10:00'::timestamp AS at")
    const read = () =>
      rowsOf(engine, 'SELECT true FROM times WHERE at = $1', ['2024-01-01 12:00+02'])
    for (let times = 0; times < 3; times++) expect(await read()).toEqual([])
    await server.sql(`ALTER TABLE times ALTER at TYPE timestamptz USING at AT TIME ZONE 'UTC'`)
    for (let times = 0; times < 3; times++) expect(await read()).toEqual([[true]])
  })

  it('are not parsed for each text or integer that they take', async () => {
    const sql = 'SELECT id FROM items WHERE name = $1 AND id > $2'
    const parse = vi.spyOn(MessageWriter.prototype, 'parse')
    onTestFinished(() => parse.mockRestore())
    const startedMs = performance.now()
    for (let id = 1; id <= 100; id++)
      expect(await rowsOf(engine, sql, [`item ${id}`, 0])).toEqual([[id]])
    const parses = parse.mock.calls.filter(([, text]) => text === sql).length
    expect(parses).toBeGreaterThan(0)
    expect(parses).toBeLessThanOrEqual(2 + (performance.now() - startedMs) / 1_000)
  })

  it('go on after errors and writes', async () => {
    const sql = 'SELECT 10 / $1::int'
    for (const [divisor, value] of [
      [1, 10],
      [2, 5],
      [5, 2],
    ]) {
      expect(await rowsOf(engine, sql, [divisor as number])).toEqual([[value]])
      await expect(run(engine, sql, [0])).rejects.toMatchObject({
        code: 'ERR_SQL',
        details: { kind: '22012' },
      })
      await collect(await run(engine, 'UPDATE items SET name = name WHERE id = 1'))
    }
  })

  it('cannot write, on a fresh connection nor on a used one', async () => {
    await server.sql(
      `CREATE FUNCTION put() RETURNS int LANGUAGE sql AS 'INSERT INTO items VALUES (-1) RETURNING id';
       CREATE FUNCTION hide() RETURNS int STABLE LANGUAGE plpgsql
         AS $$BEGIN EXECUTE 'SELECT p' || 'ut()'; RETURN 1; END$$;
       CREATE VIEW hidden AS SELECT hide()`,
    )
    const fresh = await openPostgres({ database: 'items', url: server.url(), log: silentLog })
    try {
      for (let times = 0; times < 4; times++)
        await expect(run(fresh, `SELECT *, ${times} FROM hidden`)).rejects.toMatchObject({
          details: { kind: '25006' },
        })
    } finally {
      await fresh.close()
    }
    expect(await server.sql('SELECT count(*) FROM items WHERE id = -1')).toBe('0')
  })

  it('take statements of many megabytes', async () => {
    const list = Array.from({ length: 100_000 }, (_, index) => index).join()
    expect(await rowsOf(engine, `SELECT count(*)::int FROM items WHERE id IN (${list})`)).toEqual([
      [1000],
    ])
    const text = 'x'.repeat(15 << 20)
    expect(await rowsOf(engine, `SELECT length('${text}')`)).toEqual([[text.length]])
  })

  it.skipIf(pgbouncerBin === null)(
    'work behind PgBouncer, whatever server it chooses',
    async () => {
      const bouncer = await TestBouncer.start(server, [
        'pool_mode = transaction',
        'default_pool_size = 3',
      ])
      const pooled = await openPostgres({ database: 'items', url: bouncer.url(), log: silentLog })
      try {
        const sql = 'SELECT name FROM items WHERE id = $1'
        const ids = Array.from({ length: 40 }, (_, index) => index + 1)
        for (let times = 0; times < 3; times++)
          expect(await Promise.all(ids.map((id) => rowsOf(pooled, sql, [id])))).toEqual(
            ids.map((id) => [[`item ${id}`]]),
          )
        await expect(run(pooled, 'SELECT hide FROM hidden')).rejects.toMatchObject({
          details: { kind: '25006' },
        })
        const caller = new AbortController()
        const sleeping = run(pooled, 'SELECT pg_sleep(100)', [], caller.signal)
        const asleep = (): Promise<string> =>
          server.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = 'SELECT pg_sleep(100)'",
          )
        await until('it to run', async () => (await asleep()) === '1')
        caller.abort()
        await expect(sleeping).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
        await until('it to end', async () => (await asleep()) === '0')
      } finally {
        await pooled.close()
        await bouncer.remove()
      }
    },
  )
})
