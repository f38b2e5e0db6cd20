import { afterEach, beforeEach, expect, it } from 'vitest'
import { columnsDigest } from '../../../../src/query-protocol/description.ts'
import type { ColumnField } from '../../../../src/query-protocol/results/column-field.ts'
import { COLUMNS_CHANGED, columnsMark } from '../../../../src/sql/column-marks.ts'
import { openWritable, type Writable } from './conflicts/writable.ts'

let database: Writable
beforeEach(async () => {
  database = await openWritable(['CREATE TABLE t AS SELECT 1 AS n'])
})
afterEach(() => database.close())

function readAs(sqlType: string) {
  const digest = columnsDigest([{ name: 'n', sqlType } as ColumnField])
  return database.run(`SELECT typeof(n) FROM t ${columnsMark({ relation: 't', digest })}`).then(
    (rows) => rows[0]?.[0],
    (error: { details: { kind: string } }) => error.details.kind,
  )
}

it('refuses a read that assumes the columns from before a commit', async () => {
  const change = await database.begin('ALTER TABLE t ALTER n TYPE DOUBLE')
  expect(await readAs('INTEGER')).toBe('INTEGER')
  await change.commit()
  expect([await readAs('INTEGER'), await readAs('DOUBLE')]).toEqual([COLUMNS_CHANGED, 'DOUBLE'])
})

it('runs no read on other columns while they change', async () => {
  const seen = new Set<unknown>()
  const changes = new AbortController()
  const readers = [1, 2, 3].map(async () => {
    while (!changes.signal.aborted) seen.add(await readAs('INTEGER'))
  })
  for (let count = 0; count < 30; count++) {
    await database.run(
      `CREATE OR REPLACE TABLE t AS SELECT 1::${count % 2 ? 'INTEGER' : 'DOUBLE'} AS n`,
    )
    seen.add(await readAs('INTEGER'))
  }
  changes.abort()
  await Promise.all(readers)
  expect(seen).toEqual(new Set(['INTEGER', COLUMNS_CHANGED]))
})
