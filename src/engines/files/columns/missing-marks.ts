/**
 * The marks that programs and people write for a missing value. They are nulls only among numbers,
 * dates, times or booleans: in a column of texts, `NA` may mean Namibia.
 */

/** `NaN` is not among them, because it is a value of a DOUBLE. */
export const MISSING_MARKS: readonly string[] = [
  ...['NA', 'na', 'N/A', 'n/a', 'N/a', 'N.A.', 'n.a.', '#N/A', '#NA', '<NA>', 'NaT'],
  ...['\\N', 'NULL', 'null', 'Null', '(null)', 'None', 'none', 'NONE', 'nil'],
  ...['-', '--', '\u2013', '\u2014', '?', '.', '..'],
]

const MARKS = new Set(MISSING_MARKS)

/** Whether a text is a mark for a missing value, with or without spaces around it. */
export function isMissingMark(text: string): boolean {
  return MARKS.has(withoutPadding(text))
}

/** Removes the spaces around a cell, but no tabs or line ends. */
export function withoutPadding(text: string): string {
  let start = 0
  let end = text.length
  while (text[start] === ' ') start++
  while (end > start && text[end - 1] === ' ') end--
  return text.slice(start, end)
}
