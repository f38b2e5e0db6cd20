/**
 * Compares the numbers of cells with sums. Small numbers equal a sum by chance, so the result is a
 * count of equal digits.
 */
import { GAPS, UNICODE_MINUS } from '../words/tokens.ts'

/** A cell's number if its decimal sign is a point, and if it is a comma. NaN where it cannot be. */
export type Readings = readonly [number, number]

export interface Tally {
  readonly sums: Readings
  /** Counts the numbers other than zero. */
  readonly summands: number
  readonly negatives: number
}

export const NO_NUMBERS: Tally = { sums: [0, 0], summands: 0, negatives: 0 }
/** So many equal digits show a total if the row has other signs of one, and so many alone. */
export const DIGITS_MIN = 3
export const DIGITS_ALONE_MIN = 5
/** An ordinary number is hardly ever as large as the sum of so many others. */
export const OUTWEIGHED_MIN = 20
const CELL_LENGTH_MAX = 48
const AMOUNT = new RegExp(
  `^([^\\d.,]{0,6})([.,]?\\d[\\d.,${GAPS}]{0,40})(?:[^\\d.,${GAPS}]\\D{0,5})?$`,
)
/** Three digits behind a point may be thousands. */
const PLAIN_AMOUNT = /^-?\d+(?:\.(?:\d\d?|\d{4,}))?$/
const GAP = new RegExp(`[${GAPS}]`, 'g')
const MINUS = new RegExp(`[-(${UNICODE_MINUS}]`)

/** @param times -1 takes the number away */
export function plus({ sums, summands, negatives }: Tally, number: Readings, times = 1): Tally {
  return {
    sums: [sums[0] + times * number[0], sums[1] + times * number[1]],
    summands: summands + times,
    negatives: negatives + (number[0] < 0 || number[1] < 0 ? times : 0),
  }
}

/** Returns the tally of the numbers that were added after `start`. */
export function since(start: Tally, { sums, summands, negatives }: Tally): Tally {
  return {
    sums: [sums[0] - start.sums[0], sums[1] - start.sums[1]],
    summands: summands - start.summands,
    negatives: negatives - start.negatives,
  }
}

/** Whether a column has so many numbers of one sign that their sum is far from each of them. */
export function dwarfsItsNumbers({ summands, negatives }: Tally): boolean {
  return summands >= OUTWEIGHED_MIN && (negatives === 0 || negatives === summands)
}

/** Returns in how many significant digits a number equals a sum; 0 if it is another number. */
export function digitsOfSum(readings: Readings, tally: Tally): number {
  return Math.max(...readings.map((value, at) => equalDigits(value, tally.sums[at] ?? 0, tally)))
}

/** Takes amounts with a currency or a unit, too. These readings never reach a table. */
export function readingsOf(cell: string): Readings | null {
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

function equalDigits(value: number, sum: number, tally: Tally): number {
  const [significand = '', exponent] = Math.abs(value).toExponential().split('e')
  const digits = significand.replace('.', '').length
  const error = Math.abs(value - sum)
  if (error <= Math.abs(value) * 1e-9)
    return dwarfsItsNumbers(tally) ? Math.max(digits, DIGITS_MIN) : digits
  // Each summand may have been rounded for display, which costs the last digits.
  const unit = 10 ** Math.min(0, Number(exponent) - digits + 1)
  const tolerance = unit * Math.sqrt(tally.summands)
  const kept = Math.floor(Math.log10(Math.abs(value) / (2 * tolerance)))
  return error <= tolerance && kept >= DIGITS_MIN ? kept : 0
}
