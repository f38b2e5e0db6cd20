/** Copies the rows of a sheet to a file that DuckDB can read. */
import { open } from 'node:fs/promises'
import { sqlPath } from '../sql-path.ts'
import type { ReadContext } from '../types.ts'
import type { CellRange, SheetRow } from './cells.ts'
import { SheetSurvey, type SurveyedSheet } from './sheet-survey.ts'

/** A few cells that share a long text can make a sheet far larger than its file. */
const SHEET_BYTES_MAX = 2 ** 32
const DUCKDB_OBJECT_BYTES = 2 ** 24

export interface StagedSheet extends SurveyedSheet {
  /** The name of the workbook and the sheet. */
  readonly name: string
  /** An SQL FROM item with the column `line` and those that `stagedCell` names. */
  readonly source: string
}

export async function stageSheet(
  rows: (onMerged: (range: CellRange) => void) => AsyncIterable<readonly SheetRow[]>,
  name: string,
  path: string,
  context: ReadContext,
  leftOut: readonly number[] = [],
): Promise<StagedSheet> {
  const { settings, signal } = context
  const survey = new SheetSurvey(name, settings, leftOut)
  const file = await open(path, 'w', 0o600)
  let written = 0
  let longest = DUCKDB_OBJECT_BYTES
  const write = async (kept: readonly SheetRow[]): Promise<void> => {
    const bytes = Buffer.from(kept.map(stagedLine).join(''))
    written += bytes.length
    longest = Math.max(longest, bytes.length)
    if (written > SHEET_BYTES_MAX) throw new RangeError('its texts are too long for a table')
    await file.appendFile(bytes)
  }
  try {
    for await (const some of rows((range) => survey.addMerged(range))) {
      signal.throwIfAborted()
      await write(survey.push(some, false))
    }
    await write(survey.push([], true))
  } finally {
    await file.close()
  }
  const surveyed = survey.finish()
  // Totals show only after all rows.
  if (leftOut.length === 0 && surveyed.totals.length > 0)
    return await stageSheet(rows, name, path, context, surveyed.totals)
  const keys = surveyed.columns.flatMap(({ column }) => Object.values(stagedCell(column)))
  const types = ["line: 'BIGINT', filled: 'INTEGER[]'", ...keys.map((key) => `${key}: 'VARCHAR'`)]
  const [left, right] = [0, -1].map((at) => surveyed.columns.at(at)?.column ?? -1)
  const read = `read_json(${sqlPath(path)}, format = 'newline_delimited', hive_partitioning = false, maximum_object_size = ${longest}, columns = {${types.join(', ')}})`
  const source = `(FROM ${read} WHERE len([c FOR c IN filled IF c BETWEEN ${left} AND ${right}]) > 0)`
  return { ...surveyed, name, source }
}

function stagedLine({ line, cells }: SheetRow): string {
  let json = `{"line":${line},"filled":[${cells.map(({ column }) => column).join()}]`
  for (const { column, kind, text, shown } of cells) {
    const keys = stagedCell(column)
    if (text !== '')
      json += `,"${kind === 'text' ? keys.text : keys.value}":${JSON.stringify(text)}`
    if (shown !== undefined) json += `,"${keys.shown}":${JSON.stringify(shown)}`
  }
  return `${json}}\n`
}

/**
 * Names the SQL columns for a cell that is a text, another value, or shown with leading zeros. They
 * are separate because a CASE for each column costs DuckDB the square of their number.
 */
export function stagedCell(column: number): Readonly<Record<'text' | 'value' | 'shown', string>> {
  return { text: `t${column}`, value: `v${column}`, shown: `s${column}` }
}
