/** Reads negative numbers in accountants' brackets, or with the minus sign of Unicode. */
import { matchesInSql, padded } from './cell-format.ts'
import { GAPS } from './number-formats.ts'

const DIGITS = `[.,]?[0-9][0-9.,${GAPS}]*`
export const OTHER_MINUS = `[(]${DIGITS}[)]|\u2212${DIGITS}(?:[eE][-+\u2212]?[0-9]+)?|${DIGITS}[eE]\u2212[0-9]+`
const HAS_OTHER_MINUS = new RegExp(`^(?:${padded(OTHER_MINUS)})$`)

/** Writes such a number with the minus sign of ASCII, and leaves any other cell as it is. */
export function withPlainMinus(cell: string): string {
  return HAS_OTHER_MINUS.test(cell) ? cell.replaceAll(/[(\u2212]/g, '-').replace(')', '') : cell
}

export function withPlainMinusSql(cell: string): string {
  return `CASE WHEN ${matchesInSql(cell, padded(OTHER_MINUS))} THEN translate(${cell}, '(\u2212)', '--') ELSE ${cell} END`
}
