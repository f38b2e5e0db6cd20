/** Counts the cells of a column by their kind, and finds the type that holds them all. */
import { isMissingMark } from '../columns/missing-marks.ts'
import type { Cell, CellKind } from './cells.ts'

/** `mark` is a text such as `n/a`, `cut` an integer that Excel may have cut to 15 digits. */
export type Finding = CellKind | 'mark' | 'cut'

export interface Tally {
  count: number
  /** The first cell. */
  readonly line: number
  readonly text: string
}

export type ColumnTally = Map<Finding, Tally>

const CUT_INTEGER = /^-?\d{16,}$/

export function countCell(column: ColumnTally, { kind, text }: Cell, line: number): void {
  const count = (finding: Finding): void => {
    const tally = column.get(finding)
    if (tally === undefined) column.set(finding, { count: 1, line, text })
    else tally.count++
  }
  count(kind === 'text' && isMissingMark(text) ? 'mark' : kind)
  if (kind === 'integer' && CUT_INTEGER.test(text)) count('cut')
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
const WITHOUT_VALUE: readonly Finding[] = ['mark', 'cut', 'error', 'formula']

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
