/**
 * Adds up the columns of a table, to tell whether its last row is a total. Small numbers equal a
 * sum by chance, so the fewer digits agree, the more a row must look like a total in other ways.
 */
import { GAPS, UNICODE_MINUS } from '../words/tokens.ts'
import { hasTotalWord } from './total-row.ts'

type Cells = ReadonlyArray<string | null | undefined>

/** A cell's number if its decimal sign is a point, and if it is a comma. NaN where it cannot be. */
type Readings = readonly [number, number]

interface Column {
  readonly sums: [number, number]
  /** Counts the numbers other than zero. */
  summands: number
  negatives: number
  filled: number
  texts: number
  lastNumber: number
}

/** Without a word for it, fewer numbers equal their sum by chance too often. */
const SUMMANDS_MIN = 3
/** So many equal digits show a total if half of the row's numbers are sums, and so many alone. */
const DIGITS_MIN = 3
const DIGITS_ALONE_MIN = 5
/** An ordinary number is hardly ever as large as the sum of so many others. */
const OUTWEIGHED_MIN = 20
/** A column with so many more texts than numbers is no longer added up. */
const TEXTS_MAX = 16
const CELL_LENGTH_MAX = 48
const AMOUNT = new RegExp(
  `^([^\\d.,]{0,6})([.,]?\\d[\\d.,${GAPS}]{0,40})(?:[^\\d.,${GAPS}]\\D{0,5})?$`,
)
/** Three digits behind a point may be thousands. */
const PLAIN_AMOUNT = /^-?\d+(?:\.(?:\d\d?|\d{4,}))?$/
const GAP = new RegExp(`[${GAPS}]`, 'g')
const MINUS = new RegExp(`[-(${UNICODE_MINUS}]`)

export class ColumnSums {
  readonly #columns: Column[] = []
  #rowsAbove = 0
  #last: Cells | null = null

  add(row: Cells): void {
    if (this.#last !== null) this.#addAbove(this.#last)
    this.#last = row
  }

  /** Whether the last row adds up the others. */
  get endsWithTotal(): boolean {
    const numbers = this.#lastNumbers()
    const isNamed = this.#hasWord()
    const sums = numbers.flatMap(({ column, readings }) => {
      // The third of 1, 2, 3 is more likely the number of its row.
      const isCounter = column.summands === 2 && column.sums[0] === 3 && column.lastNumber === 2
      if (isCounter || column.summands < (isNamed ? 2 : SUMMANDS_MIN)) return []
      const digits = readings.map((value, at) => equalDigits(value, column.sums[at] ?? 0, column))
      return digits.some((count) => count > 0) ? [Math.max(...digits)] : []
    })
    if (sums.length === 0) return false
    const digits = sums.reduce((all, count) => all + count, 0)
    const isWhole = sums.length === numbers.length
    if (isNamed) return isWhole || digits >= 2
    if (Math.max(...sums) >= DIGITS_ALONE_MIN) return true
    if (2 * sums.length < numbers.length) return false
    return digits >= DIGITS_MIN || (this.#hasGap() && (isWhole || digits >= 2))
  }

  /** Whether the last row may be a total, if further rows stand above those that were added. */
  get mayEndWithTotal(): boolean {
    const numbers = this.#lastNumbers()
    const outweighs = ({ column, readings }: (typeof numbers)[number]): boolean =>
      readings.some((value, at) => Math.abs(value) >= Math.abs(column.sums[at] ?? 0))
    const known = numbers.filter(({ column }) => dwarfsItsNumbers(column))
    const large = known.filter(outweighs).length
    if (large > 0 && 2 * large >= known.length) return true
    const isMarked = this.#hasWord() || (this.#rowsAbove >= OUTWEIGHED_MIN && this.#hasGap())
    return isMarked && (large > 0 || known.length < numbers.length)
  }

  #addAbove(row: Cells): void {
    this.#rowsAbove++
    for (let at = 0; at < row.length; at++) {
      const cell = row[at]
      if (cell === null || cell === undefined || cell === '') continue
      const column = (this.#columns[at] ??= emptyColumn())
      column.filled++
      if (isText(column)) continue
      const readings = readingsOf(cell)
      if (readings === null) column.texts++
      else addNumber(column, readings)
    }
  }

  /** Returns the last row's numbers other than zero, with the columns above them. */
  #lastNumbers(): Array<{ readonly column: Column; readonly readings: Readings }> {
    return (this.#last ?? []).flatMap((cell, at) => {
      const [column, readings] = [this.#columns[at] ?? emptyColumn(), readingsOf(cell ?? '')]
      return readings === null || readings.includes(0) || isText(column) ? [] : { column, readings }
    })
  }

  #hasWord(): boolean {
    return (this.#last ?? []).some((cell) => hasTotalWord(cell ?? ''))
  }

  /** Whether the last row is the first to leave a column empty. */
  #hasGap(): boolean {
    return this.#columns.some(({ filled }, at) => filled === this.#rowsAbove && !this.#last?.[at])
  }
}

function emptyColumn(): Column {
  return { sums: [0, 0], summands: 0, negatives: 0, filled: 0, texts: 0, lastNumber: 0 }
}

function isText({ texts, summands }: Column): boolean {
  return texts > summands + TEXTS_MAX
}

/** Whether a column has so many numbers of one sign that their sum is far from each of them. */
function dwarfsItsNumbers({ summands, negatives }: Column): boolean {
  return summands >= OUTWEIGHED_MIN && (negatives === 0 || negatives === summands)
}

function addNumber(column: Column, [byPoint, byComma]: Readings): void {
  if (byPoint === 0 || byComma === 0) return
  column.sums[0] += byPoint
  column.sums[1] += byComma
  column.summands++
  if (byPoint < 0 || byComma < 0) column.negatives++
  column.lastNumber = byPoint
}

/** Takes amounts with a currency or a unit, too. These readings never reach a table. */
function readingsOf(cell: string): Readings | null {
  if (cell.length > CELL_LENGTH_MAX) return null
  if (PLAIN_AMOUNT.test(cell)) {
    const value = Number(cell)
    return [value, cell.includes('.') ? NaN : value]
  }
  const text = cell.trim()
  const [, prefix = '', written] = AMOUNT.exec(text) ?? []
  // Letters that touch the digits make a code, such as A7 or PO-12.
  if (written === undefined || /\p{L}[-_#]?$/u.test(prefix)) return null
  const digits = written.replace(GAP, '')
  const sign = MINUS.test(prefix) || text.endsWith('-') ? -1 : 1
  const byPoint = sign * Number(digits.replace(/,(?=\d\d,|\d{3}(?!\d))/g, ''))
  const byComma = sign * Number(digits.replace(/\.(?=\d{3}(?!\d))/g, '').replace(',', '.'))
  return Number.isNaN(byPoint) && Number.isNaN(byComma) ? null : [byPoint, byComma]
}

/** Returns in how many significant digits a number equals a sum; 0 if it is another number. */
function equalDigits(value: number, sum: number, column: Column): number {
  const [significand = '', exponent] = Math.abs(value).toExponential().split('e')
  const digits = significand.replace('.', '').length
  const error = Math.abs(value - sum)
  if (error <= Math.abs(value) * 1e-11)
    return dwarfsItsNumbers(column) ? Math.max(digits, DIGITS_MIN) : digits
  // Each summand may have been rounded for display, which costs the last digits.
  const unit = 10 ** Math.min(0, Number(exponent) - digits + 1)
  const tolerance = unit * Math.sqrt(column.summands)
  const kept = Math.floor(Math.log10(Math.abs(value) / (2 * tolerance)))
  return error <= tolerance && kept >= DIGITS_MIN ? kept : 0
}
