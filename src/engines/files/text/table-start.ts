/** Finds the header and the first row of data below the titles, notes and units of a text. */
import { CELL_FORMATS, type CellFormat } from '../columns/cell-formats.ts'
import { matching } from '../columns/column-evidence.ts'
import { isBlank } from './dialect.ts'
import type { TextRecord } from './text-records.ts'
import { looksLikeTotal } from './total-row.ts'

/** Number of records from which the formats of the columns are inferred. */
const COMPARED_MAX = 50

export interface TableStart {
  readonly header: TextRecord | null
  /** Index of the first record with data; the number of records when there is none. */
  readonly first: number
  /** Records above the data, other than the header, that are not blank. */
  readonly passedOver: readonly TextRecord[]
}

/** @param hasHeader the setting `header` */
export function findTableStart(
  records: readonly TextRecord[],
  width: number,
  hasHeader?: boolean,
): TableStart {
  const filled = records.flatMap((record, index) => (isBlank(record) ? [] : [index]))
  const at = (position: number): TextRecord => records[filled[position] as number] as TextRecord
  const from = (header: number | null, first: number): TableStart => ({
    header: header === null ? null : at(header),
    first: filled[first] ?? records.length,
    passedOver: filled
      .slice(0, first)
      .flatMap((_, position) => (position === header ? [] : [at(position)])),
  })
  if (filled.length === 0 || hasHeader === false) return from(null, 0)
  if (hasHeader === true) return from(0, 1)
  const table = filled.map((_, position) => at(position))
  const reach = usualReach(table)
  const full = Math.max(
    0,
    table.findIndex((record) => reachOf(record) >= reach),
  )
  const below = (position: number): readonly TextRecord[] =>
    table.slice(position + 1, position + 1 + COMPARED_MAX)
  const isHeader = (position: number): boolean =>
    position >= 0 &&
    position < table.length &&
    looksLikeHeader(at(position), below(position), width)
  if (!isHeader(full)) {
    // A header may name fewer columns than the rows have.
    if (full > 0 && filledCells(at(full - 1)) > 1 && isHeader(full - 1)) return from(full - 1, full)
    return from(null, isHeader(full - 1) ? full : 0)
  }
  // Names of groups may stand above the names of their columns.
  const header =
    filledCells(at(full)) < filledCells(table[full + 1] ?? at(full)) &&
    hasFormats(below(full + 1), width) &&
    isHeader(full + 1)
      ? full + 1
      : full
  const units = table[header + 1]
  const hasUnits = units !== undefined && looksLikeUnits(units, below(header + 1), width)
  return from(header, header + (hasUnits ? 2 : 1))
}

/** The number of the last column with a value. */
function reachOf({ cells }: TextRecord): number {
  return cells.findLastIndex((cell) => cell.trim() !== '') + 1
}

function filledCells({ cells }: TextRecord): number {
  return cells.filter((cell) => cell.trim() !== '').length
}

/** The last column with a value in most records. */
function usualReach(records: readonly TextRecord[]): number {
  const counts = new Map<number, number>()
  for (const record of records) {
    const reach = reachOf(record)
    counts.set(reach, (counts.get(reach) ?? 0) + 1)
  }
  return [...counts].reduce((a, b) => (b[1] > a[1] || (b[1] === a[1] && b[0] > a[0]) ? b : a))[0]
}

/** Returns the formats of each column, ignoring totals and remarks; null for text or no cells. */
export function columnFormats(
  records: readonly TextRecord[],
  width: number,
): Array<readonly CellFormat[] | null> {
  const rows = records.filter(
    (record) => !looksLikeTotal(record) && (record.cells.length > 1 || width === 1),
  )
  return Array.from({ length: width }, (_, index) => {
    const cells = rows.map(({ cells }) => cells[index] ?? '').filter((cell) => cell.trim() !== '')
    const formats = cells.length === 0 ? [] : matching(CELL_FORMATS, cells)
    return formats.length === 0 ? null : formats
  })
}

function hasFormats(records: readonly TextRecord[], width: number): boolean {
  return columnFormats(records, width).some((formats) => formats !== null)
}

/** Whether a cell stands out from the numbers or dates below it, or all is text. */
function looksLikeHeader(
  { cells }: TextRecord,
  below: readonly TextRecord[],
  width: number,
): boolean {
  const formats = columnFormats(below, width)
  const written = cells.flatMap((cell, index) => (cell.trim() === '' ? [] : [{ cell, index }]))
  const compared = written.filter(({ index }) => formats[index] !== null && index < width)
  const fitting = compared.filter(
    ({ cell, index }) => matching(formats[index] ?? [], [cell]).length > 0,
  )
  // Columns of numbers may be named 2023, 2024 and so on.
  if (fitting.length > 0)
    return (
      fitting.every(({ cell }) => /^ *(?:19|20)[0-9]{2} *$/.test(cell)) &&
      (fitting.length < compared.length || areConsecutive(fitting.map(({ cell }) => Number(cell))))
    )
  if (compared.length > 0 || below.length > 0) return true
  return written.every(({ cell }) => matching(CELL_FORMATS, [cell]).length === 0)
}

function areConsecutive(years: readonly number[]): boolean {
  return years.length > 1 && years.every((year, index) => year === (years[0] ?? 0) + index)
}

/** Whether a record is a row of units, such as `,kg,€`, between the header and the data. */
function looksLikeUnits(
  { cells }: TextRecord,
  below: readonly TextRecord[],
  width: number,
): boolean {
  const formats = columnFormats(below, width)
  return (
    cells.some((cell) => cell.trim() === '') &&
    cells.every(
      (cell, index) =>
        cell.trim() === '' || (formats[index] !== null && /^[^0-9]{1,12}$/.test(cell)),
    )
  )
}
