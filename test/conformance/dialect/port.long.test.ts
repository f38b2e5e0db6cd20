import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { nameSql } from '../../../src/postgres-emulation/dialect/typed/sql-text.ts'
import { collect } from '../../support/collect.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { runGenerated } from './generator/run.ts'
import type { Judge } from './judge.ts'
import { describeVerdict, Tally } from './report.ts'
import { withJudge } from './servers.ts'

async function expectEqual(judge: Judge, ...statements: string[]): Promise<void> {
  for (const sql of statements) {
    const verdict = await judge.run(sql)
    expect(verdict.outcome, describeVerdict(verdict).slice(-1000)).toBe('equal')
  }
}

describe.skipIf(postgresBin === null)('the port of a DuckDB database beside PostgreSQL', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await TestServer.create(['jit = off'])
  })
  afterAll(() => server.remove())

  it.each(['statements.sql', 'differences.sql'])('answers, warns and refuses as %s says', (file) =>
    withJudge(server, async (judge) => {
      const text = await readFile(new URL(file, import.meta.url), 'utf8')
      const wrong = []
      let wanted = ''
      for (const line of text.trim().split('\n')) {
        wanted = /^-- (equal|warned|refused)$/.exec(line)?.[1] ?? wanted
        const verdict = line.startsWith('--') ? null : await judge.run(line)
        if (verdict !== null && verdict.outcome !== wanted) wrong.push(describeVerdict(verdict))
      }
      expect(wrong).toEqual([])
    }),
  )

  it('differs in no generated statement without a word', () =>
    withJudge(server, async (judge) => {
      const tally = new Tally()
      await runGenerated(judge, { seed: 1, count: 1000 }, (verdict) => {
        tally.add(verdict)
        expect(verdict.outcome, describeVerdict(verdict)).not.toBe('silent')
      })
      expect(tally.count('equal')).toBeGreaterThan(660)
    }))

  it('enforces declared lengths in a database without other features of PostgreSQL', () =>
    withJudge(server, async (judge) => {
      await judge.prepare(`CREATE TABLE t (v varchar(2), c char(2), a varchar(2)[], b varchar(1200)[]);
        CREATE TABLE copied AS SELECT v, c FROM t`)
      await expectEqual(
        judge,
        "INSERT INTO t (b) VALUES (ARRAY[repeat('x', 1200), 'y'])",
        'COPY t (c) FROM STDIN\nx\n',
      )
      for (const sql of [
        "INSERT INTO t (v) VALUES ('abc')",
        "INSERT INTO t (c) VALUES ('abc')",
        "INSERT INTO t (a) VALUES ('{a,abc}')",
        "INSERT INTO t (b) VALUES (ARRAY[repeat('x', 1201)])",
        "INSERT INTO copied (v) VALUES ('abc')",
        'COPY copied (v) FROM STDIN\nabc\n',
      ])
        for (const side of [judge.postgres, judge.port])
          expect.soft((await side.ask(sql)).code, sql).toBe('22001')
    }))

  it('drops and empties nothing whose name has another case', () =>
    withJudge(server, async ({ port }, node) => {
      const own = [
        'CREATE TABLE Orders AS SELECT 1',
        'CREATE SCHEMA Sales',
        'CREATE TABLE Sales.t AS SELECT 2',
      ]
      for (const sql of own) await collect((await node.query(sql, { database: 'shop' })).rows())
      for (const sql of [
        'DROP TABLE orders',
        'DROP TABLE Orders',
        'TRUNCATE Orders',
        'TRUNCATE sales.t',
      ])
        expect.soft((await port.ask(sql)).code, sql).toBe('42P01')
      await port.require(`DROP TABLE IF EXISTS orders, sales.t; DROP SCHEMA IF EXISTS Sales CASCADE;
        CREATE TABLE IF NOT EXISTS Orders (n int)`)
      expect((await port.require('SELECT * FROM "Orders", "Sales".t')).rows).toEqual([['1', '2']])
      await port.require('TRUNCATE "Orders"; DROP TABLE "Orders", "Sales".t')
    }))

  it('finds names beyond ASCII where it keeps DuckDB from a wrong change', () =>
    withJudge(server, (judge) =>
      expectEqual(
        judge,
        'CREATE TABLE straße (a int, größe interval)',
        "INSERT INTO straße VALUES (1, '1 month'), (2, NULL), (3, NULL)",
        "SET reedbase.dialect = 'duckdb'",
        'INSERT INTO straße (a) SELECT 10 UNION ALL SELECT a + 100 FROM straße',
        "UPDATE straße SET größe = INTERVAL '30 days' WHERE a = 1",
      ),
    ))

  it('notices that another kind of client has changed the type of a column', () =>
    withJudge(server, async (judge, node) => {
      await expectEqual(judge, 'CREATE TABLE t (v text)', "DELETE FROM t WHERE v = ''")
      const alter = 'ALTER TABLE t ALTER v TYPE bytea USING NULL'
      await judge.postgres.require(alter)
      await collect((await node.query(alter, { database: 'shop' })).rows())
      await expectEqual(judge, String.raw`INSERT INTO t VALUES ('\x89504e47')`)
    }))

  it('keeps the checks of columns that another kind of client has renamed or dropped', () =>
    withJudge(server, async (judge, node) => {
      await judge.prepare(
        'CREATE TABLE t (j jsonb, v varchar(3), a int CONSTRAINT x CHECK (a > 0), b int CONSTRAINT y CHECK (b > 0))',
      )
      for (const action of ['RENAME v TO w', 'RENAME a TO c', 'DROP b', 'ALTER j TYPE text']) {
        await judge.postgres.require(`ALTER TABLE t ${action}`)
        await collect((await node.query(`ALTER TABLE t ${action}`, { database: 'shop' })).rows())
      }
      await expectEqual(
        judge,
        "SELECT conname, conkey FROM pg_constraint WHERE conrelid = 't'::regclass",
        'ALTER TABLE t ADD UNIQUE (c)',
        "SELECT data_type, character_maximum_length FROM information_schema.columns WHERE table_name = 't'",
      )
      expect((await judge.port.ask("INSERT INTO t (w) VALUES ('long')")).code).toBe('22001')
      expect((await judge.port.ask('INSERT INTO t (c) VALUES (0)')).code).toBe('23514')
    }))

  it('describes the texts of results as PostgreSQL does', () =>
    withJudge(server, async (judge) => {
      await judge.prepare(
        'CREATE TABLE t (id serial, v varchar(3), w varchar(5), c char(2), x text)',
      )
      for (const sql of [
        "INSERT INTO t VALUES (1, 'a', 'b', 'cc', 'd') RETURNING *",
        'SELECT v::text, v::varchar, x::varchar(2), v || w, upper(v), lag(v) OVER (), (SELECT w) FROM t',
        "SELECT coalesce(v, v), coalesce(v, w), coalesce('long', v), coalesce(x, v), nullif(v, '') FROM t",
        'SELECT CASE WHEN id > 0 THEN v END, CASE WHEN id > 0 THEN v ELSE x END, greatest(v, w) FROM t',
        "SELECT max(v), string_agg(v, ',') FROM t",
        'SELECT v, v, v, NULL FROM t UNION SELECT v, w, x, v FROM t',
        "/* bound */ WITH q AS (TABLE t) SELECT * FROM q JOIN t USING (v) WHERE v = 'a'",
      ])
        expect
          .soft((await judge.port.require(sql)).columns, sql)
          .toEqual((await judge.postgres.require(sql)).columns)
    }))

  it('refuses or warns where DuckDB would run what PostgreSQL refuses', () =>
    withJudge(server, async ({ port }) => {
      await port.require(`CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY, n int, v text);
        CREATE TABLE "Big" (n int); CREATE SCHEMA other`)
      const year = "strftime(now(), '%Y')"
      const warnings = {
        [`INSERT INTO t VALUES (DEFAULT, '19.0', '1.5' || ${year})`]: /^$/,
        [`INSERT INTO t VALUES (7, 1, ${year})`]: /^0A000 .*ignores GENERATED ALWAYS/,
        [`INSERT INTO t (v, n) VALUES (${year}, '19.99')`]: /^0A000 .*rounds a text/,
        "/* bound */ UPDATE t SET n = '19.99' WHERE even(n) > 0": /^0A000 .*rounds a text/,
        [`SELECT '19.99'::int, ${year}`]: /is rounded/,
        'SELECT 1 FROM T, public."Big"': /^$/,
        'TABLE big': /would not find "big"/,
        'TABLE public."T"': /would not find "public.T"/,
        'SET search_path = other; WITH t AS (SELECT 1) TABLE t': /^$/,
        'TABLE t': /would not find "t"/,
      }
      for (const [sql, warning] of Object.entries(warnings)) {
        const answer = await port.ask(sql)
        const said =
          answer.code === undefined ? answer.warnings.join() : `${answer.code} ${answer.message}`
        expect.soft(said, sql).toMatch(warning)
      }
    }))

  it('keeps types, identities, keys and indexes that another kind of client changes', () =>
    withJudge(server, async (judge, node) => {
      await judge.prepare(`CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY CONSTRAINT own PRIMARY KEY, j jsonb, a inet, k jsonb);
        CREATE INDEX of_j ON t USING gin (j); CREATE INDEX of_a ON t (id) WHERE a IS NULL; CREATE INDEX again ON t (id DESC)`)
      for (const sql of [
        'DROP INDEX again',
        'ALTER TABLE t RENAME id TO n',
        'alter table if exists "t" rename column J to "my doc";',
        'ALTER TABLE t DROP COLUMN IF EXISTS a',
        'ALTER TABLE t ADD a text',
        'ALTER TABLE t RENAME TO u',
        'CREATE INDEX again ON u (a)',
      ]) {
        await judge.postgres.require(sql)
        await collect((await node.query(sql, { database: 'shop' })).rows())
      }
      await expectEqual(
        judge,
        "SELECT indexdef FROM pg_indexes WHERE tablename = 'u'",
        'ALTER TABLE u DROP k, ADD k jsonb',
        "SELECT column_name, data_type, is_identity FROM information_schema.columns WHERE table_name = 'u'",
        'INSERT INTO u DEFAULT VALUES',
      )
      expect((await judge.port.ask('INSERT INTO u (n) VALUES (7)')).code).toBe('428C9')
    }))

  it('refuses a text that is no label of an enum', () =>
    withJudge(server, async (judge) => {
      await judge.prepare(`CREATE TYPE mood AS ENUM ('sad', 'glad');
        CREATE TABLE t (m mood, s text, n int); INSERT INTO t VALUES ('sad', 'a,b', 0), (NULL, NULL, 0)`)
      await expectEqual(
        judge,
        "SELECT split_part(s, ',', n + 2), split_part(s, '', 1), m = 'sad' FROM t",
        "SELECT split_part(s, ',', n) FROM t WHERE s IS NULL",
        "SELECT count(*) FROM t WHERE m = 'glad'",
      )
      for (const [sql, code] of [
        ["SELECT count(*) FROM t WHERE m = 'mad'", '22P02'],
        ["SELECT count(*) FROM t WHERE 'mad' <> m", '22P02'],
        ["SELECT count(*) FROM t WHERE m IN ('sad', 'mad')", '22P02'],
        ["DELETE FROM t WHERE m <> 'mad'", '22P02'],
      ] as const)
        for (const side of [judge.postgres, judge.port])
          expect.soft((await side.ask(sql)).code, sql).toBe(code)
    }))

  it("answers as DuckDB for a stray label of DuckDB's own enum, and for a computed field 0", () =>
    withJudge(server, async ({ port }) => {
      await port.require(`CREATE TABLE t AS SELECT 0 AS n, 'a,b' AS s,
        unnest(['sad', 'sad', 'glad'])::ENUM('sad', 'glad') AS m; CREATE VIEW v AS FROM t`)
      for (const [sql, value, warning] of [
        ["SELECT count(*) FROM t WHERE m IN ('sad', 'mad')", '2', /no label/],
        ["SELECT count(*) FROM v WHERE 'mad' <> m", '3', /no label/],
        ["SELECT count(*) FROM t WHERE m = ANY (ARRAY['glad', 'mad'])", '1', /^/],
        ["SELECT count(CASE m WHEN 'mad' THEN 1 END) FROM t", '0', /no label/],
        ["SELECT count(*) FROM t WHERE split_part(s, ',', n) = ''", '3', /^/],
      ] as const) {
        const answer = await port.ask(sql)
        expect.soft(answer, sql).toMatchObject({ rows: [[value]] })
        expect.soft(JSON.stringify(answer), sql).toMatch(warning)
      }
    }))

  it('translates statements that are too long for the parser', () =>
    withJudge(server, async (judge) => {
      const ids = Array.from({ length: 3000 }, (_, id) => id)
      const bytes = (id: number): string => `'\\x${String(id).padStart(90, '0')}'`
      await expectEqual(
        judge,
        'CREATE TABLE t (id int PRIMARY KEY, v bytea)',
        `INSERT INTO t VALUES ${ids.map((id) => `(${id}, ${bytes(id)})`).join(',')} ON CONFLICT DO NOTHING`,
        `DELETE FROM t WHERE v IN (${ids.slice(5).map(bytes).join(', ')}) AND id > 7`,
        `UPDATE t SET v = CASE ${ids.map((id) => `WHEN id = ${id} THEN ${bytes(id + 1)}`).join(' ')} ELSE v END`,
        `INSERT INTO t VALUES (-1, '\\x${'89ab'.repeat(200_000)}'::bytea)`,
      )
    }))

  it("leaves DuckDB's own SQL to DuckDB", () =>
    withJudge(server, async ({ port }) => {
      await port.require(`CREATE TABLE own AS FROM range(1) SELECT (2::hugeint << 125) + (2::hugeint << 124) AS huge,
        '2024-01-01 00:00:00.123456789'::timestamp_ns AS ns, 'a'::enum('a') AS label`)
      const answers = {
        "SELECT count(*) FROM own WHERE ns = '2024-01-01 00:00:00.123456789' AND huge > 0": '1',
        "SELECT coalesce(label, 'none') FROM own": 'a',
        "SELECT 1 WHERE regexp_matches('a', 'a')": '1',
        "SELECT 'a' COLLATE nocase = 'A'": 't',
        'SELECT list_sum(ARRAY[1, 2])': '3',
        'SELECT round(1.25::float8, 1)': '1.3',
        'SELECT b FROM (SELECT 1 AS a, a + 1 AS b) q': '2',
        "SELECT '[1, 2]'::int[]": '{1,2}',
        'SELECT 2::hugeint': '2',
        'FROM range(1)': '0',
      }
      for (const [sql, value] of Object.entries(answers))
        expect(await port.ask(sql), sql).toMatchObject({ rows: [[value]], warnings: [] })
      const { rows } = await port.require(
        "FROM duckdb_keywords() SELECT keyword_name WHERE keyword_category <> 'unreserved'",
      )
      expect(rows.flat().filter((word) => nameSql(String(word)) === word)).toEqual([])
    }))
})
