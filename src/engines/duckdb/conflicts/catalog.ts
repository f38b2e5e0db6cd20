/**
 * The tables and foreign keys of a database, as one transaction sees them. The queries in this
 * folder call functions by their full names, because a user's macro may hide a short one.
 */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { parseTableRecord } from '../../../sql/table-record.ts'

/** Runs a query in a transaction. @throws the engine's own error */
export type Query = (sql: string) => Promise<string[][]>

export interface CatalogTable {
  /** Stays the same when the table is altered or renamed. */
  readonly id: string
  /** The type of each column, by its name in lower case. */
  readonly types: ReadonlyMap<string, string>
  /** Its name without the schema, in lower case. */
  readonly name: string
  readonly hasCollation: boolean
  /** The SQL of its triggers. */
  readonly triggers: readonly string[]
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

type Rows = ReadonlyMap<string, readonly string[][]>

const REFERENCE = `table_oid, system.main.to_json(constraint_column_names),
  system.main.to_json(referenced_column_names), referenced_table`

/** DuckDB ignores the case of ASCII letters in names, also in quotes. */
export function folded(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/** Spells a table's database, schemas and name for SQL, the same for each way to write them. */
export function tableName(path: readonly string[]): string {
  return path.map(folded).map(sqlIdentifier).join('.')
}

export async function readCatalog(query: Query): Promise<Catalog> {
  /** Returns the rows of one of DuckDB's lists, by their first column. */
  const list = async (name: string, columns: string, condition = 'true'): Promise<Rows> => {
    const rows = await query(`SELECT ${columns} FROM system.main.duckdb_${name}()
      WHERE database_name = system.main.current_database() AND ${condition}`)
    return Map.groupBy(rows, ([id = '']) => id)
  }
  const schemas = await list('schemas', 'oid, schema_name, parent_schema_oid, database_name')
  const columns = await list('columns', 'table_oid, column_name, data_type')
  const triggers = await list('triggers', 'table_name, schema_oid, sql')
  const references = await list('constraints', REFERENCE, "constraint_type = 'FOREIGN KEY'")
  const pathOf = (schemaId: string): string[] => {
    const [, name = '', parentId = '', database = ''] = schemas.get(schemaId)?.[0] ?? []
    return [...(schemas.has(parentId) ? pathOf(parentId) : [database]), name]
  }
  const tables = new Map<string, CatalogTable>()
  const keys = new Map<string, ForeignKey>()
  const listed = await list('tables', 'table_oid, schema_oid, table_name, comment, sql')
  for (const [id = '', schemaId = '', name = '', comment = '', sql = ''] of [
    ...listed.values(),
  ].flat()) {
    const path = pathOf(schemaId)
    const table = tableName([...path, name])
    const ownTriggers = (triggers.get(name) ?? []).filter(([, inSchema]) => inSchema === schemaId)
    tables.set(table, {
      id,
      types: new Map(columns.get(id)?.map(([, column = '', type = '']) => [folded(column), type])),
      name: folded(name),
      hasCollation: /\bCOLLATE\b/i.test(sql),
      triggers: ownTriggers.map(([, , definition = '']) => definition),
    })
    const addKey = (from: readonly string[], to: readonly string[], parentPath: string[]): void => {
      const child = { table, columns: from.map(folded) }
      const parent = { table: tableName(parentPath), columns: to.map(folded) }
      keys.set(JSON.stringify([child, parent]), { child, parent })
    }
    for (const [, from = '', to = '', parent = ''] of references.get(id) ?? [])
      addKey(JSON.parse(from) as string[], JSON.parse(to) as string[], [...path, parent])
    for (const { columns: from, reference: to } of parseTableRecord(comment)?.constraints ?? [])
      if (to?.keptBy === 'triggers')
        addKey(from, to.columns, [...path.slice(0, 1), to.table.schema, to.table.name])
  }
  return { tables, keys }
}
