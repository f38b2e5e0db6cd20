/** Finds the record of a table, which has what DuckDB does not keep of its columns. */
import { sqlString } from '../../../sql/quoting.ts'
import { parseTableRecord } from '../../../sql/table-record.ts'
import { textRows } from '../../catalog/engine-objects.ts'
import type { TableRecord } from '../../../sql/schema/table.ts'
import type { RunQuery } from './run-query.ts'

/** `path` holds the parts of the table's name. */
export async function tableRecord(
  path: readonly string[],
  run: RunQuery,
): Promise<TableRecord | null> {
  const [name = '', schema = 'main'] = path.toReversed()
  // `public` stands for `main`, unless the database has a schema of that name.
  const alias = schema === 'public' ? 'main' : schema
  const response = await run(
    `FROM duckdb_tables() SELECT comment WHERE database_name = current_database()
      AND lower(table_name) = lower(${sqlString(name)})
      AND lower(schema_name) IN (lower(${sqlString(schema)}), ${sqlString(alias)})
      ORDER BY schema_name = 'main'`,
    [],
  )
  const [first] = await textRows(response)
  return parseTableRecord<TableRecord>(first?.[0] ?? null)
}
