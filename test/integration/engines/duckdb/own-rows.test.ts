import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { openEngine, prepareFile, temporaryFolder } from './fixtures.ts'

const BOTH = 'SELECT 9 AS n UNION ALL SELECT n + 1 FROM t'

describe('an INSERT with UNION ALL', () => {
  let root: Awaited<ReturnType<typeof temporaryFolder>>
  let engine: DuckDbEngine
  const rowsOf = async (sql: string) => (await collect(await run(engine, sql))).rows

  beforeAll(async () => {
    root = await temporaryFolder()
    const file = join(root.path, 'primary.duckdb')
    await prepareFile(file, [
      'CREATE TABLE t (n int DEFAULT 9)',
      'CREATE VIEW plain AS FROM t',
      `CREATE VIEW joined AS ${BOTH}`,
      'CREATE MACRO above() AS TABLE FROM joined',
    ])
    engine = await openEngine(file, { tempDir: root.path, role: 'primary', threads: 1 })
  })
  afterAll(async () => {
    await engine.close()
    await root.remove()
  })

  it.each([
    `INSERT INTO t ${BOTH}; -- note`,
    `insert into main."T" AS x (n)(${BOTH})returning n`,
    `INSERT INTO t BY NAME ${BOTH} -- note`,
    'INSERT INTO t VALUES (9) UNION ALL SELECT n + 1 AS returning FROM plain',
    'INSERT INTO t ((SELECT 9)) UNION ALL (SELECT n + 1 FROM main.t)',
    'INSERT INTO t TABLE joined',
    'INSERT INTO t FROM main.above()',
    `WITH q AS (${BOTH}) INSERT INTO t SELECT n FROM q`,
    `INSERT INTO t WITH q AS (${BOTH}) FROM q`,
    `WITH added AS (INSERT INTO t ${BOTH} RETURNING n) FROM added`,
    'INSERT INTO t VALUES (DEFAULT), ((SELECT min(n) FROM joined))',
  ])('keeps the order, and reads none of its own rows in %s', async (sql) => {
    for (const each of ['DELETE FROM t', 'INSERT INTO t VALUES (1)', sql]) await rowsOf(each)
    expect(await rowsOf('FROM t')).toEqual([[1], [9], [2]])
  })

  it('reads none of its own rows beyond the buffer of a materialized CTE', async () => {
    await rowsOf('CREATE TABLE big AS FROM range(300000)')
    await rowsOf('INSERT INTO big WITH q AS MATERIALIZED (FROM big UNION ALL FROM big) FROM q')
    expect(await rowsOf('SELECT count(*)::int FROM big')).toEqual([[900_000]])
  })

  it('keeps its ON CONFLICT clause', async () => {
    await rowsOf('CREATE TABLE keyed (n int PRIMARY KEY)')
    const sql =
      'INSERT INTO keyed SELECT 1 UNION ALL SELECT n + 1 FROM keyed ON CONFLICT DO NOTHING'
    for (const each of [sql, sql]) await rowsOf(each)
    expect(await rowsOf('FROM keyed ORDER BY n')).toEqual([[1], [2]])
  })
})
