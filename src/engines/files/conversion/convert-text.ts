/**
 * Applies the setting `convertText` to a table that a reader has made. It works on the columns that
 * the reader left as text, so that all kinds of files follow one rule and other settings win.
 */
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { runStatement, streamStrings, strings } from '../../duckdb/raw-database.ts'
import type { TableNotice } from '../../file-tables.ts'
import { isMissing } from '../columns/cell-formats.ts'
import { marksNotices } from '../columns/column-notices.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { sqlPath } from '../sql-path.ts'
import type { ReadContext, ReadTable, SourceFile } from '../types.ts'
import { ColumnConversion, readingsOf } from './column-conversion.ts'

/** The first cells tell a column of words from one whose owner expects a conversion. */
const SAMPLE_CELLS = 100
const LIKE_VALUE = /^[^\p{L}\d]*\d\P{L}*(?:\p{L}+\P{L}*)?$|^\p{L}+\P{L}*\d$/u
/** The kinds of notices that explain why a column is text. */
const ABOUT_TEXT = /-text$|^(?:ambiguous|mixed)-|^types-differ$/

interface Converted {
  readonly type: string
  /** A file of JSON lines with each distinct cell and its value. */
  readonly path: string
}

export async function convertText(
  files: readonly SourceFile[],
  read: ReadTable,
  context: ReadContext,
): Promise<ReadTable> {
  const { connection, target, settings, scratchDir } = context
  const partitions = new Set(files.flatMap((file) => Object.keys(file.partitions)))
  const texts = read.columns.filter(
    ({ name, type }) =>
      type === 'VARCHAR' && configuredType(name, settings) === null && !partitions.has(name),
  )
  if (texts.length === 0) return read
  const converted = new Map<string, Converted>()
  const notices: TableNotice[] = []
  // New lines can be appended only if each text column has a cell that keeps it text for good.
  let canResume = true
  for (const [at, { name }] of texts.entries()) {
    const cell = sqlIdentifier(name)
    const first = `SELECT ${cell} FROM ${target} WHERE NOT ${isMissing(cell)} LIMIT ${SAMPLE_CELLS}`
    const sample = (await strings(await duckdb.query(connection, first))).flat()
    const column = new ColumnConversion(settings)
    for (const text of sample) column.narrow(text)
    for await (const cells of distinctCells(cell, column, context))
      for (const text of cells) column.narrow(text)
    canResume &&= column.refusal !== null
    const path = join(scratchDir, `converted-${at}.jsonl`)
    for await (const cells of distinctCells(cell, column, context)) {
      const lines = cells.map(
        (text) => `${JSON.stringify({ text, value: column.convert(text) })}\n`,
      )
      await appendFile(path, lines.join(''))
    }
    const type = column.finish()
    if (type !== null) converted.set(name, { type, path })
    const values = sample.filter(
      (text) => LIKE_VALUE.test(text.slice(0, 80)) || readingsOf(text, settings).length > 0,
    )
    if (values.length * 2 >= sample.length || type !== null)
      notices.push(...noticesOf(name, column, files.length))
  }
  if (converted.size > 0) await replaceColumns(read, converted, context)
  // Any changed file can change a reading, so the rows of the other files cannot be kept.
  const { parts: _, ...whole } = read
  const kept = read.notices.filter(
    ({ column, kind }) => !(converted.has(column ?? '') && ABOUT_TEXT.test(kind)),
  )
  return {
    ...whole,
    columns: read.columns.map(({ name, type }) => ({
      name,
      type: converted.get(name)?.type ?? type,
    })),
    notices: [...kept, ...notices],
    resume: canResume ? read.resume : null,
  }
}

/** Yields cells until the column is refused. They are sorted, so that all nodes report the same. */
async function* distinctCells(
  cell: string,
  column: ColumnConversion,
  { connection, target, signal }: ReadContext,
): AsyncGenerator<string[]> {
  const isRefused = (): boolean => column.refusal !== null
  if (isRefused()) return
  const sql = `SELECT DISTINCT to_json(${cell})::VARCHAR FROM ${target} WHERE ${cell} IS NOT NULL ORDER BY 1`
  for await (const chunk of streamStrings(connection, sql)) {
    signal.throwIfAborted()
    // The connection takes no other query until the result is drained.
    if (!isRefused()) yield chunk.map(([json]) => JSON.parse(String(json)) as string)
  }
}

/** Keeps the order of the rows. A cell that its file of values lacks fails the read. */
async function replaceColumns(
  { columns }: ReadTable,
  converted: ReadonlyMap<string, Converted>,
  { connection, target }: ReadContext,
): Promise<void> {
  const joins: string[] = []
  const values = columns.map(({ name }, at) => {
    const found = converted.get(name)
    if (found === undefined) return `t.c${at} AS ${sqlIdentifier(name)}`
    joins.push(`LEFT JOIN read_ndjson(${sqlPath(found.path)}, hive_partitioning = false,
      columns = {text: 'VARCHAR', value: 'VARCHAR'}) v${at} ON v${at}.text = t.c${at}`)
    return `CASE WHEN t.c${at} IS DISTINCT FROM v${at}.text THEN error('a cell was not converted')
      ELSE CAST(v${at}.value AS ${found.type}) END AS ${sqlIdentifier(name)}`
  })
  await runStatement(
    connection,
    `CREATE OR REPLACE TABLE ${target} AS SELECT ${values.join(', ')}
     FROM (SELECT row_number() OVER (), * FROM ${target})
       t(place, ${columns.map((_, at) => `c${at}`).join(', ')})
     ${joins.join(' ')} ORDER BY t.place`,
  )
}

function noticesOf(
  column: string,
  { refusal, example, openCell, marks }: ColumnConversion,
  files: number,
): TableNotice[] {
  const notice = (kind: string, text: string, nextStep: string): TableNotice => {
    return { kind, message: `Column ${column} ${text}.`, nextStep, file: null, line: null, column }
  }
  const keep = `To keep the cells as text, set types.${column} of the table to VARCHAR.`
  const settle = 'Set decimal or dateFormat of the table if that decides it, or correct the cells.'
  if (refusal !== null)
    return [
      notice('not-converted', `stays text despite convertText: ${refusal}`, `${settle} ${keep}`),
    ]
  if (example === null) return []
  const { kind, unit = '', cell, value } = example
  const detail =
    kind === 'months' || kind === 'quarters'
      ? ', each as its first day'
      : unit && ` without the unit "${unit}"`
  const notices = [
    notice('converted-text', `was read as ${kind}${detail}: "${cell}" is ${value}`, keep),
    ...marksNotices(column, [...marks].sort(), false),
  ]
  if (files === 1 || openCell === null) return notices
  const open = `has cells with two readings, such as "${openCell}": all its files were taken to have one format`
  const doubt = notice(kind === 'numbers' ? 'ambiguous-numbers' : 'ambiguous-dates', open, settle)
  return [...notices, { ...doubt, isDoubt: true }]
}
