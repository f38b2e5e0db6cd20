/**
 * Returns PostgreSQL's name for a row of `duckdb_constraints()`. DuckDB names a key
 * `orders_id_pkey` where PostgreSQL names it `orders_pkey`.
 */
export function constraintName(constraint: Readonly<Record<string, unknown>>): string {
  const name = String(constraint['constraint_name'])
  const table = String(constraint['table_name'])
  const columns = names(constraint['constraint_column_names']).join('_')
  if (name === `${table}_${columns}_pkey`) return `${table}_pkey`
  const referenced = names(constraint['referenced_column_names']).join('_')
  if (name === `${table}_${columns}_${referenced}_fkey`) return `${table}_${columns}_fkey`
  return name
}

function names(value: unknown): string[] {
  return Array.isArray(value) ? value.map(String) : []
}
