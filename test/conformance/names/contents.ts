/** Lists the objects and rows of all schemas, from each engine's own catalogue. */
import type { Session } from '../dialect/session.ts'

const OWN = "nspname !~ '^pg_|^information_schema'"
const COLUMNS = `(SELECT string_agg(attname || coalesce(col_description(c.oid, attnum), ''), ',' ORDER BY attnum)
  FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND relkind = 'r')`

/** Both queries return an object's kind, schema, name and details. */
export const POSTGRES_OBJECTS = `
  SELECT relkind::text, nspname::text, relname::text, concat(obj_description(c.oid, 'pg_class'), ${COLUMNS})
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE ${OWN} AND relname !~ '_pkey'
  UNION ALL SELECT 'n', nspname, '', '' FROM pg_namespace WHERE ${OWN}
  UNION ALL SELECT 'e', nspname, typname, string_agg(enumlabel, ',' ORDER BY enumsortorder)
    FROM pg_enum JOIN pg_type t ON t.oid = enumtypid JOIN pg_namespace n ON n.oid = typnamespace GROUP BY 2, 3`

export const DUCKDB_OBJECTS = `FROM (
  SELECT 'r', database_name, schema_name, table_name, concat(regexp_extract(t.comment, 'noted'),
      string_agg(concat(column_name, c.comment), ',' ORDER BY column_index))
    FROM duckdb_tables() t JOIN duckdb_columns() c USING (database_name, schema_name, table_name) GROUP BY 2, 3, 4, t.comment
  UNION ALL SELECT 'v', database_name, schema_name, view_name, concat(comment) FROM duckdb_views()
  UNION ALL SELECT 'i', database_name, schema_name, index_name, '' FROM duckdb_indexes()
  UNION ALL SELECT 'S', database_name, schema_name, sequence_name, '' FROM duckdb_sequences()
  UNION ALL SELECT 'n', database_name, schema_name, '', '' FROM duckdb_schemas()
  UNION ALL SELECT 'e', database_name, schema_name, type_name, array_to_string(labels, ',') FROM duckdb_types() WHERE NOT internal
) o (k, d, s, n, details) SELECT k, s, n, details WHERE d = current_database() AND s NOT LIKE 'reedbase%'`

/** Returns one line for each object and row. Resets the sequences, which no rollback does. */
export async function contentsOf(session: Session, objectsQuery: string): Promise<string[]> {
  const { rows: objects } = await session.require(objectsQuery)
  const reads = objects.flatMap(([kind, schema, own]) => {
    const name = `"${schema}"."${own}"`
    if (kind === 'S')
      return `SELECT '${name}', concat(nextval('${name}'), ' ', setval('${name}', 1, false))`
    return kind === 'r' || kind === 'v' ? `SELECT '${name}', to_json(x)::text FROM ${name} x` : []
  })
  const { rows } = await session.require(reads.join(' UNION ALL '))
  return [...objects, ...rows].map((row) => row.join(' ').replace('main', 'public')).toSorted()
}
