import { namesColumns, type TextRow } from '../header/header-evidence.ts'

const YEAR = /^(?:19|20)\d\d$/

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
  if (header.length > 1 && repeated.length * 2 >= header.length) return true
  const years = cells.filter((cell) => YEAR.test(cell)).map(Number)
  return (
    years.length >= Math.max(2, cells.filter((cell) => cell !== '').length - 1) &&
    years.slice(1).every((year, at) => Math.abs(year - (years[at] ?? 0)) === 1) &&
    !above.some((cell) => YEAR.test(cell))
  )
}
