/** Finds the columns of Parquet files, and writes the SQL that reads the files in place. */
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import type { TableColumn } from '../../file-tables.ts'
import {
  FILE_COLUMN,
  fileNumberOf,
  NULL_PARTITION,
  type PartitionColumn,
} from '../columns/partition-types.ts'
import { type ColumnShape, columnShapes } from '../json/json-types.ts'
import { sqlPath } from '../sql-path.ts'
import type { ReadContext, ReadTable, SourceFile } from '../types.ts'
import { withZones, type Zones, zonesOf } from './instants.ts'
import { storedFields } from './parquet-schema.ts'

/** Files with the same schema. */
export interface ParquetGroup {
  readonly files: readonly SourceFile[]
  readonly shapes: readonly ColumnShape[]
  readonly zones: Zones
  /** The columns with decimals that DuckDB reads as DOUBLE. */
  readonly rounded: readonly string[]
}

export interface ParquetSurvey {
  /** The columns of all files together, matched by name. */
  readonly columns: readonly TableColumn[]
  readonly groups: readonly ParquetGroup[]
  readonly zones: Zones
  readonly rows: number
}

/** @param declared the zones of the table's schema; by default an instant in any file decides */
export async function surveyParquet(
  connection: duckdb.Connection,
  files: readonly SourceFile[],
  declared?: Zones,
): Promise<ParquetSurvey> {
  if (files.length === 0) return { columns: [], groups: [], zones: new Map(), rows: 0 }
  const query = async (sql: string): Promise<string[][]> =>
    strings(await duckdb.query(connection, sql))
  const schemas = await query(
    `SELECT file_name, md5(list((column_id, name, type, repetition_type, num_children,
       converted_type, scale, precision, logical_type) ORDER BY column_id)::VARCHAR)
     FROM parquet_schema(${pathList(files)}) GROUP BY file_name`,
  )
  const schemaOf = new Map(schemas.map(([path, schema]) => [path, schema]))
  const groups: ParquetGroup[] = []
  for (const group of Map.groupBy(files, ({ path }) => schemaOf.get(path) ?? path).values())
    groups.push(await surveyGroup(connection, group))
  const zones =
    declared ??
    new Map(groups.flatMap((group) => [...group.zones].filter(([, isInstant]) => isInstant)))
  const examples = groups.map((group) => ({ ...group, files: group.files.slice(0, 1) }))
  const source =
    zonedScan(examples, zones, plainScan) ?? plainScan(examples.flatMap((group) => group.files))
  const [[rows] = []] = await query(
    `SELECT sum(num_rows)::VARCHAR FROM parquet_file_metadata(${pathList(files)})`,
  )
  return { columns: await describe(connection, source), groups, zones, rows: Number(rows) }
}

async function surveyGroup(
  connection: duckdb.Connection,
  files: readonly SourceFile[],
): Promise<ParquetGroup> {
  const [first] = files as [SourceFile]
  const shapes = await columnShapes(connection, plainScan([first]))
  const fields = await storedFields(connection, first)
  return {
    files,
    shapes,
    zones: zonesOf(shapes, (column, field) => fields[column]?.[field]?.isInt96 === true),
    rounded: shapes
      .filter((_, at) => fields[at]?.some(({ isWideDecimal }) => isWideDecimal))
      .map(({ name }) => name),
  }
}

/** Converts the times of each group before the groups are joined. Null when none needs that. */
function zonedScan(
  groups: readonly ParquetGroup[],
  zones: Zones,
  scan: (files: readonly SourceFile[]) => string,
): string | null {
  const parts = groups.map(({ files, shapes }) => {
    const stored = scan(files)
    return { stored, zoned: withZones(stored, shapes, zones) }
  })
  if (parts.every(({ stored, zoned }) => stored === zoned)) return null
  return `(${parts.map(({ zoned }) => `FROM ${zoned}`).join(' UNION ALL BY NAME ')})`
}

/** Returns an SQL FROM item with the columns that the files store. */
export function plainScan(files: readonly SourceFile[]): string {
  return `read_parquet(${pathList(files)}, union_by_name = true, hive_partitioning = false)`
}

export interface ParquetScan {
  /** An SQL FROM item. */
  readonly sql: string
  /** The position of a row's file in SQL. Null when the scan has the partitions as columns. */
  readonly fileNumber: string | null
}

/**
 * Leaves partitions to DuckDB where it reads the same values from the paths, because it then skips
 * the files that a query's condition rules out.
 */
export function parquetScan(
  files: readonly SourceFile[],
  { columns, groups, zones }: ParquetSurvey,
  partitions: readonly PartitionColumn[],
): ParquetScan {
  const scan = (options: string, added: readonly string[] = []): string => {
    // With union_by_name, each query opens all files before it starts.
    const read = (some: readonly SourceFile[], isMixed = false): string =>
      `read_parquet(${pathList(some)}, union_by_name = ${isMixed}, ${options})`
    const zoned = zonedScan(groups, zones, read)
    if (zoned === null) return read(files, groups.length > 1)
    const names = [...columns.map(({ name }) => name), ...added]
    return `(SELECT ${names.map(sqlIdentifier).join(', ')} FROM ${zoned})`
  }
  if (partitions.length === 0) return { sql: scan('hive_partitioning = false'), fileNumber: null }
  const stored = new Set(columns.map(({ name }) => name.toLowerCase()))
  if (
    partitions.every(({ name }) => !stored.has(name.toLowerCase())) &&
    files.every(({ path }, index) => spellsPartitions(path, partitions, index))
  ) {
    const types = partitions.map(({ name, type }) => `${sqlString(name)}: ${sqlString(type)}`)
    const sql = scan(
      `hive_partitioning = true, hive_types = {${types.join(', ')}}`,
      partitions.map(({ name }) => name).sort(),
    )
    return { sql, fileNumber: null }
  }
  return {
    sql: scan(`hive_partitioning = false, filename = ${sqlString(FILE_COLUMN)}`, [FILE_COLUMN]),
    fileNumber: fileNumberOf(files.map(({ path }) => path)),
  }
}

/** Whether the `key=value` folders of a path, also above the database, are just the partitions. */
function spellsPartitions(
  path: string,
  partitions: readonly PartitionColumn[],
  index: number,
): boolean {
  const folders = path.split('/').filter((part) => part.includes('='))
  return (
    folders.length === partitions.length &&
    partitions.every(({ name, values }) => {
      const value = values[index] ?? null
      if (!/^\w+$/.test(name) || /^null$/i.test(value ?? '') || value === NULL_PARTITION)
        return false
      return folders.includes(`${name}=${encodeURIComponent(value ?? NULL_PARTITION)}`)
    })
  )
}

export async function createView(
  { connection, target }: ReadContext,
  query: string,
): Promise<Pick<ReadTable, 'columns' | 'encodings' | 'resume'>> {
  await runStatement(connection, `CREATE VIEW ${target} AS ${query}`)
  return { columns: await describe(connection, target), encodings: [], resume: null }
}

/** @param source an SQL FROM item */
export async function describe(
  connection: duckdb.Connection,
  source: string,
): Promise<TableColumn[]> {
  const described = await strings(await duckdb.query(connection, `DESCRIBE FROM ${source}`))
  return described.map(([name = '', type = '']) => ({ name, type }))
}

/** @throws MeshError ERR_TABLE_FILE, with the file that DuckDB's error names */
export async function readingParquet<T>(
  files: readonly SourceFile[],
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work()
  } catch (error) {
    const { message } = readFailure(error)
    const file = files.find(({ path }) => message.includes(path)) ?? files[0]
    throw new MeshError('ERR_TABLE_FILE', `${file?.name}: ${message}`, {
      nextStep: 'Write the file again, or take it out of the folder.',
      details: { file: file?.name ?? '' },
    })
  }
}

export function pathList(files: readonly SourceFile[]): string {
  return `[${files.map(({ path }) => sqlPath(path)).join(', ')}]`
}
