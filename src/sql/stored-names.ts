/** The names of a DuckDB database's objects, among which the PostgreSQL port resolves a name. */
import { parseTableRecord } from './table-record.ts'
import { fold } from './names.ts'

export interface StoredName {
  readonly kind: 'schema' | 'table' | 'view' | 'index' | 'sequence' | 'type'
  readonly schema: string
  readonly name: string
  /** The `quoted` of a table's record. */
  readonly quoted?: readonly string[] | undefined
  /** Whether it has capitals and no record, beside tables whose capitals were quoted. */
  readonly isAmongQuoted?: boolean
}

/** Returns the objects that DuckDB, which ignores case, finds by a name. */
export type StoredNames = (schema: string, name: string) => readonly StoredName[]

/** The name under which a schema is listed among its own objects. */
export const SCHEMA_ITSELF = '(schema)'

/** Lists no indexes: only definitions name one, and those read the tables' outlines instead. */
export const NAMES_QUERY = `${['schema', 'table', 'view', 'sequence', 'type']
  .map(
    (kind) => `SELECT to_json(['${kind}', schema_name, ${kind}_name,
      CASE WHEN contains(comment, '"quoted":') THEN comment END])::VARCHAR FROM duckdb_${kind}s()
      WHERE database_name = current_database()${kind === 'view' || kind === 'type' ? ' AND NOT internal' : ''}`,
  )
  .join(' UNION ALL ')} ORDER BY 1`

/** Reads the rows of `NAMES_QUERY`. */
export function readNames(rows: ReadonlyArray<readonly string[]>): StoredNames {
  type Row = [StoredName['kind'], string, string, string | null]
  return indexNames(
    rows.map(([row = '']) => {
      const [kind, schema, name, comment] = JSON.parse(row) as Row
      return { kind, schema, name, quoted: parseTableRecord(comment)?.quoted }
    }),
  )
}

export function indexNames(objects: readonly StoredName[]): StoredNames {
  // A schema takes no comment, so its tables record that its name was quoted.
  const quoted = new Set(
    objects.flatMap((each) => (each.quoted?.includes(each.schema) ? each.schema : [])),
  )
  const isAmongQuoted = objects.some((each) => each.quoted?.includes(each.name) === true)
  const byName = Map.groupBy(
    objects.map((each): StoredName => {
      if (each.kind === 'table' || each.name === fold(each.name)) return each
      if (each.kind === 'schema' && quoted.has(each.name)) return { ...each, quoted: [each.name] }
      return { ...each, isAmongQuoted }
    }),
    ({ kind, schema, name }) => fold(`${schema}\0${kind === 'schema' ? SCHEMA_ITSELF : name}`),
  )
  return (schema, name) => byName.get(fold(`${schema}\0${name}`)) ?? []
}
