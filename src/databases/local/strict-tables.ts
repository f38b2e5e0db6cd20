/** Combines `strict` of a database with that of its tables. */
import type { QueryEngine } from '../../engines/engine.ts'
import type { TableSettings } from '../../engines/file-tables.ts'
import { tableName } from '../../engines/files/tables/table-files.ts'

/** The setting of a table wins. Returns undefined if no table is strict. */
export function strictTables(
  isDatabaseStrict: boolean,
  tables: Readonly<Record<string, TableSettings>>,
): QueryEngine['isStrict'] {
  const own = new Map<string | null, boolean | undefined>(
    Object.entries(tables).map(([name, { strict }]) => [tableName(name), strict]),
  )
  return isDatabaseStrict || [...own.values()].includes(true)
    ? (table) => own.get(table) ?? isDatabaseStrict
    : undefined
}
