import { namesColumns, type TextRow } from '../header/header-evidence.ts'

const YEAR = /^(?:19|20)\d\d$/
const RECENT_YEAR = /^20[1-3]\d$/

/**
 * Whether a row below an empty line may head another table, although its cells fit their columns:
 * it repeats half of the first header, counts years where the row above has none, or is spelled
 * like names of columns and unlike the rows above.
 */
export function resemblesHeader(
  cells: readonly string[],
  header: readonly string[],
  rowsAbove: readonly TextRow[],
): boolean {
  if (namesColumns(cells, rowsAbove)) return true
  const above = rowsAbove.at(-1)?.cells ?? []
  const repeated = cells.filter(
    (cell, at) => cell !== '' && cell === header[at] && cell !== above[at],
  )
  return (header.length > 1 && repeated.length * 2 >= header.length) || countsYears(cells, above)
}

/** Whether a row has successive years and at most one other cell, beside a row without years. */
export function countsYears(cells: readonly string[], beside: readonly string[]): boolean {
  const years = cells.filter((cell) => YEAR.test(cell)).map(Number)
  const yearsMin = cells.some((cell) => RECENT_YEAR.test(cell)) ? 1 : 2
  return (
    years.length >= Math.max(yearsMin, cells.filter((cell) => cell !== '').length - 1) &&
    years.slice(1).every((year, at) => Math.abs(year - (years[at] ?? 0)) === 1) &&
    !beside.some((cell) => /^\d{4}$/.test(cell) && (years.length === 1 || YEAR.test(cell)))
  )
}
