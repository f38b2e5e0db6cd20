/** A DuckDB primary in the test's process, with transactions that report conflicts as values. */
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { QueryEngine } from '../../../../../src/engines/engine.ts'
import type { QueryValue } from '../../../../../src/query-protocol/core/query-value.ts'
import { createResultDecoder } from '../../../../../src/query-protocol/results/decoder.ts'
import { openEngine, temporaryFolder } from '../fixtures.ts'

async function rowsOf(
  executor: Pick<QueryEngine, 'execute'>,
  sql: string,
  parameters: QueryValue[] = [],
  signal = new AbortController().signal,
) {
  const { format, header, batches } = await executor.execute({ sql, parameters, signal })
  const decoder = createResultDecoder(format, header)
  const rows: unknown[][] = []
  for await (const { bytes } of batches) {
    const batch = decoder.decode(bytes)
    for (let row = 0; row < batch.rowCount; row++)
      rows.push(decoder.columns.map((_, column) => batch.value(row, column)))
  }
  return rows
}

export async function openWritable(statements: readonly string[]) {
  const folder = await temporaryFolder()
  const path = join(folder.path, 'test.duckdb')
  // Triggers need the newest storage version.
  const instance = await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })
  const connection = await instance.connect()
  for (const statement of statements) await connection.run(statement)
  connection.closeSync()
  instance.closeSync()
  const engine = await openEngine(path, { role: 'primary', concurrentQueriesMax: 16 })
  return {
    run: (sql: string, parameters?: QueryValue[], signal?: AbortSignal) =>
      rowsOf(engine, sql, parameters, signal),
    /** After a conflict the transaction is rolled back, and its later steps do nothing. */
    async begin(...first: string[]) {
      const open = await engine.begin?.({ access: 'write', signal: new AbortController().signal })
      if (open === undefined) throw new Error('a primary has transactions')
      let hasFailed = false
      const unlessConflict = async <T>(step: () => Promise<T>) => {
        try {
          return hasFailed ? null : await step()
        } catch (error) {
          await open.rollback()
          if (!(error instanceof MeshError) || error.code !== 'ERR_TRANSACTION_CONFLICT')
            throw error
          hasFailed = true
          return null
        }
      }
      const transaction = {
        run: (sql: string, parameters?: QueryValue[]) =>
          unlessConflict(() => rowsOf(open, sql, parameters)),
        /** Returns whether it has committed. */
        commit: async () => (await unlessConflict(() => open.commit())) !== null,
        rollback: () => open.rollback(),
      }
      for (const sql of first) await transaction.run(sql)
      return transaction
    },
    async close() {
      await engine.close()
      await folder.remove()
    },
  }
}

export type Writable = Awaited<ReturnType<typeof openWritable>>
