/**
 * Adds to the scans of a plan what another run of the statement may read. The binder drops a
 * subquery beside a NULL, and evaluates `currval` and the name for `query_table`, by this run's
 * parameters, time and zone. And `rowid`, which a checkpoint may change, has the scan of `count`.
 */
import duckdb from '@duckdb/node-bindings'
import { namesIn } from '../conflicts/statement-plan.ts'
import { strings } from '../raw-database.ts'
import type { Inspection } from '../statements/classifier.ts'

const DEFINITIONS_QUERY = `
  SELECT view_name, sql FROM system.main.duckdb_views() WHERE NOT internal
  UNION ALL
  SELECT function_name, macro_definition FROM system.main.duckdb_functions() WHERE NOT internal`
const SCHEMAS_QUERY = 'SELECT schema_name FROM system.main.duckdb_schemas() WHERE NOT internal'
const VIEWS_QUERY = 'SELECT view_name FROM system.main.duckdb_views() WHERE NOT internal'
const BEYOND_ROWS = /\b(?:rowid|currval)\b/i
/** For definitions only: the classifier finds these in a statement. */
const ANY_TABLE = /\b(?:QUERY(?:_TABLE)?\(|HISTOGRAM(?:_VALUES)?\(|DUCKDB_|PRAGMA_|PG_CLASS\b)/

interface Definitions {
  /** The views and macros that may read anything, as `folded` spells them. */
  readonly hiding: readonly string[]
  /** The names in each view and macro. */
  readonly uses: ReadonlyMap<string, readonly string[]>
}

/** Serves one schema. Reading the definitions takes about 0.2 s, so instances share it. */
export class HiddenReads {
  #definitions: Definitions | null = null
  #views: readonly string[] | null = null

  /**
   * Returns the names that may be tables of the read, or null for all. It compares texts, so a
   * similar name counts too. That only makes a read wait.
   */
  async addTo(
    planned: readonly string[],
    { sql, references, callsMacro, isDescription }: Inspection & { readonly sql: string },
    connection: duckdb.Connection,
  ): Promise<readonly string[] | null> {
    if (isDescription === true) return planned
    if (references === null || references.readsCatalog || BEYOND_ROWS.test(sql)) return null
    const named = references.read
    const isAsNamed =
      planned.length === named.length && named.every((name) => planned.includes(name))
    if (isAsNamed && callsMacro !== true && !(await this.#mayNameView(named, connection)))
      return planned
    this.#definitions ??= readDefinitions(
      await strings(await duckdb.query(connection, DEFINITIONS_QUERY)),
    )
    const { hiding, uses } = this.#definitions
    const text = folded(sql)
    if (hiding.some((name) => text.includes(name))) return null
    // A name in a string, as `query_table` takes it, may have its schema.
    const names = new Set([...planned, ...named.flatMap((name) => [name, ...name.split('.')])])
    for (const name of wordsIn(sql)) if (uses.has(name)) names.add(name)
    // The loop also visits the names that it adds.
    for (const name of names) for (const used of uses.get(name) ?? []) names.add(used)
    return [...names]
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

function readDefinitions(rows: readonly (readonly string[])[]): Definitions {
  const uses = new Map<string, readonly string[]>()
  for (const [name = '', text = ''] of rows)
    uses.set(name.toLowerCase(), [...(uses.get(name.toLowerCase()) ?? []), ...wordsIn(text)])
  const definitions = rows.map((row) => row.map(folded))
  const hiding = new Set<string>()
  for (const [name = '', text = ''] of definitions)
    if (ANY_TABLE.test(text) || BEYOND_ROWS.test(text)) hiding.add(name)
  for (const used of hiding)
    for (const [name = '', text = ''] of definitions) if (text.includes(used)) hiding.add(name)
  return { hiding: [...hiding], uses }
}

function wordsIn(sql: string): string[] {
  return Array.from(namesIn(sql), (name) => name.toLowerCase())
}

/** Removes the case and the quotes, in which the spellings of one name differ. */
function folded(text: string): string {
  return text.toUpperCase().replaceAll(/["']/g, '')
}
