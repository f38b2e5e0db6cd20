/** One way to write values in text cells, and the tests whether a cell is written that way. */
import { sqlString } from '../../../sql/quoting.ts'

export type DecimalSign = '.' | ','

export interface CellFormat {
  readonly id: string
  /** The DuckDB type of a column whose cells all fit. VARCHAR explains why a column stays text. */
  readonly type: string
  /** A regular expression for a whole cell, the same in RE2 and JavaScript. */
  readonly pattern: string
  /** A further condition for a cell that matches the pattern. The cell comes without padding. */
  readonly test?: (cell: string) => boolean
  /**
   * An SQL condition, beyond the pattern, that only fitting cells meet. It spares most cells the
   * `test`. Without a `test`, it alone decides.
   */
  readonly check?: (cell: string) => string
  /** A faster SQL condition in place of pattern and `check`. It may miss cells that fit. */
  readonly shortcut?: (cell: string) => string
  /** Converts a cell that fits into SQL that casts to `type`. */
  readonly value: (cell: string) => string
  /** Ids of the wider formats, which every cell of this format also fits. */
  readonly within: readonly string[]
  /** The decimal sign that a column reveals when it fits this format and none of the other sign. */
  readonly decimal?: DecimalSign
  /** The strftime format of the date, for dates that are not written as in ISO 8601. */
  readonly date?: string
  /** Whether fitting cells may look like words rather than numbers or dates. */
  readonly mayBeWord?: true
  /** Whether the format describes cells that a configured type cuts. One such cell is enough. */
  readonly isCut?: true
}

export function padded(pattern: string): string {
  return ` *(?:${pattern}) *`
}

/** Matches a whole cell in linear time, also if the pattern may end in a run of spaces. */
export function paddedCell(pattern: string): RegExp {
  return new RegExp(`^ *(?:${pattern})(?:(?<! ) +)?$`)
}

const WHOLE_CELLS = new WeakMap<CellFormat, RegExp>()

export function wholeCell(format: CellFormat): RegExp {
  let whole = WHOLE_CELLS.get(format)
  if (whole === undefined) {
    whole = new RegExp(`^(?:${format.pattern})$`)
    WHOLE_CELLS.set(format, whole)
  }
  return whole
}

/** @param cell a cell without padding */
export function fits(format: CellFormat, cell: string): boolean {
  return wholeCell(format).test(cell) && (format.test?.(cell) ?? true)
}

export function matchesInSql(cell: string, pattern: string): string {
  return `regexp_full_match(${cell}, ${sqlString(pattern)})`
}

/**
 * Returns an SQL condition that only fitting cells meet. It uses CASE, which evaluates only what it
 * needs, whereas AND evaluates both sides.
 */
export function surelyFits({ pattern, test, check, shortcut }: CellFormat, cell: string): string {
  if (shortcut !== undefined) return shortcut(cell)
  if (check === undefined) return test === undefined ? matchesInSql(cell, pattern) : 'false'
  return `CASE WHEN ${matchesInSql(cell, pattern)} THEN ${check(cell)} ELSE false END`
}
