import duckdb from '@duckdb/node-bindings'
import type { Statement } from '../../engine.ts'
import { bindParameters } from '../parameters/bind-parameters.ts'
import { strings } from '../raw-database.ts'

interface Operator {
  readonly children: readonly Operator[]
  readonly extra_info: Readonly<Record<string, string | undefined>>
}

/**
 * Returns how many rows DuckDB expects a statement to return or change; null if it cannot plan the
 * statement. That aborts a transaction, so the connection must have none.
 */
export async function estimateRows(
  connection: duckdb.Connection,
  { sql, parameters }: Statement,
): Promise<number | null> {
  let prepared: duckdb.PreparedStatement | undefined
  try {
    prepared = await duckdb.prepare(connection, `EXPLAIN (FORMAT json) ${sql}`)
    bindParameters(prepared, parameters)
    const [[, json = '[]'] = []] = await strings(await duckdb.execute_prepared(prepared))
    const operators = JSON.parse(json) as Operator[]
    for (const { children, extra_info: facts } of operators) {
      const rows = Number(facts['Estimated Cardinality'] ?? 0)
      if (rows > 0) return rows
      operators.push(...children)
    }
    return 0
  } catch {
    return null // The statement gets its error when it runs.
  } finally {
    if (prepared !== undefined) duckdb.destroy_prepare_sync(prepared)
  }
}
