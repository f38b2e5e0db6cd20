/** Tells a remark below a table from a row that lacks its values. */
import { isMisfit, type RowFormats } from './row-formats.ts'
import type { TextRecord } from './text-records.ts'

const COMMENT = /^(?:#|--|\/\/|```|___|===)/
const NOTE = /^(?:[*†©(]|(?:sources?|notes?|quelle|hinweis|fuente|fonte|nota|bron)\b.*:)/i

/** Matches a name such as `Cy Miller`, which may begin a row and need not be a remark. */
export const NAME = /^\p{Lu}\p{Ll}[\p{L}'-]*(?: \p{Lu}[\p{L}'.-]*){0,2}$/u

export function isComment({ cells: [first = ''], quotes }: TextRecord): boolean {
  return quotes === 'none' && COMMENT.test(first)
}

/**
 * Whether a record is a remark, should no row follow it: one text, which commas may have divided,
 * and which does not continue the table.
 * @param isSetOff whether an empty line or another remark stands above it
 */
export function mayBeRemark(record: TextRecord, formats: RowFormats, isSetOff: boolean): boolean {
  const [first = '', ...others] = record.cells
  const rest = others.filter((cell) => cell.trim() !== '')
  if (record.cells.length < formats.length && isComment(record)) return true
  if (!/\p{L}/u.test(first) || !rest.every((cell) => cell.startsWith(' '))) return false
  if (NOTE.test(first)) return true
  const isProse = rest.length === 0 || rest.some((cell, at) => isMisfit(cell, formats[at + 1]))
  return isMisfit(first, formats[0]) ? isProse || first.includes(' ') : isProse && isSetOff
}
