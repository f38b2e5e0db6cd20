/** Statements that the PostgreSQL port of a DuckDB database must answer, and not refuse. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { BOUND, Session } from './session.ts'
import { freePort } from '../../support/processes/free-port.ts'

vi.setConfig({ testTimeout: 300_000, hookTimeout: 120_000 })

const TABLES = `
  CREATE TABLE sales (items integer, cents bigint, price decimal(12,2), fine decimal(38,18));
  INSERT INTO sales VALUES (1, 1999, 2.01, 1), (2, 500, 20, 2), (4, 100, 40, 4);
  CREATE TABLE counts (n integer, huge hugeint, list integer[], pair struct(a integer));
  CREATE VIEW kinds AS SELECT TIMESTAMP_NS '2024-03-15 10:00:00' AS ns,
    '2024-03-15 10:00:00+00'::timestamptz_ns AS zoned, [1, 2]::integer[2] AS fixed,
    '${'3'.repeat(39)}'::uhugeint AS hash, ['new', 'paid'] AS tags, 'AB_17' AS code`

let folder: string
let listen: string
let node: Awaited<ReturnType<typeof createNode>>
let session: Session

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-port-'))
  const path = join(folder, 'shop.duckdb')
  const file = await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })
  const connection = await file.connect()
  await connection.run(TABLES)
  connection.closeSync()
  file.closeSync()
  listen = `127.0.0.1:${await freePort()}`
  node = await createNode({
    dataDir: join(folder, 'data'),
    listen: '127.0.0.1:0',
    postgres: { listen },
    cpuThreshold: 100,
    memoryThreshold: 100,
    latencyThreshold: '60s',
    databases: { shop: { path, role: 'primary', threads: 1, memory: '1GB' } },
  })
})
afterAll(async () => {
  await node.stop('the statements have run')
  await rm(folder, { recursive: true, force: true })
})
beforeEach(async () => {
  session = await Session.open(`postgres://mesh@${listen}/shop`)
  await session.require('SET statement_timeout = 0')
})
afterEach(() => session.close())

/** Returns the first value, followed by the warnings. */
async function answerTo(sql: string): Promise<unknown[]> {
  const { rows, warnings } = await session.require(sql)
  return [rows[0]?.[0], ...warnings]
}

it.each([
  ['SELECT avg(items) FROM sales', 7 / 3],
  ['SELECT max(cents / 100.0) FROM sales', 19.99],
  ['SELECT min(round(price / 2, 2)), avg(items) FROM sales', 1.01],
  ['WITH m AS (SELECT avg(items) AS a FROM sales) SELECT round(a, 2) FROM m', 2.33],
  ['SELECT round(stddev(items), 2) FROM sales', 1.53],
  ['SELECT items FROM sales WHERE price > (SELECT 1.2 * avg(price) FROM sales)', 4],
  ['SELECT items FROM sales WHERE fine > (SELECT avg(fine) FROM sales)', 4],
  ['SELECT avg(items) FROM sales WHERE price / 3 = 0.67 AND 2.211 / price - 1 <= 0.1', 1],
  ["SELECT sum(s::numeric) FROM (VALUES ('1e3'), ('0.30000000000000004')) q (s)", 1000.3],
  ["SELECT extract(epoch FROM s::interval) FROM (VALUES ('1.5 hours')) q (s)", 5400],
  ["SELECT extract(year FROM ns) FROM kinds WHERE ns < '9999-12-31'", 2024],
  ["SELECT length(zoned::text) FROM kinds WHERE zoned > '2024-01-01'", 22],
  ['SELECT cardinality(fixed || fixed) FROM kinds', 4],
  ['SELECT hash % 10 FROM kinds', 3],
  [`SELECT count(*) FROM kinds WHERE hash > ${'3'.repeat(38)}2`, 1],
])('reads and stores %s without a warning', async (query, expected) => {
  const stored = ['VIEW', 'TABLE'].map(
    (kind) =>
      `DROP ${kind} IF EXISTS a_${kind}; CREATE ${kind} a_${kind} AS ${query}; TABLE a_${kind}`,
  )
  for (const sql of [query, ...stored]) {
    const [value, ...warnings] = await answerTo(sql)
    expect([Number(value).toPrecision(15), ...warnings], sql).toEqual([expected.toPrecision(15)])
  }
})

it.each([
  ['count(*) FROM times WHERE us > (SELECT avg(us) FROM times)', '1'],
  ['count(*) FROM times WHERE us = (SELECT avg(us) FROM times)', '0'],
  ['avg(us)::bigint FROM times', '1700000000999998'],
  ['(24691357802469.12 / 2)::numeric(18,2)', '12345678901234.56'],
  [
    '(CASE WHEN us < 0 THEN us / 2.0 ELSE 1234567890123456789 END)::bigint FROM times',
    '1234567890123456789',
  ],
  ['round(-coalesce(NULL, 2.01 / 2, 7), 2)', '-1.01'],
  ['round(20000.01 / 2 - 20000.00 / 2, 2)', '0.01'],
])('keeps the digits of %s', async (query, expected) => {
  const times = 'WITH times (us) AS (VALUES (1700000000999999), (1700000000999997))'
  expect(await answerTo(`${times} SELECT ${query}`)).toEqual([expected])
})

it('checks the foreign key of an updated table without an index', async () => {
  await session.require(`CREATE TABLE teams (id serial PRIMARY KEY); INSERT INTO teams VALUES (1);
    CREATE TABLE loose (team int REFERENCES teams); CREATE TABLE keyed (team int REFERENCES teams, id serial PRIMARY KEY)`)
  for (const table of ['loose', 'keyed']) {
    await session.require(`INSERT INTO ${table} VALUES (1)`)
    await expect(session.require(`UPDATE ${table} SET team = 9`)).rejects.toThrow(/foreign key/)
  }
})

it('changes the type of texts that a transaction has mended', async () => {
  await session.require("CREATE TABLE ages AS SELECT 'n/a' AS age UNION ALL SELECT '7'")
  await session.require("BEGIN; UPDATE ages SET age = '0' WHERE age = 'n/a'; COMMIT")
  await session.require('ALTER TABLE ages ALTER age TYPE int USING age::int')
  expect(await answerTo('SELECT sum(age) FROM ages')).toEqual(['7'])
})

it('refuses a default that calls currval', async () => {
  await session.require('CREATE SEQUENCE ids')
  const answer = await session.ask("CREATE TABLE lines (n bigint DEFAULT currval('ids'))")
  expect(answer.code).toBe('0A000')
})

it('warns once of a rounded value', async () => {
  await session.require('CREATE TABLE bills (total numeric)')
  const insert = `${BOUND}INSERT INTO bills VALUES ('${0.1 + 0.2}') RETURNING total`
  expect(await answerTo(insert)).toEqual(['0.3'])
  const update =
    "UPDATE bills SET total = 1 / 3.0 WHERE clock_timestamp() > '2000-01-01' RETURNING total"
  expect(await answerTo(update)).toEqual([
    '0.333333333333',
    expect.stringContaining('12 decimal places'),
  ])
  expect(await answerTo(update)).toEqual(['0.333333333333'])
})

it.each([
  ['SELECT tags[-1] FROM kinds', null, 'paid'],
  ['SELECT tags[-1:] FROM kinds', '{new,paid}', '{paid}'],
  ['SELECT substr(code, -2) FROM kinds', 'AB_17', '17'],
  [String.raw`SELECT 'C:\tmp' LIKE 'C:\t%'`, 'f', 't'],
  [String.raw`SELECT code LIKE 'AB\_%', len(tags) FROM kinds`, 'f', 'f'],
  [String.raw`${BOUND}FROM kinds SELECT code ILIKE '%' || 'b\_' || '%'`, 'f', 'f'],
  ['FROM kinds SELECT tags[-1]', 'paid', 'paid'],
  ['FROM kinds SELECT substr(lower(code), -2)', '17', '17'],
  ['FROM kinds SELECT 0.1234::numeric', '0.123', '0.123'],
  ['FROM kinds SELECT extract(day FROM ns) / 2', '7', '7.5'],
  ["FROM kinds SELECT code ~ 'B'", 'f', 'f'],
])('warns of the two meanings of %s, unless the session has chosen', async (sql, usual, own) => {
  expect(await answerTo(sql)).toEqual([usual, expect.stringContaining('DuckDB')])
  await session.require("SET reedbase.dialect = 'duckdb'")
  expect(await answerTo(sql)).toEqual([own])
})

it('does not warn of a text with one meaning', async () => {
  const sql = String.raw`FROM kinds SELECT code LIKE 'AB\_%' ESCAPE '\', [-1], ARRAY[-1], 'a[-1]',
    substr(code, 3 - 1), -1, 1::numeric(3, 1)`
  expect(await answerTo(sql)).toEqual(['t'])
})

it("keeps the catalogue for a session that has chosen DuckDB's SQL", async () => {
  expect(await session.ask('SET reedbase.dialect = other')).toMatchObject({ code: '22023' })
  await session.require('SET reedbase.dialect = duckdb')
  const sql = "SELECT schemaname FROM pg_tables WHERE tablename = 'sales'"
  expect(await answerTo(sql)).toEqual(['public'])
  expect(await answerTo('RESET reedbase.dialect; SELECT 7 / 2')).toEqual(['3'])
})

it.each([
  ['a constant', "(n) VALUES ('19.99')"],
  ['an exponent', "(n) VALUES ('1999e-2')"],
  ['a wide column', "(huge) VALUES ('19.99')"],
  ['a list', "(list) VALUES ('[19.99]')"],
  ['a row with a struct', "(pair, n) VALUES ('{a: 1}', '19.99')"],
  ['many rows', `(n) VALUES ${"('1'), ".repeat(200)} ('19.99')`],
  ['a cast', "(n) SELECT s::integer FROM (VALUES ('19.99')) q (s)"],
])('takes no text with a fraction for an integer: %s', async (_, rest) => {
  for (const start of ['', BOUND])
    expect(await session.ask(`${start}INSERT INTO counts ${rest}`)).toMatchObject({ code: '22P02' })
})

it('translates an INSERT of over 4 MiB', async () => {
  await session.require('CREATE TABLE loaded (n bigint, price numeric(5,2), day date, data bytea)')
  // The spaces make it long, and cost little.
  const row = String.raw`('7', 1.005, 'Jan 2, 2024', '\x0102'${' '.repeat(4200)}), `
  const insert = (first: string): string =>
    `INSERT INTO loaded VALUES (${first}, 1, NULL, NULL), ${row.repeat(1000)} (2.5, NULL, NULL, '')`
  expect(await session.ask(insert("'19.99'"))).toMatchObject({ code: '22P02' })
  expect(await session.ask(insert('1'))).toMatchObject({ count: 1002, warnings: [] })
  const { rows } = await session.require(
    'SELECT sum(n), sum(price), max(day), max(length(data)) FROM loaded',
  )
  expect(rows).toEqual([['7004', '1011.00', '2024-01-02', '2']])
})
