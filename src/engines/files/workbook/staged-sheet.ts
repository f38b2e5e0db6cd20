/** Copies the rows of a sheet to a file that DuckDB can read. */
import { open } from 'node:fs/promises'
import { sqlPath } from '../sql-path.ts'
import type { ReadContext } from '../types.ts'
import type { SheetRow } from './cells.ts'
import { SheetSurvey, type SurveyedSheet } from './sheet-survey.ts'

/** A few cells that share a long text can make a sheet far larger than its file. */
const SHEET_BYTES_MAX = 2 ** 32
const DUCKDB_OBJECT_BYTES = 2 ** 24

export interface StagedSheet extends SurveyedSheet {
  /** The name of the workbook and the sheet. */
  readonly name: string
  /** An SQL FROM item with the columns `line` and `cells`. */
  readonly source: string
}

export async function stageSheet(
  rows: AsyncIterable<readonly SheetRow[]>,
  name: string,
  path: string,
  { settings, signal }: ReadContext,
): Promise<StagedSheet> {
  const survey = new SheetSurvey(name, settings)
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
    for await (const some of rows) {
      signal.throwIfAborted()
      await write(survey.push(some, false))
    }
    await write(survey.push([], true))
  } finally {
    await file.close()
  }
  const surveyed = survey.finish()
  const isInTable = surveyed.columns.map(({ column }) => `cells[${column + 1}]`)
  const read = `read_json(${sqlPath(path)}, format = 'newline_delimited', hive_partitioning = false, maximum_object_size = ${longest}, columns = {line: 'BIGINT', cells: 'VARCHAR[]'})`
  const source = `(FROM ${read} WHERE coalesce(${[...isInTable, 'NULL'].join(', ')}) IS NOT NULL)`
  return { ...surveyed, name, source }
}

/** Each cell begins with `t` for a text, `v` for another value, or `n` for none. */
function stagedLine({ line, cells }: SheetRow): string {
  const staged: string[] = []
  for (const { column, kind, text } of cells)
    staged[column] = (kind === 'text' ? 't' : text === '' ? 'n' : 'v') + text
  return `${JSON.stringify({ line, cells: staged })}\n`
}

/** SQL for the cell of a column if it is a text, and if it is another value; otherwise null. */
export function stagedCell(column: number): { readonly text: string; readonly value: string } {
  const cell = `cells[${column + 1}]`
  const ofKind = (letter: string): string =>
    `CASE WHEN starts_with(${cell}, '${letter}') THEN substr(${cell}, 2) END`
  return { text: ofKind('t'), value: ofKind('v') }
}
