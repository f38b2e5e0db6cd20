/**
 * All that the engine knows of one version of a database's schema. Each list is read at its first
 * use. The queries call functions by their full names, because a macro may hide a short one.
 */
import { createCache } from '../../base/core/cache.ts'
import { parseTableRecord } from '../../sql/table-record.ts'
import { fold } from '../../sql/names.ts'

/** Runs a query that sees this version. @throws the engine's own error */
export type Query = (sql: string) => Promise<string[][]>

export interface ForeignKey {
  readonly child: string
  readonly childColumns: readonly string[]
  readonly parent: string
  readonly parentColumns: readonly string[]
}

/** How a statement is started. */
export interface Opening {
  /** See `OpenOptions.isWhole`. */
  readonly isWhole: boolean
  /** `kept`: the connection keeps the prepared statement. */
  readonly preparing: 'none' | 'kept' | 'anew'
}

const ENTRIES_MAX = 1_024
const KEY_CHARACTERS_MAX = 1 << 20
const LISTS = {
  tables: 'table_name, comment FROM system.main.duckdb_tables()',
  views: 'view_name, sql FROM system.main.duckdb_views() WHERE NOT internal',
  macros: `function_name, function_type, macro_definition FROM system.main.duckdb_functions()
    WHERE NOT internal`,
  triggers: 'table_name, event_manipulation, sql FROM system.main.duckdb_triggers()',
  /** The tables that compute more for a new row than a constant or its number. */
  computing: String.raw`table_name, sql FROM system.main.duckdb_tables()
    WHERE system.main.regexp_matches(
    system.main.regexp_replace(sql, 'DEFAULT\((nextval\(''[^'']*''\)|''[^'']*''|[\d.]+)\)', '', 'g'),
    'DEFAULT|CHECK|GENERATED')`,
  /** The names of the columns that may hold an INTERVAL, with any quotes. */
  intervals: String.raw`table_name, unnest(system.main.regexp_extract_all(
    sql, '("(?:[^"]|"")+"|[^\s(]+) "?(?i:INTERVAL|STRUCT)\b', 1)) FROM system.main.duckdb_tables()
    WHERE system.main.regexp_matches(sql, '(?i)INTERVAL')`,
  keys: `table_name, system.main.to_json(constraint_column_names)
    FROM system.main.duckdb_constraints() WHERE constraint_type IN ('PRIMARY KEY', 'UNIQUE')`,
  /** DuckDB's own foreign keys, by the table that they refer to. */
  referenced: `referenced_table, table_name, system.main.to_json(constraint_column_names),
    system.main.to_json(referenced_column_names) FROM system.main.duckdb_constraints()
    WHERE constraint_type = 'FOREIGN KEY'`,
  /** The tables and views with a column that hides DuckDB's row ids. */
  withoutRowIds: `table_name FROM system.main.duckdb_columns()
    WHERE system.main.lower(column_name) = 'rowid'`,
} as const

type List = ReadonlyMap<string, readonly string[][]>

export class SchemaVersion {
  /** The outlines of statements that have run in a read-only transaction. */
  readonly provenReads = createCache<true>(ENTRIES_MAX, KEY_CHARACTERS_MAX)
  /** The plans of reads with parameters whose marks fit this version, by their text. */
  readonly readPlans = createCache<Opening>(ENTRIES_MAX, KEY_CHARACTERS_MAX)
  /** The outlines of updates that have changed few rows the last time. */
  readonly smallUpdates = createCache<true>(ENTRIES_MAX, KEY_CHARACTERS_MAX)
  /** Counts the successes of each single write by its outline, until `isQuickInsert` answers. */
  readonly quickInserts = createCache<number | boolean>(ENTRIES_MAX, KEY_CHARACTERS_MAX)
  readonly #lists = new Map<keyof typeof LISTS, List>()
  #keys: readonly ForeignKey[] | null = null

  /** Returns the rows of a list by their first column, in lower case. */
  async list(name: keyof typeof LISTS, query: Query): Promise<List> {
    const list =
      this.#lists.get(name) ??
      Map.groupBy(await query(`SELECT ${LISTS[name]}`), ([key = '']) => fold(key))
    this.#lists.set(name, list)
    return list
  }

  /** DuckDB's own keys, and those that triggers keep, with all names in lower case. */
  async foreignKeys(query: Query): Promise<readonly ForeignKey[]> {
    if (this.#keys !== null) return this.#keys
    const keys: ForeignKey[] = []
    const add = (child: string, from: readonly string[], parent: string, to: readonly string[]) =>
      keys.push({
        child: fold(child),
        childColumns: from.map(fold),
        parent: fold(parent),
        parentColumns: to.map(fold),
      })
    for (const [parent, rows] of await this.list('referenced', query))
      for (const [, child = '', from = '', to = ''] of rows)
        add(child, JSON.parse(from) as string[], parent, JSON.parse(to) as string[])
    for (const [child, rows] of await this.list('tables', query))
      for (const [, comment = ''] of rows)
        for (const { columns, reference } of parseTableRecord(comment)?.constraints ?? [])
          if (reference?.keptBy === 'triggers')
            add(child, columns, reference.table.name, reference.columns)
    return (this.#keys = keys)
  }
}
