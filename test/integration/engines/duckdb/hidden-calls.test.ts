/** Comments, strings and spaces hide nothing from the classifier that the engine would run. */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { openEngine, prepareFile, temporaryFolder } from './fixtures.ts'

/** Statements in which DuckDB runs the expression in place of `%`. */
const HIDING = [
  'SELECT 1 -- note\r, %',
  "SELECT E'a'\n'\\', % --'",
  "SELECT 1 AS `'`, % --'",
  "SELECT 1 AS a,\u00a0E'\\'', % --'",
  "/* ' */ SELECT \u00a0E'\\', % --'",
  "/* ' */ EXPLAIN ANALYZE SELECT \u00a0E'\\', % --'",
  "SELECT $€$ ' $€$, % --'",
  'EXPLAIN ANALYZE SELECT 1 -- note\r, %',
]

describe('DuckDB engine', () => {
  let root: Awaited<ReturnType<typeof temporaryFolder>>
  let engine: DuckDbEngine

  beforeAll(async () => {
    root = await temporaryFolder()
    const file = join(root.path, 'primary.duckdb')
    await prepareFile(file, ['CREATE SEQUENCE s', 'CREATE TYPE "\u00a0E" AS VARCHAR'])
    engine = await openEngine(file, { tempDir: root.path, role: 'primary' })
  })
  afterAll(async () => {
    await engine.close()
    await root.remove()
  })

  it.each(HIDING)('refuses a function in %j', async (form) => {
    const sql = form.replace('%', "(FROM query('SELECT 42'))")
    await expect(run(engine, sql).then(collect)).rejects.toThrow(
      'the function query is not allowed',
    )
  })

  it.each(HIDING)('sees a write in %j', async (form) => {
    expect(await engine.classify(form.replace('%', "nextval('s')"))).toBe('write')
  })
})
