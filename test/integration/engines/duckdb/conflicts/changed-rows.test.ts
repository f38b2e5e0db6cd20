import { DuckDBInstance } from '@duckdb/node-api'
import { expect, it, onTestFinished } from 'vitest'
import type { Query } from '../../../../../src/engines/duckdb/conflicts/catalog.ts'
import { ChangedRows, meet } from '../../../../../src/engines/duckdb/conflicts/changed-rows.ts'

async function tableAfter(sql: string): Promise<Query> {
  const instance = await DuckDBInstance.create(':memory:')
  const connection = await instance.connect()
  onTestFinished(() => {
    connection.closeSync()
    instance.closeSync()
  })
  await connection.run(`CREATE TABLE t AS SELECT range AS k FROM range(10000); ${sql}`)
  return async (query) => (await connection.runAndReadAll(query)).getRowsJson() as string[][]
}

it.each([
  ['the row id 0', { id: 'rowid', content: 'rowid', bucketBits: 11 }],
  ['the key 0', { id: 'hash(hash(k))', content: '0', bucketBits: 56 }],
])('finds the deleted row with %s, which DuckDB hashes to 0', async (_name, comparison) => {
  const rows = new ChangedRows(
    { ...comparison, table: 't', countsAdded: false },
    await tableAfter(''),
    await tableAfter('DELETE FROM t WHERE k = 0'),
  )
  expect(await meet(rows, 'all')).toBe(true)
})
