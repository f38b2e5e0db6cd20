/** DuckDB in the test's process, behind the function by which sessions ask the mesh. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { openDuckDb } from '../../src/engines/duckdb/open-duckdb.ts'
import type { QueryValue } from '../../src/query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../src/query-protocol/types.ts'
import { silentLog } from './log.ts'

export interface TestDuckDb {
  run(sql: string, parameters?: readonly QueryValue[]): Promise<QueryResponse>
  close(): Promise<void>
}

/** Opens a database of its own that may be written. `statements` make its tables. */
export async function openTestDuckDb(statements: readonly string[] = []): Promise<TestDuckDb> {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-duckdb-'))
  const path = join(folder, 'test.duckdb')
  const instance = await DuckDBInstance.create(path)
  const connection = await instance.connect()
  for (const statement of statements) await connection.run(statement)
  connection.closeSync()
  instance.closeSync()
  const engine = await openDuckDb({
    database: 'test',
    path,
    role: 'primary',
    memoryLimitBytes: 512 * 2 ** 20,
    threads: 2,
    tempDir: null,
    concurrentQueriesMax: 8,
    log: silentLog,
  })
  return {
    async run(sql, parameters = []) {
      const { signal } = new AbortController()
      const result = await engine.execute({ sql, parameters, signal })
      return { ...result, route: null, trailer: () => null }
    },
    async close() {
      await engine.close()
      await rm(folder, { recursive: true })
    },
  }
}
