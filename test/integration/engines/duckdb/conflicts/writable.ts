/** A DuckDB primary in the test's process, with transactions that report conflicts as values. */
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../../../src/base/errors.ts'
import { Engine } from '../../../../../src/engines/duckdb/duckdb-engine.ts'
import { configuration } from '../../../../../src/engines/duckdb/instance.ts'
import { openDatabase } from '../../../../../src/engines/duckdb/raw-database.ts'
import { StatementClassifier } from '../../../../../src/engines/duckdb/statements/classifier.ts'
import { macroLookup } from '../../../../../src/engines/duckdb/statements/function-lookup.ts'
import type { QueryEngine } from '../../../../../src/engines/engine.ts'
import type { QueryValue } from '../../../../../src/query-protocol/core/query-value.ts'
import { createResultDecoder } from '../../../../../src/query-protocol/results/decoder.ts'
import { silentLog } from '../../../../support/log.ts'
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

/** An engine that only finds conflicts. Its writers take no turns, and are not repeated. */
async function openImpatient(path: string): Promise<Engine> {
  const limits = { memoryLimitBytes: 2 ** 29, threads: 1, concurrentQueriesMax: 4 }
  const options = {
    database: 'test',
    path,
    role: 'primary',
    tempDir: null,
    log: silentLog,
  } as const
  const instance = await openDatabase(path, configuration(limits, ''))
  const macros = macroLookup(await duckdb.connect(instance))
  const classifier = await StatementClassifier.create(await duckdb.connect(instance), macros)
  return new Engine({ ...options, ...limits }, instance, classifier, null, null)
}

export async function openWritable(
  statements: readonly string[],
  { waits = true, commitsSchemaAlone = false } = {},
) {
  const folder = await temporaryFolder()
  const path = join(folder.path, 'test.duckdb')
  // Triggers need the newest storage version.
  const instance = await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })
  const connection = await instance.connect()
  for (const statement of statements) await connection.run(statement)
  connection.closeSync()
  instance.closeSync()
  const engine = await (waits
    ? openEngine(path, { role: 'primary', concurrentQueriesMax: 16, commitsSchemaAlone })
    : openImpatient(path))
  return {
    path,
    engine,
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
        run: (sql: string, parameters?: QueryValue[], signal?: AbortSignal) =>
          unlessConflict(() => rowsOf(open, sql, parameters, signal)),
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
