/** The tables and foreign keys of a database, as one transaction sees them. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { parseTableRecord } from '../../../sql/table-record.ts'

/** Runs a query in a transaction. @throws the engine's own error */
export type Query = (sql: string) => Promise<string[][]>

export interface CatalogTable {
  /** Stays the same when the table is altered or renamed. */
  readonly id: string
  /** The type of each column, by its name in lower case. */
  readonly types: ReadonlyMap<string, string>
}

export interface KeyEnd {
  readonly table: string
  readonly columns: readonly string[]
}

export interface ForeignKey {
  readonly child: KeyEnd
  readonly parent: KeyEnd
}

export interface Catalog {
  readonly tables: ReadonlyMap<string, CatalogTable>
  /** DuckDB's own keys, and those that triggers keep. Equal keys have equal names here. */
  readonly keys: ReadonlyMap<string, ForeignKey>
}

const OWN = 'database_name = current_database()'
const TABLES = `SELECT schema_name, table_name, table_oid, t.comment, types
  FROM duckdb_tables() t JOIN (
    SELECT table_oid, to_json(list([column_name, data_type])) AS types
    FROM duckdb_columns() WHERE ${OWN} GROUP BY table_oid) USING (table_oid)`
const KEYS = `SELECT schema_name, table_name, to_json(constraint_column_names), referenced_table,
    to_json(referenced_column_names)
  FROM duckdb_constraints() WHERE constraint_type = 'FOREIGN KEY' AND ${OWN}`

/** DuckDB ignores the case of ASCII letters in names, also in quotes. */
export function folded(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/** Spells the name of a table for SQL, and the same for each way to write it. */
export function tableName(path: readonly string[]): string {
  return path.slice(-2).map(folded).map(sqlIdentifier).join('.')
}

export async function readCatalog(query: Query): Promise<Catalog> {
  const tables = new Map<string, CatalogTable>()
  const keys = new Map<string, ForeignKey>()
  const addKey = (child: KeyEnd, parent: KeyEnd): void => {
    keys.set(JSON.stringify([child, parent]), { child, parent })
  }
  for (const [schema = '', name = '', id = '', comment = '', types = ''] of await query(TABLES)) {
    const pairs = JSON.parse(types) as Array<[string, string]>
    tables.set(tableName([schema, name]), {
      id,
      types: new Map(pairs.map(([column, type]) => [folded(column), type])),
    })
    for (const { columns, reference: to } of parseTableRecord(comment)?.constraints ?? [])
      if (to?.keptBy === 'triggers')
        addKey(keyEnd(schema, name, columns), keyEnd(to.table.schema, to.table.name, to.columns))
  }
  for (const [schema = '', child = '', from = '', parent = '', to = ''] of await query(KEYS))
    addKey(
      keyEnd(schema, child, JSON.parse(from) as string[]),
      keyEnd(schema, parent, JSON.parse(to) as string[]),
    )
  return { tables, keys }
}

function keyEnd(schema: string, name: string, columns: readonly string[]): KeyEnd {
  return { table: tableName([schema, name]), columns: columns.map(folded) }
}
