/** Reports the columns of Parquet files that are read with another type than they are stored. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import { withZones } from './instants.ts'
import { describe, type ParquetSurvey, plainScan } from './parquet-files.ts'

/** Types of one family mean the same by a value, so that a cast there and back is a fair test. */
const FAMILIES = [/INT|^DECIMAL|^FLOAT|^DOUBLE/, /^DATE|^TIMESTAMP(?:_\w+)?$/]

export function wideDecimalNotices({ groups }: ParquetSurvey): TableNotice[] {
  const columns = new Map(
    groups.flatMap(({ files, rounded }) => rounded.map((name) => [name, files[0]] as const)),
  )
  return Array.from(columns, ([column, file]) => ({
    kind: 'rounded-numbers',
    message: `Column ${column} has a decimal type of more than 38 digits. Its numbers are rounded to about 15 digits.`,
    nextStep: 'Write the column again as a decimal of up to 38 digits, or as text.',
    file: file?.name ?? null,
    line: null,
    column,
  }))
}

/** Reports each column whose type differs between files: a doubt when a value changes. */
export async function typeNotices(
  connection: duckdb.Connection,
  { columns, groups }: ParquetSurvey,
): Promise<TableNotice[]> {
  const common = new Map(columns.map((column) => [column.name.toLowerCase(), column]))
  const notices = new Map<string, TableNotice>()
  for (const { files, shapes, zones } of groups.length > 1 ? groups : []) {
    const file = files[0]?.name ?? null
    for (const own of await describe(
      connection,
      withZones(plainScan(files.slice(0, 1)), shapes, zones),
    )) {
      const { name, type } = common.get(own.name.toLowerCase()) ?? own
      if (type === own.type || notices.get(name)?.isDoubt === true) continue
      const changed = await changedValue(
        connection,
        withZones(plainScan(files), shapes, zones),
        own,
        type,
      )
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
  source: string,
  { name, type }: TableColumn,
  common: string,
): Promise<string | null> {
  const cell = sqlIdentifier(name)
  const isNested = (other: string): boolean => /^STRUCT|^MAP|\]$/.test(other)
  const localTimes = (other: string): number =>
    other.split(/\b(?:DATE|TIMESTAMP(?:_\w+)?)[,)[]/).length
  const isComparable = isNested(type)
    ? isNested(common) && localTimes(common) >= localTimes(type)
    : FAMILIES.some((family) => family.test(type) && family.test(common))
  const isChanged = isComparable
    ? `TRY_CAST(TRY_CAST(${cell} AS ${common}) AS ${type}) IS DISTINCT FROM ${cell}`
    : `${cell} IS NOT NULL`
  const sql = `SELECT left(${cell}::VARCHAR, 80) FROM ${source} WHERE ${isChanged} LIMIT 1`
  const [[value] = []] = await strings(await duckdb.query(connection, sql))
  return value === undefined ? null : `${isComparable ? '' : 'the kind of '}values such as ${value}`
}
