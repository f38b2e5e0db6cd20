/** Widths and borders of a result's table. */
import type { ResultColumn } from '../../query-protocol/results/types.ts'

/** A text column keeps this width before the rows are shown as records instead. */
const textWidthMin = 8
/** Numeric types of DuckDB and PostgreSQL. Their values are never cut. */
const numeric =
  /^(?:U?(?:TINY|SMALL|BIG|HUGE)?INT|U?INTEGER|BIGNUM|DOUBLE(?: PRECISION)?|FLOAT|REAL|OID|(?:DECIMAL|NUMERIC)(?:\(.*\))?)$/i

export function isNumeric({ type }: ResultColumn): boolean {
  return numeric.test(type)
}

export interface ColumnNeed {
  readonly isNumeric: boolean
  readonly titleWidth: number
  /** Width of the widest value. */
  valueWidth: number
}

/**
 * Gives every column what it needs. If that exceeds the terminal, the widest texts and titles are
 * cut first, to one limit. Returns null if the columns have no room beside each other.
 */
export function columnWidths(
  columns: readonly ColumnNeed[],
  terminalColumns: number,
): readonly number[] | null {
  const room = terminalColumns - 3 * columns.length - 1
  const wanted = columns.map(({ titleWidth, valueWidth }) => Math.max(titleWidth, valueWidth))
  const least = columns.map((column, index) =>
    column.isNumeric ? column.valueWidth : Math.min(wanted[index] ?? 0, textWidthMin),
  )
  const within = (limit: number): number[] =>
    wanted.map((width, index) => Math.max(least[index] ?? 0, Math.min(width, limit)))
  const isFitting = (limit: number): boolean =>
    within(limit).reduce((sum, width) => sum + width, 0) <= room
  let highest = Math.max(0, ...wanted)
  if (isFitting(highest)) return wanted
  let lowest = 1
  if (!isFitting(lowest)) return null
  while (lowest < highest) {
    const middle = Math.ceil((lowest + highest) / 2)
    if (isFitting(middle)) lowest = middle
    else highest = middle - 1
  }
  return within(lowest)
}

/**
 * Draws the rule between two rows, whose column widths may differ. `above` is null at the top of
 * the table, and `below` at the bottom.
 */
export function ruleLine(above: readonly number[] | null, below: readonly number[] | null): string {
  const up = bordersOf(above)
  const down = bordersOf(below)
  const end = Math.max(...up, ...down)
  let line = ''
  for (let at = 0; at <= end; at++) {
    const side = at === 0 ? 'left' : at === end ? 'right' : 'middle'
    const form = up.has(at) ? (down.has(at) ? 'both' : 'up') : down.has(at) ? 'down' : 'none'
    line += corners[side][form]
  }
  return `${line}\n`
}

const corners = {
  left: { both: '├', up: '└', down: '┌', none: '─' },
  middle: { both: '┼', up: '┴', down: '┬', none: '─' },
  right: { both: '┤', up: '┘', down: '┐', none: '─' },
} as const

/** Positions of the vertical borders. */
function bordersOf(widths: readonly number[] | null): ReadonlySet<number> {
  let at = 0
  return new Set(widths === null ? [] : [0, ...widths.map((width) => (at += width + 3))])
}
