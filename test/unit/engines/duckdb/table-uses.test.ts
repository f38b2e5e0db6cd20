import { expect, it } from 'vitest'
import { TableUseReader } from '../../../../src/engines/duckdb/statements/table-uses.ts'

/** The tables whose rows a statement updates, if DuckDB gives no tree of it. */
async function updated(sql: string): Promise<string[]> {
  const { changes } = await new TableUseReader(() => Promise.resolve({ error: true })).read(sql)
  return changes.flatMap(([table, change]) => (change === 'update' ? table : []))
}

it('counts only the target of a MERGE', async () => {
  const sql =
    'MERGE INTO "shop".mart.totals USING orders ON true WHEN MATCHED THEN UPDATE SET n = 1'
  expect(await updated(sql)).toEqual(['totals'])
  expect(await updated(`WITH u AS (UPDATE stock SET n = 0) ${sql}`)).toContain('stock')
})

it('takes no string for a verb', async () => {
  expect(await updated("CREATE TABLE t AS WITH c AS (SELECT 'update' FROM u) FROM c")).toEqual([])
})
