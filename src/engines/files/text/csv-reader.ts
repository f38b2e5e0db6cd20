/** Calls DuckDB's CSV reader with detection off: it reads a text in the given dialect, or fails. */
import { sqlString } from '../../../sql/quoting.ts'
import { sqlPath } from '../sql-path.ts'
import { columnsWithEmptyTexts, type EmptyCells } from './empty-cells.ts'
import type { Dialect } from './text-records.ts'

export interface CsvText {
  readonly path: string
  /**
   * Whether the text is a clean copy, in which all rows end with a line feed. Other line ends must
   * be left to DuckDB, which takes the first that it sees, even in a cell.
   */
  readonly isCopy: boolean
  readonly dialect: Dialect
  readonly width: number
  readonly skipLines: number
  /** Whether a space after a delimiter belongs to no cell. */
  readonly isSpaced: boolean
  /** The longest line, if it is known. */
  readonly lineBytes?: number
}

const LINE_BYTES_MIN = 2 ** 21
/** A copy of one column has an empty second one, because DuckDB may skip a blank line. */
export const COPY_CELLS_MIN = 2
/** The dialect of clean copies. */
const COPY_DIALECT: Dialect = { delimiter: ',', quote: '"', escape: '"' }

/** Returns an SQL FROM item with the text columns c0, c1, …. */
export function csvSource(text: CsvText, emptyCells: EmptyCells): string {
  const cells = cellNames(text.width)
  const isPadded = text.isCopy && text.width < COPY_CELLS_MIN
  const written = isPadded ? cellNames(COPY_CELLS_MIN) : cells
  const { delimiter, quote, escape } = text.dialect
  const lineBytes = Math.max(LINE_BYTES_MIN, text.lineBytes ?? 0)
  const emptyTexts = columnsWithEmptyTexts(emptyCells)
  const quotedNulls = new Set(emptyCells.texts.filter((column) => !emptyTexts.has(column)))
  const hasEmptyTexts = emptyTexts.size > 0
  const options = [
    sqlPath(text.path),
    "auto_detect = false, compression = 'none', header = false, hive_partitioning = false, strict_mode = true",
    `delim = ${sqlString(delimiter)}, quote = ${sqlString(quote)}, escape = ${sqlString(escape)}`,
    `skip = ${text.skipLines}, max_line_size = ${lineBytes}`,
    // DuckDB's own buffer is a multiple of the longest line, which can exceed the memory limit.
    ...(lineBytes > LINE_BYTES_MIN ? [`buffer_size = ${lineBytes + LINE_BYTES_MIN}`] : []),
    // The parallel reader cannot find the start of a row within a long cell of many lines.
    ...(lineBytes > LINE_BYTES_MIN ? ['parallel = false'] : []),
    ...(text.isCopy ? ["new_line = '\\n'"] : []),
    ...(hasEmptyTexts ? ['allow_quoted_nulls = false'] : []),
    `columns = {${written.map((cell) => `${cell}: 'VARCHAR'`).join(', ')}}`,
  ]
  const columns = cells.map((cell, index) => {
    if (text.isSpaced && index > 0) return `nullif(ltrim(${cell}, ' '), '') AS ${cell}`
    return hasEmptyTexts && quotedNulls.has(index) ? `nullif(${cell}, '') AS ${cell}` : cell
  })
  const selected =
    text.isSpaced || (hasEmptyTexts && quotedNulls.size > 0) || isPadded ? columns.join(', ') : '*'
  return `(SELECT ${selected} FROM read_csv(${options.join(', ')}))`
}

/** Returns the description of a clean copy whose longest line has at most `lineBytes`. */
export function copyText(path: string, width: number, lineBytes: number): CsvText {
  const dialect = COPY_DIALECT
  return { path, dialect, width, skipLines: 0, isCopy: true, isSpaced: false, lineBytes }
}

export function cellNames(width: number): string[] {
  return Array.from({ length: width }, (_, index) => `c${index}`)
}
