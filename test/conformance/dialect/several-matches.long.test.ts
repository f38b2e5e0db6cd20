/** Changes whose join finds several rows for one row of the changed table, beside PostgreSQL. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { collect } from '../../support/collect.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import type { Judge } from './judge.ts'
import { describeVerdict } from './report.ts'
import { withJudge } from './servers.ts'

/** Runs each line on both servers, and compares its rows, its count and the tables afterwards. */
async function expectEqual(judge: Judge, lines: string): Promise<void> {
  for (const sql of lines.trim().split(/\n\s*/)) {
    const verdict = await judge.run(sql)
    expect.soft(verdict.outcome, describeVerdict(verdict)).toBe('equal')
  }
}

/** PostgreSQL may use any of the matches, so those of one item have the same `qty`. */
const SALES = `CREATE TABLE sales (item int, qty int, n int)
  INSERT INTO sales VALUES (1, 5, 1), (1, 5, 2), (1, 5, 3), (2, 7, 4), (8, 1, 5), (8, 1, 6), (NULL, 1, 7)`
const ITEMS = 'INSERT INTO items (id, stock) VALUES (1, 10), (2, 20), (3, 30)'
const SELL = 'UPDATE items SET stock = stock - qty FROM sales WHERE item = id'
const MERGE = 'MERGE INTO items USING sales ON item = id'

const TABLES = {
  'without a key': 'CREATE TABLE items (id int, stock int DEFAULT 3, note text)',
  'with a key': 'CREATE TABLE items (id int PRIMARY KEY, stock int DEFAULT 3, note text)',
  'with a column named rowid': `CREATE TABLE items (id int, stock int DEFAULT 3, note text, rowid int DEFAULT 1)
    INSERT INTO items (id, stock) VALUES (1, 10)`,
  'with foreign keys': `CREATE TABLE shelves (id int PRIMARY KEY)
    INSERT INTO shelves SELECT generate_series(-200, 200)
    CREATE TABLE items (id int PRIMARY KEY, stock int DEFAULT 3 REFERENCES shelves ON DELETE CASCADE, note text)
    CREATE TABLE parts (item int REFERENCES items ON DELETE CASCADE)
    INSERT INTO items (id, stock) VALUES (8, 1)
    INSERT INTO parts VALUES (8), (8)`,
}

describe.skipIf(postgresBin === null)('several matches for a row', { timeout: 300_000 }, () => {
  let server: TestServer
  beforeAll(async () => {
    server = await TestServer.create(['jit = off'])
  })
  afterAll(() => server.remove())

  it.each(Object.entries(TABLES))('change it once in a table %s', (_, table) =>
    withJudge(server, (judge) =>
      expectEqual(
        judge,
        `${SALES}
        ${table}
        ${ITEMS}
        ${SELL}
        ${SELL} RETURNING id, stock
        /* bound */ ${SELL} AND n < '3' RETURNING items.*
        /* bound */ UPDATE items i SET note = 'sold', stock = '4' FROM sales s WHERE s.item = i.id
        UPDATE public.items SET (stock, note) = (DEFAULT, NULL) FROM sales WHERE item = items.id
        UPDATE items SET stock = DEFAULT FROM sales
        UPDATE items SET (stock, note) = (SELECT max(n), 'x' FROM sales WHERE item = s.item) FROM sales s WHERE s.item = id
        UPDATE items SET stock = b.qty FROM sales a LEFT JOIN sales b USING (item), items o WHERE a.item = items.id
        UPDATE items SET stock = v.q FROM (VALUES (1, 2), (1, 2)) v (i, q) WHERE v.i = id
        WITH sold AS (${SELL} RETURNING id, stock) SELECT count(*), sum(stock) FROM sold
        WITH few AS (SELECT * FROM sales) UPDATE items SET stock = qty FROM few WHERE item = id
        UPDATE items SET id = id + 100 FROM sales WHERE item = id AND id = 1
        BEGIN
        INSERT INTO items (id, stock) VALUES (1, 50)
        ${SELL}
        ${SELL} RETURNING id, stock
        WITH gone AS (DELETE FROM items USING sales WHERE item = id AND id = 1 RETURNING id) TABLE gone
        COMMIT
        INSERT INTO items (id, stock) VALUES (1, 50)
        /* bound */ DELETE FROM items USING sales WHERE item = id AND id = '1' RETURNING id, stock
        DELETE FROM items USING sales WHERE item = id`,
      ),
    ),
  )

  it('stores and returns the values of one match, also among many rows', () =>
    withJudge(server, async ({ port }) => {
      await port.require(`CREATE TABLE t AS SELECT id, 0 AS a, 0 AS b FROM generate_series(0, 4999) id;
        CREATE TABLE s AS SELECT n % 5000 AS id, n FROM generate_series(1, 15000) n`)
      const update = 'UPDATE t SET a = n, b = -n FROM s WHERE s.id = t.id'
      expect((await port.require(update)).count).toBe(5_000)
      const { rows } = await port.require(`${update} RETURNING t.id, a, b`)
      const stored = await port.require('SELECT * FROM t WHERE a = -b AND a % 5000 = id')
      expect(rows).toHaveLength(5_000)
      expect(rows.map(String).toSorted()).toEqual(stored.rows.map(String).toSorted())
    }))

  it('keeps the types of the values that it sets', () =>
    withJudge(server, (judge) =>
      expectEqual(
        judge,
        `${SALES}
        CREATE TYPE mood AS ENUM ('sad', 'glad')
        CREATE TABLE t (id int, m mood, u uuid, j jsonb, l int[], i interval, p numeric(5,2), d date)
        INSERT INTO t (id, i) VALUES (1, '1 month')
        UPDATE t SET m = 'glad', j = '{"a": 1}', l = '{1,2}', i = '30 days', p = qty / 3.0 FROM sales WHERE item = id
        /* bound */ UPDATE t SET m = 'sad', u = '00000000-0000-0000-0000-000000000001', l = '{}', d = '2026-01-02' FROM sales
        UPDATE t SET m = NULL, u = NULL, j = NULL, l = NULL, d = NULL, i = (SELECT t.i + t.i) FROM sales`,
      ),
    ))

  it('does not make a serializable transaction depend on other tables', () =>
    withJudge(server, async (judge, node) => {
      await expectEqual(
        judge,
        `${SALES}\n${TABLES['with a key']}\n${ITEMS}\nCREATE TABLE log (n int)`,
      )
      await judge.port.require(`BEGIN ISOLATION LEVEL SERIALIZABLE; ${SELL}`)
      await collect((await node.query('INSERT INTO log VALUES (1)', { database: 'shop' })).rows())
      expect((await judge.port.ask('COMMIT')).code).toBeUndefined()
    }))

  it.each(['with a key', 'with a column named rowid'] as const)(
    'fail a MERGE only if it would change the row twice, in a table %s',
    (kind) =>
      withJudge(server, async (judge) => {
        await expectEqual(judge, `${SALES}\n${TABLES[kind]}\n${ITEMS}`)
        for (const sql of [
          `${MERGE} WHEN MATCHED THEN UPDATE SET stock = qty`,
          `${MERGE} WHEN MATCHED THEN DELETE`,
          `${MERGE} WHEN MATCHED AND n = 1 THEN DELETE WHEN MATCHED AND n = 3 THEN UPDATE SET stock = 0`,
          `/* bound */ ${MERGE} AND n < '3' WHEN NOT MATCHED THEN DO NOTHING WHEN MATCHED THEN DELETE`,
          'MERGE INTO items USING sales a JOIN sales b USING (n) ON a.item = id WHEN MATCHED THEN DELETE',
        ])
          for (const session of [judge.postgres, judge.port])
            expect.soft(await session.ask(sql), sql).toMatchObject({
              code: '21000',
              message: 'MERGE command cannot affect row a second time',
            })
        await expectEqual(
          judge,
          `${MERGE} WHEN MATCHED THEN DO NOTHING
          ${MERGE} WHEN MATCHED AND n IN (2, 4) THEN UPDATE SET stock = n
          ${MERGE} WHEN MATCHED AND n < 3 THEN DO NOTHING WHEN MATCHED THEN UPDATE SET stock = stock + n
          /* bound */ ${MERGE} WHEN MATCHED AND n = (SELECT max(n) FROM sales WHERE item = id AND n < '3') THEN UPDATE SET note = 'x'
          WITH s AS (SELECT DISTINCT item, qty FROM sales WHERE item > 0) MERGE INTO items i USING s ON s.item = i.id WHEN MATCHED THEN UPDATE SET stock = qty WHEN NOT MATCHED THEN INSERT (id, stock) VALUES (item, qty)
          ${MERGE} AND n > 3 AND n < 6 WHEN MATCHED THEN DELETE`,
        )
        await judge.prepare(`CREATE SEQUENCE numbers;
          MERGE INTO items USING (SELECT 3 AS item, nextval('numbers') AS n) s ON item = id WHEN MATCHED THEN UPDATE SET stock = n`)
        await expectEqual(judge, "SELECT nextval('numbers'), stock FROM items WHERE id = 3")
      }),
  )
})
