/** The tables and columns of a database, for completion and `.tables`. */
import type { Client, QueryOptions } from '../../client/types.ts'
import type { TableReport } from '../../engines/file-tables.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'

export interface CatalogTable {
  /** Includes the schema, unless that is `main` or `public`. */
  readonly name: string
  readonly columns: ReadonlyArray<{ readonly name: string; readonly type: string }>
  /** Whether the table's files cannot be read. */
  readonly isFailed?: boolean
}

const columnsMax = 20_000
const timeoutMs = 5_000
/** Other clients may change the tables, so they are read again after this time. */
const freshMs = 60_000
const defaultSchemas: ReadonlySet<string> = new Set(['main', 'public'])

const sql = `SELECT table_schema, table_name, column_name, data_type FROM information_schema.columns
WHERE table_schema NOT IN ('information_schema', 'pg_catalog', 'reedbase_transactions')
AND substr(table_schema, 1, 8) <> 'pg_temp_' ORDER BY table_schema, table_name, ordinal_position LIMIT ${columnsMax}`

/** Reads the tables, with their names quoted for use in SQL. */
export async function readCatalog(
  client: Pick<Client, 'query'>,
  database: string,
  signal?: AbortSignal,
): Promise<CatalogTable[]> {
  const options = signal === undefined ? {} : { signal }
  const tables = await readTables(client, { database, priority: 'high', timeoutMs, ...options })
  return tables.map(({ schema, name, columns }) => ({
    name: schema === null ? quoted(name) : `${quoted(schema)}.${quoted(name)}`,
    columns: columns.map((column) => ({ name: quoted(column.name), type: column.type })),
  }))
}

/**
 * Converts the node's reports on file tables. A table that no query has needed yet has no columns:
 * querying the catalog with SQL would read every file.
 */
export function catalogOf(reports: readonly TableReport[]): CatalogTable[] {
  return reports.map(({ name, columns, state }) => ({
    name: quoted(name),
    columns: columns.map((column) => ({ name: quoted(column.name), type: column.type })),
    isFailed: state === 'failed',
  }))
}

/** Reads the tables of any engine. `schema` is null for `main` and `public`. */
export async function readTables(
  client: Pick<Client, 'query'>,
  options: QueryOptions,
): Promise<Array<CatalogTable & { readonly schema: string | null }>> {
  const result = await client.query(sql, options)
  const tables = new Map<
    string,
    { schema: string | null; name: string; columns: Array<{ name: string; type: string }> }
  >()
  for await (const batch of result) {
    for (let row = 0; row < batch.rowCount; row++) {
      const [schema = '', name = '', column = '', type = ''] = [0, 1, 2, 3].map((index) =>
        String(batch.value(row, index)),
      )
      const key = JSON.stringify([schema, name])
      const table = tables.get(key) ?? {
        schema: defaultSchemas.has(schema) ? null : schema,
        name,
        columns: [],
      }
      table.columns.push({ name: column, type })
      tables.set(key, table)
    }
  }
  return [...tables.values()]
}

/** Caches the tables, so that completion need not wait. */
export class Catalog {
  readonly #read: () => Promise<CatalogTable[]>
  readonly #nowMs: () => number
  #tables: readonly CatalogTable[] = []
  #readAtMs: number | null = null
  #reading: Promise<void> | null = null

  constructor(read: () => Promise<CatalogTable[]>, nowMs: () => number) {
    this.#read = read
    this.#nowMs = nowMs
  }

  get tables(): readonly CatalogTable[] {
    return this.#tables
  }

  /** Call this after a statement that may have changed the tables. */
  invalidate(): void {
    this.#readAtMs = null
  }

  /** Never rejects: without a node, completion offers less, and the next statement reports why. */
  refresh(): Promise<void> {
    if (this.#readAtMs !== null && this.#nowMs() - this.#readAtMs < freshMs)
      return Promise.resolve()
    return (this.#reading ??= this.#read()
      .then(
        (tables) => {
          this.#tables = tables
          // A file table has no columns until a query reads it, so keep refreshing until then.
          const isComplete = tables.every(({ columns }) => columns.length > 0)
          this.#readAtMs = isComplete ? this.#nowMs() : null
        },
        () => undefined,
      )
      .finally(() => {
        this.#reading = null
      }))
  }
}

/** Reserved words of DuckDB, and mostly of PostgreSQL. As names they must be quoted. */
const RESERVED: ReadonlySet<string> = new Set(
  `all analyse analyze and any array as asc asymmetric both case cast check collate column
constraint create default deferrable desc describe distinct do else end except false fetch for
foreign from group having in initially intersect into lambda lateral leading limit not null
offset on only or order pivot pivot_longer pivot_wider placing primary qualify references
returning select show some summarize symmetric table then to trailing true union unique unpivot
using variadic when where window with`.split(/\s+/),
)

/** Quotes a name that SQL would otherwise change or misread. */
function quoted(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) && !RESERVED.has(name) ? name : sqlIdentifier(name)
}

export function findTable(
  tables: readonly CatalogTable[],
  tableName: string,
): CatalogTable | undefined {
  return tables.find((known) => folded(known.name) === folded(tableName))
}

/** Unquotes a name, or makes it lower case, as SQL does. The end quote may be missing. */
export function folded(text: string): string {
  return text.startsWith('"')
    ? text.slice(1).replace(/"$/, '').replaceAll('""', '"')
    : text.toLowerCase()
}
