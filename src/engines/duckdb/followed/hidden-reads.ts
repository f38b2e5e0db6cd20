/**
 * Finds the calls that a plan may not show. The binder replaces `currval` in the arguments of a
 * table function by its value, and `query_table` by the table that its argument names this time.
 * And a read of `rowid`, which a checkpoint may change, has the same scan as `count(*)`.
 */
import duckdb from '@duckdb/node-bindings'
import { strings } from '../raw-database.ts'

const DEFINITIONS_QUERY = `
  SELECT view_name, sql FROM system.main.duckdb_views() WHERE NOT internal
  UNION ALL
  SELECT function_name, macro_definition FROM system.main.duckdb_functions() WHERE NOT internal`
const SCHEMAS_QUERY = 'SELECT schema_name FROM system.main.duckdb_schemas() WHERE NOT internal'
const VIEWS_QUERY = 'SELECT view_name FROM system.main.duckdb_views() WHERE NOT internal'
const COMPUTED_SOURCE = /\bQUERY(?:_TABLE)?\(/
const ROW_ID = /\browid\b/i

interface PlannedRead {
  readonly sql: string
  /** The tables in its text, and the scans in its plan. */
  readonly named: readonly string[]
  readonly planned: readonly string[]
}

/** Serves one schema. Reading the definitions takes about 0.2 s, so instances share it. */
export class HiddenReads {
  #names: readonly string[] | null = null
  #views: readonly string[] | null = null

  /** Compares texts, so a similar name counts too. That only makes a read wait. */
  async mayBeIn(
    { sql, named, planned }: PlannedRead,
    connection: duckdb.Connection,
  ): Promise<boolean> {
    if (ROW_ID.test(sql)) return true
    // A hidden `currval` or `query_table` adds a scan that the statement does not name.
    const isAsNamed =
      planned.length === named.length && named.every((name) => planned.includes(name))
    if (planned.length === 0) return false
    if (isAsNamed && !(await this.#mayNameView(named, connection))) return false
    this.#names ??= hidingNames(await strings(await duckdb.query(connection, DEFINITIONS_QUERY)))
    const text = folded(sql)
    return this.#names.some((name) => text.includes(name))
  }

  /** A view may have the name of a table in another schema. Listing schemas is much cheaper. */
  async #mayNameView(named: readonly string[], connection: duckdb.Connection): Promise<boolean> {
    const list = async (sql: string): Promise<string[]> =>
      (await strings(await duckdb.query(connection, sql))).flat().map(folded)
    const views = (this.#views ??=
      (await list(SCHEMAS_QUERY)).length === 0 ? [] : await list(VIEWS_QUERY))
    return named.some((name) => views.includes(folded(name)))
  }
}

/** Leaves out `query_table` itself: the classifier finds the names that a statement computes. */
function hidingNames(rows: readonly (readonly string[])[]): string[] {
  const definitions = rows.map((row) => row.map(folded))
  const names = new Set(['CURRVAL', 'ROWID'])
  for (const [name = '', text = ''] of definitions) if (COMPUTED_SOURCE.test(text)) names.add(name)
  // The loop also visits the names that it adds.
  for (const used of names)
    for (const [name = '', text = ''] of definitions) if (text.includes(used)) names.add(name)
  return [...names]
}

/** Removes the case and the quotes, in which the spellings of one name differ. */
function folded(text: string): string {
  return text.toUpperCase().replaceAll(/["']/g, '')
}
