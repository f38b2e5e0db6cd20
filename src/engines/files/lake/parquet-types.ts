/** Reports the columns whose type differs between the Parquet files of one table. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import type { SourceFile } from '../types.ts'
import { describe, type ParquetSurvey, plainScan } from './parquet-files.ts'

/** Types of one family mean the same by a value, so that a cast there and back is a fair test. */
const FAMILIES = [/INT|^DECIMAL|^FLOAT|^DOUBLE/, /^DATE|^TIMESTAMP(?:_\w+)?$/]

/** Returns one notice for each such column: a doubt when the common type changes a value. */
export async function typeNotices(
  connection: duckdb.Connection,
  { columns, groups }: ParquetSurvey,
): Promise<TableNotice[]> {
  const common = new Map(columns.map((column) => [column.name.toLowerCase(), column]))
  const notices = new Map<string, TableNotice>()
  for (const files of groups.length > 1 ? groups : []) {
    const file = files[0]?.name ?? null
    for (const own of await describe(connection, plainScan(files.slice(0, 1)))) {
      const { name, type } = common.get(own.name.toLowerCase()) ?? own
      if (type === own.type || notices.get(name)?.isDoubt === true) continue
      const changed = await changedValue(connection, files, own, type)
      const effect = changed === null ? 'No value changes.' : `That changes ${changed}.`
      notices.set(name, {
        kind: 'types-differ',
        message: `Column ${name} is ${own.type} in ${file}, and is read as ${type} to match other files. ${effect}`,
        nextStep: changed === null ? null : 'Write the files again with one type for the column.',
        file,
        line: null,
        column: name,
        isDoubt: changed !== null,
      })
    }
  }
  return [...notices.values()]
}

/** Describes a value that the common type changes; null when there is none. */
async function changedValue(
  connection: duckdb.Connection,
  files: readonly SourceFile[],
  { name, type }: TableColumn,
  common: string,
): Promise<string | null> {
  const cell = sqlIdentifier(name)
  const isNested = (other: string): boolean => /^STRUCT|^MAP|\]$/.test(other)
  const isComparable = isNested(type)
    ? isNested(common)
    : FAMILIES.some((family) => family.test(type) && family.test(common))
  const isChanged = isComparable
    ? `TRY_CAST(TRY_CAST(${cell} AS ${common}) AS ${type}) IS DISTINCT FROM ${cell}`
    : `${cell} IS NOT NULL`
  const sql = `SELECT left(${cell}::VARCHAR, 80) FROM ${plainScan(files)} WHERE ${isChanged} LIMIT 1`
  const [[value] = []] = await strings(await duckdb.query(connection, sql))
  return value === undefined ? null : `${isComparable ? '' : 'the kind of '}values such as ${value}`
}
