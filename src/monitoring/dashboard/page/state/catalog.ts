/** The tables and columns of a database, read with SQL from whichever copy the mesh chooses. */
import { postQuery, problemOf, RequestProblem } from './node-requests.ts'

export interface CatalogColumn {
  readonly name: string
  readonly type: string
}

export interface CatalogTable {
  /** Includes the schema, unless that is the engine's default. */
  readonly name: string
  /** The quoted name with its schema, for SQL. */
  readonly source: string
  readonly columns: readonly CatalogColumn[]
}

export interface Catalog {
  /** Sorted by name. */
  readonly tables: readonly CatalogTable[]
  /** True if the database has more columns than the page reads. */
  readonly isCut: boolean
}

const COLUMNS_MAX = 100_000
const PREVIEW_ROWS = 100

/*
 * Both statements sort by position first, so that the limit drops the last columns of wide tables
 * before it drops a table. The first value is the catalog, where a name needs it: DuckDB refuses a
 * schema that is named like its database file as ambiguous.
 */
const STANDARD_SQL = `SELECT
  CASE WHEN lower(table_catalog) = lower(table_schema) THEN table_catalog END,
  table_schema, table_name, column_name, data_type
FROM information_schema.columns
WHERE table_catalog = current_database()
  AND table_schema NOT IN ('information_schema', 'pg_catalog', 'reedbase_transactions')
  AND substr(table_schema, 1, 8) <> 'pg_temp_'
ORDER BY ordinal_position, table_schema, table_name LIMIT ${COLUMNS_MAX}`

/**
 * PostgreSQL's information_schema lacks materialized views, and the names of users' types.
 * The leading comment keeps the statement out of the table `statements`.
 */
const POSTGRES_SQL = `/* dashboard catalog */
SELECT NULL::text, n.nspname::text, c.relname::text, a.attname::text,
  pg_catalog.format_type(a.atttypid, a.atttypmod)
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^(pg_|information_schema$)'
  AND pg_catalog.has_schema_privilege(n.oid, 'USAGE')
  AND pg_catalog.has_any_column_privilege(c.oid, 'SELECT')
ORDER BY a.attnum NULLS FIRST, 2, 3 LIMIT ${COLUMNS_MAX}`

export function isCatalogSql(sql: string): boolean {
  return sql === STANDARD_SQL || sql === POSTGRES_SQL
}

/** @throws RequestProblem */
export async function loadCatalog(
  { database, engine }: { readonly database: string; readonly engine: string },
  signal: AbortSignal,
): Promise<Catalog> {
  const sql = engine === 'postgres' ? POSTGRES_SQL : STANDARD_SQL
  const { rows, error } = (await postQuery({ database, sql }, signal)) as {
    readonly rows: readonly CatalogRow[]
    readonly error?: unknown
  }
  if (error !== undefined) throw new RequestProblem(200, problemOf(200, error))
  return catalogOf(rows, engine === 'postgres' ? 'public' : 'main')
}

export type CatalogRow = readonly [
  catalog: string | null,
  schema: string,
  table: string,
  /** Null for a table without columns. */
  column: string | null,
  type: string | null,
]

export function catalogOf(rows: readonly CatalogRow[], defaultSchema: string): Catalog {
  const tables = new Map<string, CatalogTable & { readonly columns: CatalogColumn[] }>()
  for (const [catalog, schema, name, column, type] of rows) {
    const source = [...(catalog === null ? [] : [catalog]), schema, name].map(quoted).join('.')
    const table = tables.get(source) ?? {
      name: schema === defaultSchema ? name : `${schema}.${name}`,
      source,
      columns: [],
    }
    tables.set(source, table)
    if (column !== null) table.columns.push({ name: column, type: type ?? '' })
  }
  const order = new Intl.Collator('en', { numeric: true })
  return {
    tables: [...tables.values()].sort((one, other) => order.compare(one.name, other.name)),
    isCut: rows.length >= COLUMNS_MAX,
  }
}

/** Returns the tables whose name has the text, and of other tables the columns that have it. */
export function matchingTables(tables: readonly CatalogTable[], filter: string): CatalogTable[] {
  const wanted = filter.trim().toLowerCase()
  const matches = ({ name }: { readonly name: string }): boolean =>
    name.toLowerCase().includes(wanted)
  return tables.flatMap((table) => {
    if (matches(table)) return table
    const columns = table.columns.filter(matches)
    return columns.length === 0 ? [] : { ...table, columns }
  })
}

/** Returns the query for the first rows of a table, or of one of its columns. */
export function previewSql({ source }: CatalogTable, column?: CatalogColumn): string {
  const selected = column === undefined ? '*' : quoted(column.name)
  return `SELECT ${selected} FROM ${source} LIMIT ${PREVIEW_ROWS}`
}

/** Repeats `sqlIdentifier`, because the page can import only types from the rest of src. */
function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
