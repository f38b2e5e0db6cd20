import { firstWord } from '../../../sql/statements.ts'
import type { Query, SchemaVersion } from '../schema-version.ts'
import type { OutlinedInspection } from './classifier.ts'

/**
 * Whether DuckDB plans a prepared statement anew for each run. It does so for one that scans a
 * table. Any other keeps what was computed for its first plan, such as `localtimestamp`.
 * @throws the engine's own error
 */
export async function isReplanned(
  { outline, references, callsMacro }: OutlinedInspection,
  schema: SchemaVersion,
  query: Query,
): Promise<boolean> {
  if (references === null) return ['UPDATE', 'DELETE'].includes(firstWord(outline, 'duckdb'))
  // An argument of a macro, or a query of WITH, may never be used.
  if (callsMacro === true || references.defined.size > 0 || references.names.length === 0)
    return false
  const [tables, views] = [await schema.list('tables', query), await schema.list('views', query)]
  return references.names.some((name) => tables.has(name) && !views.has(name))
}
