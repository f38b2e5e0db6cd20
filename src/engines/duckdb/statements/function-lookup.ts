/** Macros of a database, which may do anything that a statement can. */
import duckdb from '@duckdb/node-bindings'
import { strings } from '../raw-database.ts'
import { sqlString } from '../../../sql/quoting.ts'

/** Finds the functions that a database adds to DuckDB's own. */
export interface FunctionLookup {
  /** Bodies of a macro as SELECT statements; null when there is none of that name. */
  macroBodies(name: string): Promise<readonly string[] | null>
  /** Reads the catalog. Absent if the database has no temporary tables of sessions. */
  readonly query?: (sql: string) => Promise<string[][]>
  close(): void
}

/** For databases that hold no macros. */
export const NO_MACROS: FunctionLookup = {
  macroBodies: () => Promise.resolve(null),
  close: () => undefined,
}

export function macroLookup(connection: duckdb.Connection): FunctionLookup {
  const query = async (sql: string): Promise<string[][]> =>
    await strings(await duckdb.query(connection, sql))
  return {
    query,
    macroBodies: async (name) => {
      const rows = await query(
        `SELECT function_type, macro_definition FROM duckdb_functions() WHERE NOT internal AND lower(function_name) = lower(${sqlString(name)})`,
      )
      return rows.length === 0
        ? null
        : rows.map(([type, body]) => (type === 'table_macro' ? String(body) : `SELECT (${body})`))
    },
    close: () => duckdb.disconnect_sync(connection),
  }
}
