/** The formats of the first rows, by which a header, a row and a remark are told apart. */
import { CELL_FORMATS, type CellFormat } from '../columns/cell-formats.ts'
import { matching } from '../columns/column-evidence.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import type { TextRecord } from './text-records.ts'
import { looksLikeTotal } from './total-row.ts'

/** The formats of each column; null for text or no values. */
export type RowFormats = ReadonlyArray<readonly CellFormat[] | null>

const ROWS_MAX = 200
const ROWS_MIN = 3
/** Wide tables are judged by fewer rows. */
const CELLS_MAX = 10_000

/** Whether a cell is neither blank nor a mark such as NA. */
export function hasValue(cell: string): boolean {
  return cell.trim() !== '' && !isMissingMark(cell)
}

/** Finds the formats of the first rows, ignoring totals. */
export function findFormats(records: readonly TextRecord[], width: number): RowFormats {
  const count = Math.max(ROWS_MIN, Math.min(ROWS_MAX, Math.floor(CELLS_MAX / width)))
  const rows = records
    .slice(0, count)
    .filter((record) => records.length === 1 || !looksLikeTotal(record))
  return Array.from({ length: width }, (_, index) => {
    const cells = rows.map((row) => row.cells[index] ?? '').filter(hasValue)
    const formats = cells.length === 0 ? [] : matching(CELL_FORMATS, cells)
    return formats.length === 0 ? null : formats
  })
}

/** Whether a cell has a value, and another format than its column of numbers or dates. */
export function isMisfit(cell: string, formats: RowFormats[number] | undefined): boolean {
  if (formats === null || formats === undefined || !hasValue(cell)) return false
  return !formats.some((format) => matching([format], [cell]).length > 0)
}
