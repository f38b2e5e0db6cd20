import { firstWord } from '../../../sql/statements.ts'
import type { Query, SchemaVersion } from '../schema-version.ts'
import { fold } from '../../../sql/names.ts'
import type { OutlinedInspection } from './classifier.ts'

const INSERT_VALUES = /^INSERT INTO "?(\w+)"?\s*(?:\([\w\s",]*\))? VALUES\b(.*)/is
/** Matches each call, each query, and the words that stand for a time. */
const COMPUTES =
  /(?:"|\b(?!CAST\b|DECIMAL\b)\w+)\s*\(|localtime|current_|\b(?:select|from|table|on)\b|[^\s -~]/i

/**
 * Whether a prepared statement stays right. DuckDB plans one that scans a table anew for each run.
 * Any other keeps what was computed for its first plan, such as `localtimestamp`.
 * @throws the engine's own error
 */
export async function mayKeep(
  { outline, references, callsMacro }: OutlinedInspection,
  schema: SchemaVersion,
  query: Query,
): Promise<boolean> {
  const [, table, rest = ''] = INSERT_VALUES.exec(outline) ?? []
  if (table !== undefined && !COMPUTES.test(rest)) {
    const lists = [await schema.list('computing', query), await schema.list('triggers', query)]
    return !lists.some((list) => list.has(fold(table)))
  }
  if (references === null) return ['UPDATE', 'DELETE'].includes(firstWord(outline, 'duckdb'))
  // An argument of a macro, or a query of WITH, may never be used.
  if (callsMacro === true || references.defined.size > 0 || references.names.length === 0)
    return false
  const [tables, views] = [await schema.list('tables', query), await schema.list('views', query)]
  return references.names.some((name) => tables.has(name) && !views.has(name))
}
