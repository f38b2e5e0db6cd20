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
const ORDERED_ROWS_MAX = 250_000
/** A copy takes one scan for each range. */
const ORDERED_RANGES_MAX = 200

/** Returns the ranges of files whose rows follow each other. */
export function placeRows(counts: readonly number[], start: number): RowRange[] {
  let end = start
  return counts.map((rows) => ({ start: (end += rows) - rows, rows }))
}

/**
 * Chooses the new order of the rows, and says where each range is then.
 * @param wanted the ranges to keep, in the order of their files
 */
export function arrangeRows(wanted: readonly RowRange[]): {
  readonly ranges: readonly RowRange[]
  readonly moved: (range: RowRange) => RowRange
} {
  const isCheap =
    wanted.reduce((sum, { rows }) => sum + rows, 0) <= ORDERED_ROWS_MAX &&
    joinRanges(wanted).length <= ORDERED_RANGES_MAX
  const ranges = isCheap ? wanted : wanted.toSorted((a, b) => a.start - b.start)
  const placed = placeRows(
    ranges.map(({ rows }) => rows),
    0,
  )
  const places = new Map(ranges.map((range, index) => [range, placed[index]]))
  return { ranges, moved: (range) => places.get(range) ?? range }
}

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
