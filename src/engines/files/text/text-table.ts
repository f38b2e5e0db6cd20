/** Plans one table over the text columns of several files, and fills it. */
import duckdb from '@duckdb/node-bindings'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { isMissing } from '../columns/cell-formats.ts'
import { fileError } from '../file-error.ts'
import { FILE_COLUMN } from '../columns/partition-types.ts'
import { addPartitions, type SourceFiles } from './text-partitions.ts'
import { joinColumns } from '../columns/joined-columns.ts'
import type { TextSource } from './text-source.ts'
import { typeColumns, type TypedColumns } from '../columns/typed-columns.ts'
import type { ReadContext, SourceFile } from '../types.ts'
import { createReadStream } from 'node:fs'
import { allowsDecimalCommas, RecordSplitter } from './text-records.ts'
import { createDecoder } from '../../../base/files/text-encoding.ts'

export interface TablePlan extends TypedColumns {
  /** For each source, the value of each column in SQL. */
  readonly values: ReadonlyArray<readonly string[]>
}

export type PlannedSource = Pick<TextSource, 'layout' | 'evidence'>

/** Plans a table in which each source is one file. */
export function planTable(
  files: readonly SourceFile[],
  sources: readonly PlannedSource[],
  context: ReadContext,
): Promise<TablePlan> {
  return planSources(
    sources.map((facts, index) => ({ facts, files: files.slice(index, index + 1), differing: [] })),
    context,
  )
}

export async function planSources(
  parts: ReadonlyArray<SourceFiles & { readonly facts: PlannedSource }>,
  context: ReadContext,
): Promise<TablePlan> {
  const sources = parts.map(({ facts }) => facts)
  const stored = joinColumns(sources).filter(({ name }) => name !== FILE_COLUMN)
  const { columns, notices } = await addPartitions(stored, parts, context)
  const typed = typeColumns(
    columns.map(({ name }) => name),
    columns.map(({ evidence }) => evidence),
    context.settings,
    sources.some(({ layout }) => allowsDecimalCommas(layout.dialect)) ? null : '.',
  )
  const values = sources.map((_, source) =>
    typed.columns.map(({ value }, index) => {
      const cell = columns[index]?.cells[source] ?? null
      return cell === null ? 'NULL' : value(cell)
    }),
  )
  return { ...typed, notices: [...notices, ...typed.notices], values }
}

export async function createTable(
  { columns }: TypedColumns,
  { connection, target }: ReadContext,
): Promise<void> {
  const definitions = columns.map(({ name, type }) => `${sqlIdentifier(name)} ${type}`)
  await runStatement(connection, `CREATE TABLE ${target} (${definitions.join(', ')})`)
}

/** Adds the rows of one source, and returns their number. */
export async function insertRows(
  source: string,
  values: readonly string[],
  { connection, target }: ReadContext,
): Promise<number> {
  const sql = `INSERT INTO ${target} SELECT ${values.join(', ')} FROM ${source}`
  return duckdb.rows_changed(await duckdb.query(connection, sql))
}

/**
 * Explains why rows could not be inserted. Inferred types fit all cells; types from the settings
 * may not.
 */
export async function insertError(
  error: unknown,
  file: SourceFile,
  source: TextSource,
  { columns }: TypedColumns,
  values: readonly string[],
  { connection }: ReadContext,
): Promise<unknown> {
  if (readFailure(error).kind !== 'Conversion') return error
  for (const [index, { name, type }] of columns.entries()) {
    const value = values[index] ?? ''
    const cell = /\bc([0-9]+)\b/.exec(value)
    if (cell === null) continue
    const sql = `SELECT ${cell[0]} FROM ${source.sql} WHERE ${cell[0]} IS NOT NULL AND NOT ${isMissing(cell[0])} AND TRY(${value}) IS NULL LIMIT 1`
    const [[misfit] = []] = await strings(await duckdb.query(connection, sql))
    if (misfit === undefined) continue
    const line = await findLine(file.path, source, Number(cell[1]), misfit.trim())
    return fileError(
      { file: file.name, ...(line === null ? {} : { line }), column: name },
      `column ${name} has "${misfit.slice(0, 80)}", which is no ${type}.`,
      `Correct the cell, or change types.${name} of the table.`,
    )
  }
  return error
}

/** The line of the first row that has this cell in a column; null if it is not in the file. */
async function findLine(
  path: string,
  { layout, encoding }: Pick<TextSource, 'layout' | 'encoding'>,
  column: number,
  cell: string,
): Promise<number | null> {
  const decoder = createDecoder(encoding)
  const splitter = new RecordSplitter(layout.dialect, layout.names.length)
  const find = (text: string, isLast: boolean): number | undefined => {
    for (const records of splitter.batches(text, isLast))
      for (const { cells, line } of records)
        if (line > (layout.skipLines ?? 0) && cells[column]?.trim() === cell) return line
    return undefined
  }
  for await (const bytes of createReadStream(path)) {
    const line = find(decoder.decode(bytes as Buffer, { stream: true }), false)
    if (line !== undefined) return line
  }
  return find('', true) ?? null
}
