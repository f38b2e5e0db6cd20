/** The outline of a statement and the names of its columns never change its outcome. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { toDescription } from '../../../../src/query-protocol/description.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { openEngine, prepareFile, temporaryFolder } from './fixtures.ts'

const WRITES = [
  'INSERT INTO t VALUES (1, now()), (2, NULL)',
  "INSERT INTO t VALUES (3, 'a'), (4, DEFAULT)",
  "UPDATE t SET b = nullif('a', '')",
  'DELETE FROM t WHERE a = ifnull(NULL, -1)',
  "MERGE INTO t USING (VALUES (1, 'a'), (2, upper('b'))) v(a, b) ON t.a = v.a WHEN MATCHED THEN UPDATE",
  "EXPLAIN ANALYZE INSERT INTO t VALUES (5, 'a'), (6, upper('b'))",
  "EXPLAIN CREATE TYPE mood AS ENUM ('a', 'b')",
  'EXPLAIN CREATE SEQUENCE bounded MINVALUE 1 MAXVALUE 9',
  'EXPLAIN ANALYSE DELETE FROM t WHERE false',
  'FORCE CHECKPOINT',
  'FROM force_checkpoint()',
  "DELETE FROM t WHERE b GLOB ('x' || '*') AND b NOT GLOB ('y')",
  'CREATE TABLE aliased AS FROM range(1) query(a), (SELECT 1) AS read_csv(b)',
  'MERGE INTO t USING (SELECT 0) query(a) ON t.a = query.a WHEN MATCHED THEN DELETE',
  'CREATE TABLE extensions (a INTEGER)',
  'UPDATE extensions AS e SET a = 1',
  'CREATE TABLE read_receipts (a INTEGER)',
  'INSERT INTO read_receipts (a) VALUES (1)',
  'CREATE MACRO read_twice(a) AS 2 * a',
  'CREATE TABLE IF NOT EXISTS query (a INTEGER PRIMARY KEY)',
  'INSERT INTO main.query (a) VALUES (1)',
  'CREATE INDEX by_a ON query (a)',
  'CREATE TABLE read_text (a INTEGER REFERENCES query (a))',
  'WITH query (a) AS (SELECT 1) INSERT INTO read_receipts FROM query',
  'CREATE TABLE spans (copy INTEGER, span INTERVAL DAY TO SECOND)',
]
const READS = [
  'SELECT read_twice(1)',
  'EXPLAIN ANALYSE SELECT 1',
  'EXPLAIN (TABLE t)',
  "EXPLAIN (PIVOT t ON b IN ('x'))",
  'EXPLAIN (DESCRIBE t)',
  'PIVOT t ON b',
  'EXPLAIN PIVOT t ON b USING sum(a) AS total, count(*) GROUP BY a ORDER BY a',
  'FROM (PIVOT t JOIN range(9) ON a = range ON b IN (SELECT b FROM t) USING sum(a))',
  'PIVOT (PIVOT t CROSS JOIN range(2) ON b) ON a',
]
const REFUSED = [
  "INSERT INTO t FROM range(1) query(a), query('SELECT 1')",
  "DELETE FROM t USING glob('*') WHERE b GLOB ('x')",
  'CREATE TABLE u AS FROM t, LATERAL"query"(\'SELECT 1\')',
  "MERGE INTO t USING query('SELECT 1') ON true WHEN MATCHED THEN DELETE",
  "INSERT INTO t VALUES (1, (FROM query('SELECT 1'))), (2, NULL)",
  "INSERT INTO t VALUES (1, now()), (2, NULL); SET TimeZone = 'UTC'",
  "INSERT INTO read_receipts FROM system.main.query('SELECT 1')",
  'INSERT INTO read_receipts FROM t AS "on", query(\'SELECT 1\')',
  "INSERT INTO read_receipts FROM t JOIN glob('*') ON true",
  "CREATE MACRO note() AS write_log('a')",
  "PIVOT query('SELECT 1 AS a') ON a",
  "PIVOT t ON b IN (FROM query('SELECT 1'))",
  "EXPLAIN ANALYSE SET TimeZone = 'UTC'",
  'UPDATE EXTENSIONS (json)',
  'CREATE VIEW v AS SELECT (t.references).write_log() FROM t',
  "WITH recursive AS (COPY t TO 'f') SELECT 1",
  "WITH c AS MATERIALIZED (COPY t TO 'f') SELECT 1",
]

describe('DuckDB engine', () => {
  let root: Awaited<ReturnType<typeof temporaryFolder>>
  let engine: DuckDbEngine
  let files: DuckDbEngine
  const rows = async (sql: string, of = engine): Promise<unknown> =>
    (await collect(await run(of, sql))).rows

  beforeAll(async () => {
    root = await temporaryFolder()
    const file = join(root.path, 'primary.duckdb')
    await prepareFile(file, ['CREATE TABLE t (a INTEGER, b VARCHAR)', 'CREATE SEQUENCE s'])
    engine = await openEngine(file, { role: 'primary' })
    await mkdir(join(root.path, 'data'))
    await writeFile(join(root.path, 'data/sales.csv'), 'shop,amount\na,1\nb,2\na,3\n')
    files = await openEngine(join(root.path, 'data'), { tempDir: root.path })
  })
  afterAll(async () => {
    await Promise.all([engine.close(), files.close()])
    await root.remove()
  })

  it.each(WRITES)('runs the write %s', async (sql) => {
    expect(await engine.classify(sql)).toBe('write')
    await rows(sql)
  })

  it.each(READS)('runs the read %s', async (sql) => {
    expect(await engine.classify(sql)).toBe('read')
    await rows(sql)
  })

  it.each(REFUSED)('refuses %s', async (sql) => {
    await expect(engine.classify(sql)).rejects.toThrow(/not allowed|one statement only/)
  })

  it('judges each statement of one outline by its own text', async () => {
    const valid = "INSERT INTO t VALUES (1, 'a'), (2, upper('b'))"
    const invalid = "INSERT INTO t VALUES (1, 'a', 3), (2, upper('b'))"
    const outcomes = await Promise.allSettled([invalid, valid].map((sql) => engine.classify(sql)))
    expect(outcomes).toMatchObject([{ status: 'rejected' }, { value: 'write' }])
  })

  it('sees a write in a PIVOT that takes its columns from the data', async () => {
    expect(await engine.classify("PIVOT t ON b USING sum(nextval('s'))")).toBe('write')
  })

  it('refuses to describe such a PIVOT, because DuckDB reports one unknown column', async () => {
    await expect(rows(toDescription('PIVOT t ON b'))).rejects.toThrow('cannot be described')
  })

  it('runs such a PIVOT on data files', async () => {
    expect(await rows('PIVOT sales ON shop USING max(amount)', files)).toEqual([[3n, 2n]])
  })

  it.each(['FROM (% CROSS JOIN sales)', 'FROM a: %', 'PIVOT % ON shop'])(
    'refuses a path as the name of a table in %s',
    async (form) => {
      const sql = form.replace('%', `'${join(root.path, 'data/sales.csv')}'`)
      await expect(rows(sql, files)).rejects.toMatchObject({ details: { kind: 'Permission' } })
    },
  )

  it('keeps the name of a column if the statement refers to it', async () => {
    expect(await rows('SELECT "CAST(1 AS text)" FROM (SELECT 1::text)')).toEqual([['1']])
  })
})
