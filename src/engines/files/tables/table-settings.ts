/** Matches the settings of tables with the existing tables, columns and types. */
import duckdb from '@duckdb/node-bindings'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { ALL_TABLES } from '../table-options.ts'
import { tableError } from './table-errors.ts'
import { tableName } from './table-files.ts'
import type { TableRecord } from '../cache/table-record.ts'

export type SettingsByTable = Readonly<Record<string, TableSettings>>

/** Normalises the keys: users write the file's name, such as `Orders`, for the table `orders`. */
export function settingsByTable(settings: SettingsByTable): SettingsByTable {
  return Object.fromEntries(
    Object.entries(settings).map(([name, of]) => [
      name === ALL_TABLES ? name : tableName(name),
      of,
    ]),
  )
}

/** Accepting one of these kinds asks for the reading that its notice describes. */
const ACCEPTED_READINGS: Readonly<Record<string, TableSettings>> = {
  'guessed-encoding': { encoding: 'windows-1252' },
  'assumed-encoding': { encoding: 'windows-1252' },
  'dates-as-text': { convertText: false },
  'stored-as-text': { convertText: false },
}

/** Returns the settings of a table, with those of the database as their defaults. */
export function settingsOfTable(settings: SettingsByTable, table: string): TableSettings {
  const own = settings[table] ?? {}
  const accepted = own.accept?.map((kind) => ACCEPTED_READINGS[kind]) ?? []
  return Object.assign({}, ...accepted, settings[ALL_TABLES], own) as TableSettings
}

/** Letters, digits, spaces, and what DECIMAL(18,3) and VARCHAR[] need. */
const TYPE_NAME = /^[A-Za-z][A-Za-z0-9_ ]*(?:\([0-9, ]*\))?(?:\[[0-9]*\])*$/

/** @throws MeshError ERR_TABLE_FILE for a type that DuckDB does not have */
export async function checkTypes(
  connection: duckdb.Connection,
  { types = {} }: TableSettings,
): Promise<void> {
  for (const [column, type] of Object.entries(types)) {
    const reason = TYPE_NAME.test(type) ? await refusal(connection, type) : ''
    if (reason !== null)
      throw tableError({
        message: `The type "${type}" of column ${column} is not a DuckDB type.${reason}`,
        nextStep: `Set types.${column} of the table to one such as VARCHAR, BIGINT or DECIMAL(18,2).`,
      })
  }
}

async function refusal(connection: duckdb.Connection, type: string): Promise<string | null> {
  try {
    await duckdb.query(connection, `SELECT CAST(NULL AS ${type})`)
    return null
  } catch (error) {
    return ` ${readFailure(error).message}`
  }
}

/** Reports types set for unknown columns. A misspelt name would otherwise be ignored silently. */
export function typesOfMissingColumns({ settings, columns }: TableRecord): TableNotice[] {
  const names = columns.map(({ name }) => name)
  return Object.keys(settings.types ?? {})
    .filter((column) => !names.some((name) => name.toLowerCase() === column.toLowerCase()))
    .map((column) => ({
      kind: 'unknown-column',
      message: `The setting types names the column ${column}, which the table does not have.`,
      nextStep: `Correct it to one of: ${names.slice(0, 10).join(', ')}${names.length > 10 ? ', …' : ''}.`,
      file: null,
      line: null,
      column,
    }))
}
