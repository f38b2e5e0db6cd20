/** Tells the last rows of a sheet's table from the remarks and totals below it. */
import { looksLikeTotal } from '../text/total-row.ts'
import type { Cell, SheetRow } from './cells.ts'
import { cellTallies, type ColumnTally, hasValue, isMark } from './column-tally.ts'

/** The rows of a table so far. */
export interface RowsAbove {
  readonly header: SheetRow | null
  readonly count: number
  readonly tallies: ReadonlyMap<number, ColumnTally>
}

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

/** Whether a last row looks like a total, whatever its numbers are. */
export function mayBeTotal(row: SheetRow, { header }: RowsAbove): boolean {
  const hasGaps = row.cells.length < (header?.cells.length ?? 0)
  return hasTotalLabel(row) && (hasGaps || row.cells.some(({ kind }) => kind === 'formula'))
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
