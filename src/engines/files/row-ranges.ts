/** Places the rows of new files among those that a table has already. */

/** Rows by their position in a table, from 0. */
export interface RowRange {
  readonly start: number
  readonly rows: number
}

/**
 * Tables of up to this many rows are copied to keep the rows in the order of their files. In a
 * larger table that would cost more than the new file does, so its rows come last.
 */
export const ORDERED_ROWS_MAX = 250_000

/** Joins neighbours that follow each other in the table, and drops empty ranges. */
export function joinRanges(ranges: readonly RowRange[]): RowRange[] {
  const joined: RowRange[] = []
  for (const { start, rows } of ranges) {
    const last = joined.at(-1)
    if (last !== undefined && last.start + last.rows === start)
      joined[joined.length - 1] = { start: last.start, rows: last.rows + rows }
    else if (rows > 0) joined.push({ start, rows })
  }
  return joined
}

/** Returns the ranges of the first `rows` rows that no given range covers, in ascending order. */
export function gapsOf(ranges: readonly RowRange[], rows: number): RowRange[] {
  const gaps: RowRange[] = []
  let end = 0
  for (const range of [...ranges.toSorted((a, b) => a.start - b.start), { start: rows, rows: 0 }]) {
    if (range.start > end) gaps.push({ start: end, rows: range.start - end })
    end = Math.max(end, range.start + range.rows)
  }
  return gaps
}
