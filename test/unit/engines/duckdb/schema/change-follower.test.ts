import { DuckDBInstance } from '@duckdb/node-api'
import { expect, it, onTestFinished } from 'vitest'
import { ChangeFollower } from '../../../../../src/engines/duckdb/schema/change-follower.ts'

it.each(['CREATE OR REPLACE TABLE t1 (n int)', 'DROP TABLE t1', 'ALTER TABLE t1 RENAME TO u'])(
  'reads no list of the tables before %s, which concerns no record',
  async (sql) => {
    const instance = await DuckDBInstance.create()
    const connection = await instance.connect()
    onTestFinished(() => {
      connection.closeSync()
      instance.closeSync()
    })
    const record = '{"postgres":{"comment":null,"columns":[],"constraints":[],"indexes":[]}}'
    for (let number = 0; number < 5; number++)
      await connection.run(`CREATE TABLE t${number} (n int)`)
    await connection.run(`COMMENT ON TABLE t0 IS '${record}'`)
    const rowCounts: number[] = []
    const query = async (text: string): Promise<string[][]> => {
      const rows = (await connection.runAndReadAll(text)).getRows()
      rowCounts.push(rows.length)
      return rows.map((row) => row.map(String))
    }
    expect(await new ChangeFollower(query).begin({ sql }, query)).toBeNull()
    expect(Math.max(...rowCounts)).toBe(1)
  },
)
