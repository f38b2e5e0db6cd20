/** Recognizes a query for one row by its key. Such a result needs no stream. */
import type { Query, SchemaVersion } from '../schema-version.ts'
import { fold } from '../../../sql/names.ts'

type Node = Readonly<Record<string, unknown>>

/** A query of one table, and the columns that it sets equal to values. Names are in lower case. */
export interface Lookup {
  readonly table: string
  readonly columns: readonly string[]
}

export function lookupOf(query: Node | undefined): Lookup | undefined {
  const from = query?.['from_table'] as Node | undefined
  if (from?.['type'] !== 'BASE_TABLE' || from['column_name_alias'] !== undefined) return undefined
  const columns = fixedColumns(query?.['where_clause'] as Node | undefined)
  return columns.length === 0 ? undefined : { table: fold(String(from['table_name'])), columns }
}

/** @throws the engine's own error */
export async function isByKey(
  { table, columns }: Lookup,
  schema: SchemaVersion,
  query: Query,
): Promise<boolean> {
  // Another schema may have a table or a view of this name.
  if ((await schema.list('tables', query)).get(table)?.length !== 1) return false
  if ((await schema.list('views', query)).has(table)) return false
  return ((await schema.list('keys', query)).get(table) ?? []).some(([, names = '']) =>
    (JSON.parse(names) as string[]).every((name) => columns.includes(fold(name))),
  )
}

function fixedColumns(condition: Node = {}): string[] {
  const { type, children, left, right } = condition
  if (type === 'CONJUNCTION_AND') return (children as Node[]).flatMap(fixedColumns)
  if (type !== 'COMPARE_EQUAL' || !isValue(right as Node)) return []
  const path = ((left as Node)['column_names'] ?? []) as string[]
  return path.slice(-1).map(fold)
}

function isValue({ class: kind, child }: Node): boolean {
  return kind === 'CAST' ? isValue(child as Node) : kind === 'CONSTANT' || kind === 'PARAMETER'
}
