/** Finds the types that a table's columns were declared with, and that DuckDB does not keep. */
import { sqlString } from '../../../../../sql/quoting.ts'
import { parseTableRecord } from '../../../../../sql/table-record.ts'
import { textRows } from '../../catalog/engine-objects.ts'
import type { DeclaredType, TableRecord } from '../../dialect/schema/tables.ts'
import type { RunQuery } from './copy-out.ts'

/** Returns the types by column name. `path` holds the parts of the table's name. */
export async function declaredTypes(
  path: readonly string[],
  run: RunQuery,
): Promise<ReadonlyMap<string, DeclaredType | undefined>> {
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
  const record = parseTableRecord<TableRecord>(first?.[0] ?? null)
  return new Map(record?.columns.map((column) => [column.name, column.declared]))
}
