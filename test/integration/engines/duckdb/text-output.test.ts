/** Compares values as text with DuckDB itself: it must read each of them back as the same value. */
import { join } from 'node:path'
import { DuckDBInstance, type DuckDBConnection } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { createResultDecoder } from '../../../../src/query-protocol/results/decoder.ts'
import { toJson, toText } from '../../../../src/query-protocol/results/value-text.ts'
import { run } from '../../../support/contracts/query-engine.ts'
import { openEngine, prepareFile, temporaryFolder } from './fixtures.ts'

/** Types whose released form only people and programs read, not DuckDB: see docs/ENGINES.md. */
const ownForm = /^(?:blob|geometry|union|map|date|timestamp\w*|date_array|timestamp\w*_array)$/
const huge = '170141183460469231731687303715884105727'

describe('text output', () => {
  let folder: Awaited<ReturnType<typeof temporaryFolder>>
  let engine: DuckDbEngine
  let duckdb: DuckDBConnection
  let close: () => void

  beforeAll(async () => {
    folder = await temporaryFolder()
    const path = join(folder.path, 'types.duckdb')
    await prepareFile(path, [
      'CREATE TABLE t AS SELECT * EXCLUDE (tuple, empty_struct) FROM test_all_types()',
    ])
    engine = await openEngine(path)
    const instance = await DuckDBInstance.create()
    duckdb = await instance.connect()
    close = () => {
      duckdb.closeSync()
      instance.closeSync()
    }
    await duckdb.run(
      'CREATE TABLE t AS SELECT * EXCLUDE (tuple, empty_struct) FROM test_all_types()',
    )
  })
  afterAll(async () => {
    close()
    await engine.close()
    await folder.remove()
  })

  async function texts(
    sql: string,
    form: typeof toText,
  ): Promise<Array<Record<string, { readonly type: string; readonly text: string | null }>>> {
    const result = await run(engine, sql)
    const decoder = createResultDecoder(result.format, result.header, 'text')
    const rows = []
    for await (const { bytes } of result.batches) {
      const batch = decoder.decode(bytes)
      for (let row = 0; row < batch.rowCount; row++)
        rows.push(
          Object.fromEntries(
            decoder.columns.map(({ name, type }, column) => {
              const value = batch.value(row, column)
              return [name, { type, text: value === null ? null : form(value) }]
            }),
          ),
        )
    }
    return rows
  }

  it('reads back as the same value in DuckDB, whatever the type', async () => {
    const rows = await texts('SELECT * FROM t', toText)
    expect(rows.length).toBe(3)
    for (const [row, values] of rows.entries())
      for (const [name, { type, text }] of Object.entries(values)) {
        if (ownForm.test(name) || text === null) continue
        const reader = await duckdb.runAndReadAll(
          `SELECT CAST($1 AS ${type.startsWith('ENUM') ? 'VARCHAR' : type}) IS NOT DISTINCT FROM "${name}" FROM t OFFSET ${row} LIMIT 1`,
          [text],
        )
        expect(reader.getRows(), `${name} of row ${row}: ${text.slice(0, 200)}`).toEqual([[true]])
      }
  })

  it('has sums and counts as numbers in JSON', async () => {
    const rows = await texts(
      `SELECT sum(range) AS total, ${huge}::HUGEINT AS huge, [1::HUGEINT] AS list, MAP {21.3::FLOAT: 1} AS map, 21.3::FLOAT AS celsius FROM range(10)`,
      toJson,
    )
    expect(Object.values(rows[0] ?? {}).map(({ text }) => text)).toEqual([
      '45',
      huge,
      '[1]',
      '{"21.3":1}',
      '21.3',
    ])
  })
})
