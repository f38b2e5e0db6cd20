/** Counts the cells of a column by their kind, and finds the type that holds them all. */
import { DISTINCT_MAX } from '../columns/cell-examples.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import type { Cell, CellKind } from './cells.ts'

/**
 * `mark` is a text such as `n/a`, `cut` an integer that Excel may have cut to 15 digits, `padded` a
 * number that is shown with leading zeros, `rounded` a time with digits beyond milliseconds.
 */
export type Finding = CellKind | 'mark' | 'cut' | 'padded' | 'rounded'

export interface Tally {
  count: number
  /** The first cell. */
  readonly line: number
  readonly text: string
  /** The first different cells that are not blank. */
  readonly distinct: Set<string>
}

export type ColumnTally = Map<Finding, Tally>

const CUT_INTEGER = /^-?\d{16,}$/

/** Whether a cell is a text that stands for no value among numbers or dates. */
export function isMark({ kind, text }: Cell): boolean {
  return kind === 'text' && (text.trim() === '' || isMissingMark(text))
}

export function countCell(column: ColumnTally, cell: Cell, line: number): void {
  const { kind, shown } = cell
  const count = (finding: Finding, text = cell.text): void => {
    let tally = column.get(finding)
    if (tally === undefined)
      column.set(finding, (tally = { count: 0, line, text, distinct: new Set() }))
    tally.count++
    if (tally.distinct.size < DISTINCT_MAX && text.trim() !== '')
      tally.distinct.add(text.trim().slice(0, 80))
  }
  count(isMark(cell) ? 'mark' : kind)
  if (kind === 'integer' && CUT_INTEGER.test(cell.text)) count('cut')
  if (cell.isRounded === true) count('rounded')
  if (shown !== undefined && /^\D*0\D*\d/.test(shown)) count('padded', shown)
}

/** The tallies that count each cell of a column once. */
export function cellTallies(column: ColumnTally | undefined): Tally[] {
  return [...(column ?? [])].flatMap(([finding, tally]) =>
    finding === 'cut' || finding === 'padded' || finding === 'rounded' ? [] : [tally],
  )
}

/** Each type with the kinds that it holds exactly, the narrowest first. */
const TYPES: ReadonlyArray<readonly [string, readonly Finding[]]> = [
  ['BOOLEAN', ['boolean']],
  ['BIGINT', ['integer', 'long']],
  ['DOUBLE', ['number', 'integer']],
  ['DATE', ['date']],
  ['TIMESTAMP', ['timestamp', 'date']],
  ['TIME', ['time']],
  ['INTERVAL', ['duration', 'time']],
]
const WITHOUT_VALUE: readonly Finding[] = ['mark', 'cut', 'padded', 'rounded', 'error', 'formula']

export function hasValue(finding: Finding): boolean {
  return !WITHOUT_VALUE.includes(finding)
}

export function typeOf(findings: readonly Finding[]): string {
  const kinds = findings.filter(hasValue)
  const type = TYPES.find(([, held]) => kinds.every((kind) => held.includes(kind)))?.[0]
  return kinds.length === 0 || type === undefined ? 'VARCHAR' : type
}

/** The kind of the values of a type; `text` for a type that no cell has by itself. */
export function kindOfType(type: string): Finding {
  return TYPES.find(([name]) => name === type)?.[1][0] ?? 'text'
}
