/** Names at the port, in what one generated statement cannot show. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { collect } from '../../support/collect.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { withJudge } from '../dialect/servers.ts'
import { BOUND, type Session } from '../dialect/session.ts'

const SET_UP = `CREATE SCHEMA app; CREATE TABLE t (n int, "createdAt" int); INSERT INTO t VALUES (1);
  CREATE TABLE only_public AS SELECT 1 AS n; CREATE TABLE app.t (n int); INSERT INTO app.t VALUES (2)`
const SUMS = 'SELECT (SELECT sum(n) FROM public.t), (SELECT sum(n) FROM app.t)'
const RAISE = 'UPDATE t SET n = n + 10'

/** Each line must get PostgreSQL's rows or SQLSTATE. */
const SCRIPTS: Readonly<Record<string, string>> = {
  'follows each way to set the path': `
    PREPARE raise AS ${RAISE} RETURNING n; EXECUTE raise
    SET SCHEMA 'app'; EXECUTE raise
    RESET search_path; EXECUTE raise
    SET LOCAL search_path = app; EXECUTE raise
    EXECUTE raise
    BEGIN; SET search_path = app; ROLLBACK; EXECUTE raise
    ${BOUND}SELECT set_config('search_path', 'APP , public', false)
    EXECUTE raise
    SET search_path = 'app, public'; EXECUTE raise
    SELECT pg_catalog.set_config('search_path', '', false)
    CREATE TABLE fresh (n int)
    SELECT current_schema()
    ${SUMS}`,
  'sets and reads settings with constants and with parameters': `
    SELECT n FROM t WHERE n = current_setting('app.tenant')::int
    SELECT n, current_setting('app.tenant', false) FROM t
    SELECT n, current_setting('app.tenant', true) IS NULL FROM t
    SELECT current_setting('app.tenant', true) IS NULL
    ${BOUND}SELECT current_setting('app.tenant')
    ${BOUND}SELECT set_config('app.tenant', '2', true)
    SELECT n, current_setting('app.tenant') = '', current_setting('app.tenant', true) = '' FROM t
    ${BOUND}SELECT set_config('app.tenant', '1', false), set_config('TimeZone', 'Asia/Tokyo', false)
    SELECT n, timestamptz '2024-03-01 20:00+00'::date FROM t WHERE n = current_setting('app.tenant'::text)::int
    ${BOUND}SELECT current_setting('app.tenant', true), current_setting('TimeZone')
    BEGIN
    ${BOUND}SELECT set_config('app.tenant', '3', true)
    SELECT n, current_setting('app.tenant') FROM t
    COMMIT
    SELECT n, current_setting('app.tenant') FROM t
    ${BOUND}SELECT set_config('TimeZone', 'Nowhere', false)
    CREATE TYPE app.hidden AS ENUM ('a'); CREATE TYPE shown AS ENUM ('a')
    SELECT typname FROM pg_type WHERE typname IN ('hidden', 'shown', 'int4') AND pg_type_is_visible(oid) ORDER BY 1`,
  'migrates in another schema, and shows it in the catalogue': `
    SET search_path = missing, app, public
    SELECT current_schema, current_schemas(true)::text[]
    CREATE TYPE Mood AS ENUM ('a', 'b'); CREATE TABLE p (id serial PRIMARY KEY, m mood DEFAULT 'a', ms Mood[])
    CREATE TABLE c (id int GENERATED ALWAYS AS IDENTITY, p int REFERENCES p ON DELETE CASCADE)
    INSERT INTO p (m) VALUES ('b'::mood); INSERT INTO c (p) VALUES (currval('p_id_seq')) RETURNING *
    SELECT setval(pg_get_serial_sequence('p', 'id'), max(id) + 5) FROM p
    SELECT pg_get_serial_sequence('p', 'id'), 'app.t'::regclass::text, 'public.t'::regclass::text
    SELECT relname, relnamespace::regnamespace::text FROM pg_class WHERE relname IN ('t', 'p', 'only_public') AND pg_table_is_visible(oid) ORDER BY 1
    SELECT p.m, count(*) FROM p JOIN c ON c.p = app.p.id GROUP BY p.id
    SELECT id FROM p FOR UPDATE OF p
    ALTER INDEX p_pkey RENAME TO p_key
    INSERT INTO p VALUES (1) ON CONFLICT ON CONSTRAINT p_key DO UPDATE SET m = 'a' RETURNING m
    ALTER TYPE mood ADD VALUE 'c'
    INSERT INTO p DEFAULT VALUES RETURNING *
    DELETE FROM p; TABLE c
    DROP TABLE t; DELETE FROM t RETURNING n
    CREATE SCHEMA shop; SET search_path = shop
    CREATE TABLE t (id serial, n int); INSERT INTO t (n) VALUES (5); ${RAISE} RETURNING *
    CREATE TABLE "Own" AS SELECT n FROM t; TABLE "Own"
    SELECT to_regclass('only_public')
    CREATE SEQUENCE public.ids; CREATE TABLE app.d (id bigint DEFAULT nextval('public.ids')); CREATE SEQUENCE app.ids START 50
    RESET search_path; INSERT INTO app.d DEFAULT VALUES RETURNING id
    SELECT column_default FROM information_schema.columns WHERE table_name = 'd'`,
  'remembers which names were quoted': `
    CREATE TABLE Teams (TeamId int); INSERT INTO teams (TEAMID) VALUES (1); DELETE FROM "teams" RETURNING teamid
    ALTER TABLE Teams RENAME TO "Clubs"; ALTER TABLE "Clubs" RENAME TeamId TO "ClubId"
    TRUNCATE Clubs
    ALTER TABLE "Clubs" DROP ClubId
    CREATE TABLE "Copy" AS SELECT 1 AS "Id"
    DROP TABLE copy
    UPDATE "Copy" SET id = 2
    SELECT obj_description('"Copy"'::regclass)
    CREATE TABLE starred AS SELECT * FROM t
    ALTER TABLE starred DROP createdAt
    ALTER TABLE shop.public.t DROP createdAt
    CREATE SCHEMA "Été"; SET search_path = "Été"; CREATE SEQUENCE Éa; SELECT nextval('Éa')
    CREATE TABLE "a.b" (n int); INSERT INTO "a.b" VALUES (1); TABLE "Été"."a.b"`,
}

async function answerOf(session: Session, sql: string): Promise<string> {
  const answer = await session.ask(sql)
  return answer.code ?? answer.rows.join(' ')
}

describe.skipIf(postgresBin === null)('names at the port', { timeout: 120_000 }, () => {
  let server: TestServer
  beforeAll(async () => {
    server = await TestServer.create(['jit = off'])
  })
  afterAll(() => server.remove())

  it.each(Object.entries(SCRIPTS))('%s', (_, script) =>
    withJudge(server, async ({ postgres, port }) => {
      for (const sql of [SET_UP, ...script.trim().split(/\n */)])
        expect.soft(await answerOf(port, sql), sql).toBe(await answerOf(postgres, sql))
    }),
  )

  it('refuses each set_config that would set nothing', () =>
    withJudge(server, async ({ port }) => {
      for (const sql of [
        `${BOUND}SELECT set_config('role', 'reader', false)`,
        `${BOUND}SELECT 1, set_config('app.tenant', '1', false)`,
        "SELECT set_config('app.tenant', lower('A'), false)",
      ])
        expect.soft((await port.ask(sql)).code, sql).toBe('0A000')
    }))

  it('notices the names that another kind of client creates and drops', () =>
    withJudge(server, async ({ port }, node) => {
      await port.require(SET_UP)
      await port.require(RAISE)
      for (const [change, sql, expected] of [
        ['CREATE SCHEMA mesh', 'CREATE TABLE made AS SELECT 7; TABLE mesh.made', '7'],
        ['SELECT 1', 'SELECT n FROM t', '11'],
        ['CREATE VIEW mesh.t AS SELECT 3 AS n', 'SELECT n FROM t', '3'],
        ['DROP VIEW mesh.t', `${RAISE} RETURNING n`, '21'],
        ['ALTER TABLE t RENAME TO T', 'DELETE FROM "T" RETURNING n', '21'],
        ['ALTER TABLE T RENAME TO t', 'DELETE FROM "T"', '42P01'],
        ['CREATE TABLE Native (Id int)', 'INSERT INTO native (id) VALUES (4) RETURNING ID', '4'],
        ['CREATE SEQUENCE OrderIds', "SELECT nextval('OrderIds')", '1'],
        ['CREATE VIEW Big AS SELECT 1', 'DROP VIEW big', '42P01'],
        ['SELECT 1', 'DROP VIEW IF EXISTS "Big"; CREATE VIEW Big AS SELECT 2; TABLE big', '2'],
        ['CREATE SCHEMA Sales', 'CREATE SCHEMA IF NOT EXISTS Sales; DROP SCHEMA "Sales"', ''],
        ['SELECT 1', 'SET search_path = app; SELECT "ID" FROM "NATIVE"', '4'],
      ] as const) {
        await collect((await node.query(change, { database: 'shop' })).rows())
        expect.soft(await answerOf(port, sql), change).toBe(expected)
      }
    }))

  it("resolves DuckDB's own syntax, long statements and COPY", () =>
    withJudge(server, async ({ port }, node) => {
      await port.require(`${SET_UP}; SET search_path = app`)
      for (const [sql, expected] of [
        [`CREATE OR REPLACE TABLE t AS SELECT n + 1 AS n FROM t; ${SUMS}`, '1,3'],
        [`INSERT INTO t BY NAME SELECT t.n FROM range(1), t; ${SUMS}`, '1,6'],
        [`INSERT INTO t VALUES (1)${' '.repeat(140_000)}, (1); ${SUMS}`, '1,8'],
        ['WITH t AS (SELECT 5) FROM t', '5'],
        ['FROM (t a JOIN t b USING (n)) SELECT max(n)', '3'],
        ['INSERT INTO t FROM only_public', '42P01'],
        ['CREATE OR REPLACE TABLE "T" (n int)', '0A000'],
        ["SELECT set_config('search_path', lower('PUBLIC'), false)", '0A000'],
        ["SELECT set_config(k, 'public', false) FROM (VALUES ('search_path')) v (k)", '0A000'],
        [`SET reedbase.dialect = duckdb; DELETE FROM "T"; RESET reedbase.dialect; ${SUMS}`, '1,'],
      ] as const)
        expect.soft(await answerOf(port, sql), sql.slice(0, 80)).toBe(expected)
      const url = `postgres://mesh@${node.status().postgres}/shop?options=-csearch_path%3Dapp`
      const copy = async (rest: string): Promise<string> =>
        (
          await promisify(execFile)(join(postgresBin ?? '', 'psql'), [
            url,
            '-Xqc',
            `\\copy ${rest}`,
          ])
        ).stdout
      await copy("t FROM PROGRAM 'echo 9'")
      expect([await copy('t TO STDOUT'), await answerOf(port, SUMS)]).toEqual(['9\n', '1,9'])
      for (const target of ['only_public', '"T"', 'public.t (createdAt)'])
        await expect(copy(`${target} FROM PROGRAM 'echo 9'`)).rejects.toThrow('does not exist')
    }))
})
