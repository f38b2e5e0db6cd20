/** Counts the cells of a column by their kind, and finds the type that holds them all. */
import { isMissingMark } from '../columns/missing-marks.ts'
import type { Cell, CellKind } from './cells.ts'

/** `mark` is a text such as `n/a`, `cut` an integer that Excel may have cut to 15 digits. */
export type Finding = CellKind | 'mark' | 'cut'

export interface Tally {
  count: number
  /** The sum of the cells, if they are numbers; otherwise 0. */
  sum: number
  /** The first cell. */
  readonly line: number
  readonly text: string
  /** The different marks, without blank cells. */
  marks?: Set<string>
}

export type ColumnTally = Map<Finding, Tally>

const CUT_INTEGER = /^-?\d{16,}$/

/** Whether a cell is a text that stands for no value among numbers or dates. */
export function isMark({ kind, text }: Cell): boolean {
  return kind === 'text' && (text.trim() === '' || isMissingMark(text))
}

export function countCell(column: ColumnTally, cell: Cell, line: number): void {
  const { kind, text } = cell
  const count = (finding: Finding): void => {
    let tally = column.get(finding)
    if (tally === undefined) column.set(finding, (tally = { count: 0, sum: 0, line, text }))
    tally.count++
    if (finding === 'mark' && text.trim() !== '') (tally.marks ??= new Set()).add(text.trim())
    if (finding === 'integer' || finding === 'number') tally.sum += Number(text)
  }
  count(isMark(cell) ? 'mark' : kind)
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
