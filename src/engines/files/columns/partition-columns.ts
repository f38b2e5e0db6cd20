/**
 * Joins partitions with the columns that files store. A partition that is named like a stored
 * column becomes one column with it if their values agree; otherwise the table has both.
 */
import duckdb from '@duckdb/node-bindings'
import { textTests } from '../../../sql/exact-text.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import { fileError } from '../file-error.ts'
import type { ReadFiles, SourceFile } from '../types.ts'
import {
  FILE_COLUMN,
  type PartitionColumn,
  partitionColumns,
  partitionValue,
} from './partition-types.ts'

export interface StoredRows {
  /** An SQL FROM item. */
  readonly source: string
  readonly columns: readonly TableColumn[]
  /** The position of a row's file in SQL, from 0. */
  readonly fileNumber: string
}

export async function selectWithPartitions(
  connection: duckdb.Connection,
  { source, columns, fileNumber }: StoredRows,
  partitions: readonly PartitionColumn[],
): Promise<{ readonly query: string; readonly notices: readonly TableNotice[] }> {
  const taken = [...columns, ...partitions].map(({ name }) => name)
  const stored = columns.map(({ name }) => sqlIdentifier(name))
  const added: string[] = []
  const notices: TableNotice[] = []
  for (const partition of partitions) {
    const index = columns.findIndex(({ name }) => isSameName(name, partition.name))
    const twin = columns[index]
    if (twin !== undefined) {
      const cell = sqlIdentifier(twin.name)
      const text = partitionValue({ ...partition, type: 'VARCHAR' }, fileNumber)
      const value = exactCast(text, twin.type)
      const differs = `${text} IS NOT NULL AND coalesce(${cell} <> ${value}, ${value} IS NULL)`
      const sql = `SELECT 1 FROM ${source} WHERE ${differs} LIMIT 1`
      if ((await strings(await duckdb.query(connection, sql))).length === 0) {
        stored[index] = `coalesce(${cell}, ${value}) AS ${cell}`
        continue
      }
      const { name, notice } = displacedColumn(twin.name, taken)
      stored[index] = `${cell} AS ${sqlIdentifier(name)}`
      notices.push(notice)
    }
    added.push(`${partitionValue(partition, fileNumber)} AS ${sqlIdentifier(partition.name)}`)
  }
  return { query: `SELECT ${[...stored, ...added].join(', ')} FROM ${source}`, notices }
}

/** Converts text in SQL; null where the type cannot hold it, or would round it to a whole. */
function exactCast(text: string, type: string): string {
  const cast = `TRY_CAST(${text} AS ${type})`
  // The cast would read a time without an offset in the zone of the session.
  if (/^TIMESTAMP.*(?:TZ|ZONE)/.test(type))
    return `CASE WHEN ${text} ~ '[-0-9]+([ T][0-9:.]+)?' THEN timezone('UTC', TRY_CAST(${text} AS TIMESTAMP)) ELSE ${cast} END`
  return type.includes('INT') ? `CASE WHEN ${text} NOT LIKE '%.%' THEN ${cast} END` : cast
}

export function isSameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase()
}

/** Renames a stored column whose values differ from those of the partition of its name. */
export function displacedColumn(
  column: string,
  taken: readonly string[],
): { readonly name: string; readonly notice: TableNotice } {
  let name = `${column}_in_file`
  while (taken.some((other) => isSameName(other, name))) name += '_'
  const notice = {
    kind: 'partition-differs',
    message: `The folders ${column}=… and the column ${column} in the files have different values. ${column} has those of the folders, and ${name} those of the files.`,
    nextStep: 'Rename the folders or the column, or move the rows to the folders of their values.',
    file: null,
    line: null,
    column,
  }
  return { name, notice }
}

/** @throws MeshError ERR_TABLE_FILE if the cast would change a value, as 01-02-24 to the year 1 */
async function checkSetType(
  connection: duckdb.Connection,
  { name, type, values }: PartitionColumn,
  files: readonly SourceFile[],
): Promise<void> {
  const first = async (sql: string): Promise<string | undefined> =>
    (await strings(await duckdb.query(connection, sql)))[0]?.[0]
  const fullName = (await first(`SELECT typeof(CAST(NULL AS ${type}))`)) ?? type
  const tests = textTests('v', `TRY_CAST(v AS ${type})`, fullName)
  const texts = [...new Set(values)].filter((value) => value !== null).map(sqlString)
  if (tests.length === 0 || texts.length === 0) return
  const misfit = await first(
    `FROM unnest([${texts.join(', ')}]) AS folders(v) WHERE (${tests.join(' AND ')}) IS NOT TRUE LIMIT 1`,
  )
  if (misfit === undefined) return
  throw fileError(
    { file: files[values.indexOf(misfit)]?.name ?? '', column: name },
    `the folder ${name}=${misfit} cannot be read as ${type} without a guess or a change.`,
    `Rename the folder, with dates as in 2024-12-31, or change types.${name} of the table.`,
  )
}

/**
 * Adds partitions to a reader. The reader gets one partition instead, `FILE_COLUMN`, with the
 * position of each file, and must make a column of it.
 */
export function withPartitions(read: ReadFiles): ReadFiles {
  return async (files, context) => {
    const { connection, target, settings } = context
    const partitions: PartitionColumn[] = []
    for (const partition of partitionColumns(files)) {
      const types = Object.entries(settings.types ?? {})
      const type = types.find(([name]) => isSameName(name, partition.name))?.[1]
      if (type !== undefined) await checkSetType(connection, { ...partition, type }, files)
      partitions.push({ ...partition, type: type ?? partition.type })
    }
    if (partitions.length === 0) return await read(files, context)
    const numbered = files.map((file, index) => ({
      ...file,
      partitions: { [FILE_COLUMN]: String(index) },
    }))
    const source = 'temp.main."numbered.rows"'
    const table = await read(numbered, context)
    await runStatement(connection, `CREATE OR REPLACE TEMP TABLE ${source} AS FROM ${target}`)
    const columns = table.columns.filter(({ name }) => name !== FILE_COLUMN)
    const fileNumber = `CAST(${FILE_COLUMN} AS BIGINT)`
    const rows = { source, columns, fileNumber }
    const { query, notices } = await selectWithPartitions(connection, rows, partitions)
    await runStatement(connection, `CREATE OR REPLACE TABLE ${target} AS ${query}`)
    await runStatement(connection, `DROP TABLE ${source}`)
    const described = await strings(await duckdb.query(connection, `DESCRIBE ${target}`))
    return {
      ...table,
      columns: described.map(([name = '', type = '']) => ({ name, type })),
      notices: [...table.notices, ...notices],
      resume: null,
    }
  }
}
