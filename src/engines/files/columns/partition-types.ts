/** Values and types of the columns that folders such as `year=2024/month=01` make. */
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { TableColumn } from '../../file-tables.ts'
import type { SourceFile } from '../types.ts'

export interface PartitionColumn extends TableColumn {
  /** The value of each file as text; null also for a file outside such a folder. */
  readonly values: ReadonlyArray<string | null>
}

/** The folder name that Hive, Spark, Arrow and DuckDB write for null. */
export const NULL_PARTITION = '__HIVE_DEFAULT_PARTITION__'
/** A column that says which file a row comes from, until the partitions replace it. */
export const FILE_COLUMN = 'reedbase_source_file'

/** A number with a leading zero, such as `month=01`, stays text, as in DuckDB. */
const NUMBER = /^(?:0|-?[1-9]\d{0,17})$/

/** Returns the columns in order of first appearance. Keys are matched in any case. */
export function partitionColumns(files: readonly SourceFile[]): PartitionColumn[] {
  const columns = new Map<string, { name: string; values: Array<string | null> }>()
  files.forEach(({ partitions }, index) => {
    for (const [name, value] of Object.entries(partitions)) {
      const column = columns.get(name.toLowerCase()) ?? { name, values: files.map(() => null) }
      columns.set(name.toLowerCase(), column)
      column.values[index] = value === '' || value === NULL_PARTITION ? null : value
    }
  })
  return [...columns.values()].map(({ name, values: written }) => {
    // Older writers spell null as NULL. Among texts it may be a text.
    const values = written.map((value) => (/^null$/i.test(value ?? '') ? null : value))
    const known = values.filter((value) => value !== null)
    if (known.length > 0 && known.every((value) => NUMBER.test(value)))
      return { name, type: 'BIGINT', values }
    return known.length > 0 && known.every(isDay)
      ? { name, type: 'DATE', values }
      : { name, type: 'VARCHAR', values: written }
  })
}

function isDay(value: string): boolean {
  const time = /^\d{4}-\d{2}-\d{2}$/.test(value) ? Date.parse(value) : NaN
  return !Number.isNaN(time) && new Date(time).toISOString().startsWith(value)
}

/**
 * Returns the value of a row's file in SQL.
 * @param fileNumber the position of the file in SQL, from 0
 */
export function partitionValue(
  { type, values }: Pick<PartitionColumn, 'type' | 'values'>,
  fileNumber: string,
): string {
  const texts = values.map((value) => (value === null ? 'NULL' : sqlString(value)))
  return `CAST([${texts.join(', ')}] AS ${type}[])[${fileNumber} + 1]`
}

/** Returns the position of the path in `FILE_COLUMN` among `paths`, in SQL. */
export function fileNumberOf(paths: readonly string[]): string {
  const type = `ENUM(${paths.map(sqlString).join(', ')})`
  return `CAST(enum_code(CAST(${sqlIdentifier(FILE_COLUMN)} AS ${type})) AS BIGINT)`
}
