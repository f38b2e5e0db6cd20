/** Reads negative numbers in accountants' brackets, or with the minus sign of Unicode. */
import { GAPS, UNICODE_MINUS as MINUS } from '../words/tokens.ts'
import { matchesInSql, padded, paddedCell } from './cell-format.ts'

const DIGITS = `[.,]?[0-9][0-9.,${GAPS}]*`
export const OTHER_MINUS = `[(]${DIGITS}[)]|${MINUS}${DIGITS}(?:[eE][-+${MINUS}]?[0-9]+)?|${DIGITS}[eE]${MINUS}[0-9]+`
const HAS_OTHER_MINUS = paddedCell(OTHER_MINUS)
const SIGNS = new RegExp(`[(${MINUS}]`, 'g')

/** Writes such a number with the minus sign of ASCII, and leaves any other cell as it is. */
export function withPlainMinus(cell: string): string {
  return HAS_OTHER_MINUS.test(cell) ? cell.replaceAll(SIGNS, '-').replace(')', '') : cell
}

export function withPlainMinusSql(cell: string): string {
  return `CASE WHEN ${matchesInSql(cell, padded(OTHER_MINUS))} THEN translate(${cell}, '(${MINUS})', '--') ELSE ${cell} END`
}
