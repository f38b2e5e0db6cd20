/** Proves by parse trees that only the rows of certain tables decide what a statement does. */
import type { Query, SchemaVersion } from '../schema-version.ts'
import type { StatementClassifier } from './classifier.ts'
import { queryStart } from './table-uses.ts'

/** A schema, as one connection sees it. */
export interface SchemaView {
  readonly schema: SchemaVersion
  readonly query: Query
  readonly classifier: StatementClassifier
}

/**
 * Returns those tables, also behind views and macros; null without a proof.
 * @param sql a statement, or its outline
 * @throws the engine's own error
 */
export async function tablesRead(
  sql: string,
  { schema, query, classifier }: SchemaView,
): Promise<string[] | null> {
  const tables = await schema.list('tables', query)
  const views = await schema.list('views', query)
  const macros = await schema.list('macros', query)
  const { known, beyondRows } = classifier.ownFunctions
  const found = new Set<string>()
  const texts = new Set([sql])
  const addMacro = (name: string): void => {
    for (const [, type, body = ''] of macros.get(name) ?? [])
      texts.add(type === 'table_macro' ? body : `SELECT (${body})`)
  }
  // Operators and other syntax call DuckDB's functions, which a macro can replace.
  for (const name of macros.keys()) if (known.has(name)) addMacro(name)
  // The loop also visits the texts that it adds.
  for (const text of texts) {
    const { reads, changes } = await classifier.uses.read(text)
    if (reads === null) return null
    for (const [table] of changes)
      if ((await schema.list('triggers', query)).has(table)) return null
    for (const name of reads.functions) {
      if (beyondRows.has(name)) return null
      addMacro(name)
    }
    for (const name of reads.names) {
      if (tables.has(name)) found.add(name)
      else if (!views.has(name)) return null
      for (const [, view = ''] of views.get(name) ?? []) texts.add(view.slice(queryStart(view)))
    }
  }
  return [...found]
}
