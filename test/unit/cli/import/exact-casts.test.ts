import { type DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { selectRows } from '../../../../src/cli/import/exact-casts.ts'

let instance: DuckDBInstance
let connection: DuckDBConnection
beforeAll(async () => {
  instance = await DuckDBInstance.create(':memory:', { threads: '1' })
  connection = await instance.connect()
  await connection.run("SET TimeZone = 'UTC'")
})
afterAll(() => {
  connection.closeSync()
  instance.closeSync()
})

const REFUSED = 'refused'

describe('a value of a file, cast to the type of its column', () => {
  it.each([
    ['19.99', 'DOUBLE', 'DECIMAL(38,20)', '19.99000000000000000000'],
    ['0.1', 'DOUBLE', 'FLOAT', '0.1'],
    ['0.123456789', 'DOUBLE', 'FLOAT', REFUSED],
    ['2', 'DOUBLE', 'INTEGER', '2'],
    ['2.5', 'DECIMAL(4,1)', 'INTEGER', REFUSED],
    ['300', 'BIGINT', 'TINYINT', REFUSED],
    ['9007199254740993', 'BIGINT', 'DOUBLE', REFUSED],
    ['1', 'BIGINT', 'BOOLEAN', 'true'],
    ['2', 'BIGINT', 'BOOLEAN', REFUSED],
    ['NULL', 'VARCHAR', 'DATE', null],
    ["'2024-01-02'", 'TIMESTAMP', 'DATE', '2024-01-02'],
    ["'2024-01-02 10:00:00'", 'TIMESTAMP', 'DATE', REFUSED],
    ["'2024-01-02 10:00:00'", 'TIMESTAMP', 'TIME', REFUSED],
    ["'2024-01-02 10:00:00.123456789'", 'TIMESTAMP_NS', 'TIMESTAMP', REFUSED],
    ["'2024-01-02'", 'DATE', 'INTEGER', REFUSED],
    ["{'a': 1, 'b': 2}", 'STRUCT(a INTEGER, b INTEGER)', 'STRUCT(a INTEGER)', REFUSED],
    ["{'a': 'x'}", 'STRUCT(a VARCHAR)', 'JSON', '{"a":"x"}'],
    ['[1, 2.5]', 'DOUBLE[]', 'INTEGER[]', REFUSED],
    ["'007'", 'VARCHAR', 'INTEGER', '7'],
    ["'1.5'", 'VARCHAR', 'INTEGER', REFUSED],
    ["'0.4'", 'VARCHAR', 'INTEGER', REFUSED],
    ["'1.5e2'", 'VARCHAR', 'DECIMAL(9,2)', '150.00'],
    ["'123456789012345678901'", 'VARCHAR', 'DOUBLE', REFUSED],
    ["'2024-01-02T10:00:00.50'", 'VARCHAR', 'TIMESTAMP', '2024-01-02 10:00:00.5'],
    ["'2024-01-02 10:00:00.1234567'", 'VARCHAR', 'TIMESTAMP', REFUSED],
    ["'2024-01-02 10:00'", 'VARCHAR', 'DATE', REFUSED],
    ["'10:00:00+02'", 'VARCHAR', 'TIME', REFUSED],
    ["'[1,2]'", 'VARCHAR', 'INTEGER[]', '[1, 2]'],
    ["'[1,x]'", 'VARCHAR', 'INTEGER[]', REFUSED],
    ["'c'", 'VARCHAR', "ENUM('a', 'b')", REFUSED],
    ['1', 'VARIANT', 'VARIANT', REFUSED],
  ])('%s of %s as %s: %s', async (value, type, targetType, expected) => {
    const sql = selectRows(`(SELECT (${value})::${type} AS v)`, [{ name: 'v', type, targetType }])
    const [[cells, misfit] = []] = (await connection.runAndReadAll(sql)).getRows()
    expect(misfit === null ? JSON.parse(cells as string) : [REFUSED]).toEqual([expected])
  })
})
