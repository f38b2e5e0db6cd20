/**
 * Adds up the columns of a table, to tell whether its last row is a total. Small numbers equal a
 * sum by chance, so the fewer digits agree, the more a row must look like a total in other ways.
 */
import { GAPS, UNICODE_MINUS } from '../words/tokens.ts'
import { hasTotalWord } from './total-row.ts'

type Cells = ReadonlyArray<string | null | undefined>

/** A cell's number if its decimal sign is a point, and if it is a comma. NaN where it cannot be. */
type Readings = readonly [number, number]

interface Tally {
  readonly sums: [number, number]
  /** Counts the numbers other than zero. */
  summands: number
  negatives: number
}

/** Its own tally is that of all rows. */
interface Column extends Tally {
  /** The rows with a word for a total, and those without. */
  readonly named: Tally
  readonly unnamed: Tally
  /** The rows since the last one with such a word. */
  section: Tally
  /** Whether a row with such a word has added up its section. */
  hasSubtotal: boolean
  /** The largest magnitude in each reading. */
  readonly largest: [number, number]
  filled: number
  texts: number
  lastNumber: number
}

interface LastNumber {
  readonly column: Column
  readonly readings: Readings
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
/** Each level of subtotals counts the rows once more. */
const MULTIPLES = [2, 3, 4]
const MULTIPLE_MAX = Math.max(...MULTIPLES)
const CELL_LENGTH_MAX = 48
const LABEL_LENGTH_MAX = 200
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

  /** Whether the last row adds up the others, some of which may be subtotals. */
  get endsWithTotal(): boolean {
    const [numbers, isNamed] = [this.#lastNumbers(), this.#hasWord()]
    return this.#addsUpAll(numbers, isNamed) || addsUpBesideSubtotals(numbers, isNamed)
  }

  #addsUpAll(numbers: readonly LastNumber[], isNamed: boolean): boolean {
    const sums = numbers.flatMap(({ column, readings }) => {
      // The third of 1, 2, 3 is more likely the number of its row.
      const isCounter = column.summands === 2 && column.sums[0] === 3 && column.lastNumber === 2
      if (isCounter || column.summands < (isNamed ? 2 : SUMMANDS_MIN)) return []
      const digits = digitsOfSum(readings, column)
      return digits > 0 ? [digits] : []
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
    const outweighs = ({ column, readings }: LastNumber): boolean =>
      readings.some((value, at) => {
        const multiple = exceedsEach(value, at, column) ? MULTIPLE_MAX : 1
        return multiple * Math.abs(value) >= Math.abs(column.sums[at] ?? 0)
      })
    const known = numbers.filter(({ column }) => dwarfsItsNumbers(column))
    const large = known.filter(outweighs).length
    if (large > 0 && 2 * large >= known.length) return true
    const isMarked = this.#hasWord() || (this.#rowsAbove >= OUTWEIGHED_MIN && this.#hasGap())
    return isMarked && (large > 0 || known.length < numbers.length)
  }

  #addAbove(row: Cells): void {
    this.#rowsAbove++
    const isNamed = row.some(isLabelOfTotal)
    for (let at = 0; at < row.length; at++) {
      const cell = row[at]
      if (cell === null || cell === undefined || cell === '') continue
      const column = (this.#columns[at] ??= emptyColumn())
      column.filled++
      if (isText(column)) continue
      const readings = readingsOf(cell)
      if (readings === null) column.texts++
      else addNumber(column, readings, isNamed)
    }
    if (isNamed)
      for (let at = 0; at < row.length; at++) {
        const column = this.#columns[at]
        if (column !== undefined && column.section.summands > 0) column.section = emptyTally()
      }
  }

  /** Returns the last row's numbers other than zero, with the columns above them. */
  #lastNumbers(): LastNumber[] {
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

function emptyTally(): Tally {
  return { sums: [0, 0], summands: 0, negatives: 0 }
}

function emptyColumn(): Column {
  return {
    ...emptyTally(),
    named: emptyTally(),
    unnamed: emptyTally(),
    section: emptyTally(),
    hasSubtotal: false,
    largest: [0, 0],
    filled: 0,
    texts: 0,
    lastNumber: 0,
  }
}

function isLabelOfTotal(cell: Cells[number]): boolean {
  return typeof cell === 'string' && cell.length <= LABEL_LENGTH_MAX && hasTotalWord(cell)
}

/** Several sums are tried, so more digits must agree, unless an earlier subtotal was right. */
function addsUpBesideSubtotals(numbers: readonly LastNumber[], isNamed: boolean): boolean {
  const sums = numbers
    .map((number) => ({ ...number, digits: digitsBesideSubtotals(number, isNamed) }))
    .filter(({ digits }) => digits > 0)
  if (sums.some(({ digits }) => digits >= DIGITS_ALONE_MIN)) return true
  const isProven = sums.some(({ column }) => column.hasSubtotal)
  const digits = sums.reduce((all, sum) => all + sum.digits, 0)
  if (isNamed && isProven) return sums.length === numbers.length || digits >= 2
  const digitsMin = isNamed || isProven ? DIGITS_MIN : DIGITS_ALONE_MIN
  return 2 * sums.length >= numbers.length && digits >= digitsMin
}

/** Returns in how many digits a number equals any sum that a table with subtotals may end with. */
function digitsBesideSubtotals({ column, readings }: LastNumber, isNamed: boolean): number {
  const { named, unnamed, section, hasSubtotal } = column
  const parts = named.summands === 0 ? [] : [named, unnamed, ...(isNamed ? [section] : [])]
  const summandsMin = hasSubtotal || isNamed ? 2 : SUMMANDS_MIN
  const tallies = parts.filter(({ summands }) => summands >= summandsMin)
  if (isNamed && hasSubtotal && section.summands === 1) tallies.push(section)
  // Equal numbers add up to a multiple of each, and 1, 2, 3, 4 to twice the next.
  const hasBothSigns = column.negatives > 0 && column.negatives < column.summands
  if (hasBothSigns || readings.some((value, at) => exceedsEach(value, at, column)))
    for (const multiple of MULTIPLES.filter((each) => column.summands > 2 * each))
      tallies.push({ ...column, sums: [column.sums[0] / multiple, column.sums[1] / multiple] })
  return Math.max(0, ...tallies.map((tally) => digitsOfSum(readings, tally)))
}

function exceedsEach(value: number, reading: number, { largest }: Column): boolean {
  return Math.abs(value) > (largest[reading] ?? 0)
}

function isText({ texts, summands }: Column): boolean {
  return texts > summands + TEXTS_MAX
}

/** Whether a column has so many numbers of one sign that their sum is far from each of them. */
function dwarfsItsNumbers({ summands, negatives }: Tally): boolean {
  return summands >= OUTWEIGHED_MIN && (negatives === 0 || negatives === summands)
}

function addNumber(column: Column, readings: Readings, isNamed: boolean): void {
  const [byPoint, byComma] = readings
  if (byPoint === 0 || byComma === 0) return
  addTo(column, readings)
  addTo(isNamed ? column.named : column.unnamed, readings)
  if (!isNamed) addTo(column.section, readings)
  else if (column.section.summands >= 2)
    column.hasSubtotal ||= digitsOfSum(readings, column.section) > 0
  column.largest[0] = Math.max(column.largest[0], Math.abs(byPoint))
  column.largest[1] = Math.max(column.largest[1], Math.abs(byComma))
  column.lastNumber = byPoint
}

function addTo(tally: Tally, [byPoint, byComma]: Readings): void {
  tally.sums[0] += byPoint
  tally.sums[1] += byComma
  tally.summands++
  if (byPoint < 0 || byComma < 0) tally.negatives++
}

function digitsOfSum(readings: Readings, tally: Tally): number {
  return Math.max(...readings.map((value, at) => equalDigits(value, tally.sums[at] ?? 0, tally)))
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
function equalDigits(value: number, sum: number, tally: Tally): number {
  const [significand = '', exponent] = Math.abs(value).toExponential().split('e')
  const digits = significand.replace('.', '').length
  const error = Math.abs(value - sum)
  if (error <= Math.abs(value) * 1e-11)
    return dwarfsItsNumbers(tally) ? Math.max(digits, DIGITS_MIN) : digits
  // Each summand may have been rounded for display, which costs the last digits.
  const unit = 10 ** Math.min(0, Number(exponent) - digits + 1)
  const tolerance = unit * Math.sqrt(tally.summands)
  const kept = Math.floor(Math.log10(Math.abs(value) / (2 * tolerance)))
  return error <= tolerance && kept >= DIGITS_MIN ? kept : 0
}
