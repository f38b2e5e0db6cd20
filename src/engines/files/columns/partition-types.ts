/** Types of the columns that folders such as `year=2024/month=01` make. */
import { sqlString } from '../../../sql/quoting.ts'
import type { SourceFile } from '../types.ts'

export type PartitionType = 'BIGINT' | 'DATE' | 'VARCHAR'

/** A number with a leading zero, such as `month=01`, stays text, as in DuckDB. */
const NUMBER = /^(?:0|-?[1-9]\d{0,17})$/
const DAY = /^\d{4}-\d{2}-\d{2}$/

function partitionTypes(files: readonly SourceFile[]): ReadonlyMap<string, PartitionType> {
  const names = new Set(files.flatMap(({ partitions }) => Object.keys(partitions)))
  return new Map(
    Array.from(names, (name) => {
      const values = files.flatMap(({ partitions }) => partitions[name] ?? [])
      const isAll = (form: RegExp): boolean => values.every((value) => form.test(value))
      return [name, isAll(NUMBER) ? 'BIGINT' : isAll(DAY) ? 'DATE' : 'VARCHAR']
    }),
  )
}

/** Returns the partition options for DuckDB's readers, which take the values from the paths. */
export function partitionOptions(files: readonly SourceFile[]): Readonly<Record<string, string>> {
  const types = [...partitionTypes(files)]
  if (types.length === 0) return { hive_partitioning: 'false' }
  const named = types.map(([name, type]) => `${sqlString(name)}: ${type}`)
  return { hive_partitioning: 'true', hive_types: `{${named.join(', ')}}` }
}
