import duckdb from '@duckdb/node-bindings'
import { DuckDBVector } from '@duckdb/node-api'

export async function openDatabase(
  path: string,
  settings: Readonly<Record<string, string | number | boolean>>,
): Promise<duckdb.Database> {
  const config = duckdb.create_config()
  for (const [name, value] of Object.entries(settings))
    duckdb.set_config(config, name, String(value))
  return duckdb.open(path, config)
}

/** Reads all rows of a small result as text. */
export async function strings(result: duckdb.Result): Promise<string[][]> {
  return (await nullableStrings(result)).map((row) => row.map(String))
}

/** Reads all rows of a small result as text, keeping nulls. */
export async function nullableStrings(result: duckdb.Result): Promise<Array<Array<string | null>>> {
  const rows: Array<Array<string | null>> = []
  for (;;) {
    const next = await nextStrings(result)
    if (next.length === 0) return rows
    rows.push(...next)
  }
}

/** Reads the rows of the next chunk; none at the end of the result. */
async function nextStrings(result: duckdb.Result): Promise<Array<Array<string | null>>> {
  const chunk = await duckdb.fetch_chunk(result)
  const count = chunk === null ? 0 : duckdb.data_chunk_get_size(chunk)
  if (chunk === null || count === 0) return []
  const columns = Array.from({ length: duckdb.data_chunk_get_column_count(chunk) }, (_, index) =>
    DuckDBVector.create(duckdb.data_chunk_get_vector(chunk, index), count),
  )
  return Array.from({ length: count }, (_, row) =>
    columns.map((column) => {
      const value = column.getItem(row)
      return value === null ? null : String(value)
    }),
  )
}

/** @throws the engine's own error */
export async function runStatement(connection: duckdb.Connection, sql: string): Promise<void> {
  await duckdb.query(connection, sql)
}

/**
 * Yields the rows of a query as text, chunk by chunk, without holding the whole result.
 * @throws the engine's own error
 */
export async function* streamStrings(
  connection: duckdb.Connection,
  sql: string,
): AsyncGenerator<Array<Array<string | null>>> {
  const statement = await duckdb.prepare(connection, sql)
  try {
    const result = await duckdb.execute_prepared_streaming(statement)
    for (;;) {
      const rows = await nextStrings(result)
      if (rows.length === 0) break
      yield rows
    }
    if (duckdb.result_return_type(result) !== duckdb.ResultType.INVALID) return
  } finally {
    duckdb.destroy_prepare_sync(statement)
  }
  // A stream ends without the reason of its failure. A query that is not streamed reports it.
  await duckdb.query(connection, `SELECT min(hash(COLUMNS(*))) FROM (${sql})`)
  throw new Error('The engine ended a result early.')
}
