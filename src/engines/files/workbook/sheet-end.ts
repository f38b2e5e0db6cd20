/** Tells the last rows of a sheet's table from the remarks and totals below it. */
import { isOnlyTotal, looksLikeTotal } from '../text/total-row.ts'
import type { Cell, SheetRow } from './cells.ts'
import { cellTallies, type ColumnTally, hasValue, isMark } from './column-tally.ts'

/** The rows of a table so far. */
export interface RowsAbove {
  readonly header: SheetRow | null
  readonly count: number
  readonly tallies: ReadonlyMap<number, ColumnTally>
}

/** Fewer numbers equal their sum by chance too often. */
const SUMMANDS_MIN = 3

/**
 * Whether a row is no part of the table, should no other row follow it.
 * @param isSetOff whether an empty row separates it from the table
 */
export function mayBeFootnote(row: SheetRow, isSetOff: boolean, above: RowsAbove): boolean {
  const [leftmost, next] = above.header?.cells ?? []
  const [first, second] = row.cells
  if (leftmost === undefined || next === undefined || first?.kind !== 'text') return false
  if (second === undefined && isInNoColumn(first, above)) return true
  if (second === undefined && isSetOff)
    return first.column === leftmost.column || isAlwaysFilled(leftmost.column, above)
  if (!isAmongOtherKinds(first, above)) return isSetOff && mayBeHeader(row, above)
  return second === undefined || hasTotalLabel(row) || (isSetOff && mayBeHeader(row, above))
}

/** Whether a row has only texts, one of them in a column that has had none. */
export function mayBeHeader({ cells }: SheetRow, above: RowsAbove): boolean {
  return (
    cells.length > 1 &&
    cells.every(({ kind }) => kind === 'text') &&
    cells.some((cell) => isAmongOtherKinds(cell, above))
  )
}

/** @param above includes the row itself */
export function mayBeTotal(row: SheetRow, above: RowsAbove): boolean {
  const leftmost = above.header?.cells[0]?.column ?? 0
  const summands = above.count - 1
  const isSum = ({ column, text }: Cell): boolean => {
    const tallies = [...(above.tallies.get(column)?.values() ?? [])]
    const others = tallies.reduce((total, { sum }) => total + sum, -Number(text))
    return Math.abs(others - Number(text)) < Math.abs(others) * 1e-9
  }
  if (hasTotalLabel(row)) {
    const [label, ...others] = row.cells
    const isPlain =
      isOnlyTotal({ cells: [label?.text ?? ''] }) && others.every(({ kind }) => kind !== 'text')
    const hasGaps = row.cells.length < (above.header?.cells.length ?? 0)
    return isPlain || hasGaps || others.some((cell) => cell.kind === 'formula' || isSum(cell))
  }
  return (
    summands >= SUMMANDS_MIN &&
    row.cells[0]?.column !== leftmost &&
    isAlwaysFilled(leftmost, { ...above, count: summands }) &&
    row.cells.every(isSum)
  )
}

function hasTotalLabel({ cells }: SheetRow): boolean {
  return (
    looksLikeTotal({ cells: cells.map(({ text }) => text) }) &&
    cells.some(({ kind }) => kind === 'integer' || kind === 'number' || kind === 'formula')
  )
}

function isAmongOtherKinds(cell: Cell, { tallies }: RowsAbove): boolean {
  const findings = [...(tallies.get(cell.column)?.keys() ?? [])]
  return !isMark(cell) && findings.some(hasValue) && !findings.includes('text')
}

function isInNoColumn({ column }: Cell, { header, tallies }: RowsAbove): boolean {
  return !tallies.has(column) && header?.cells.every((name) => name.column !== column) === true
}

function isAlwaysFilled(column: number, { tallies, count }: RowsAbove): boolean {
  return cellTallies(tallies.get(column)).reduce((total, tally) => total + tally.count, 0) === count
}
