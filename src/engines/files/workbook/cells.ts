/** The value of a cell, by the type that the workbook gives it. */
import type { NumberMeaning } from './number-formats.ts'

export type CellKind =
  | 'text'
  | 'boolean'
  | 'integer'
  /** An integer that a floating-point number would round. */
  | 'long'
  | 'number'
  /** More digits than any of the others holds. */
  | 'digits'
  | 'date'
  | 'timestamp'
  | 'time'
  | 'duration'
  | 'error'
  /** A formula whose result was not saved. */
  | 'formula'

export interface Cell {
  /** From 0. */
  readonly column: number
  readonly kind: CellKind
  /** The value in a form that DuckDB can cast. Empty for errors and formulas. */
  readonly text: string
  /** A number as it looks in a format with leading zeros. */
  readonly shown?: string
  /** Whether a time has lost digits beyond milliseconds. */
  readonly isRounded?: true
}

export type CellValue = Omit<Cell, 'column'>

export interface SheetRow {
  /** From 1. */
  readonly line: number
  /** At least one, from left to right, and none that is empty. */
  readonly cells: readonly Cell[]
}

/** A rectangle of cells, counted as `line` and `column` are. */
export type CellRange = Readonly<Record<'top' | 'bottom' | 'left' | 'right', number>>

export const ERROR: CellValue = { kind: 'error', text: '' }

const TIME_KINDS: readonly CellKind[] = ['date', 'timestamp', 'time', 'duration']
const DAY_MS = 86_400_000
const DAY_ZERO_1900 = Date.UTC(1899, 11, 30)
const DAY_ZERO_1904 = Date.UTC(1904, 0, 1)
/** Excel counts a 29 February 1900, which never was. */
const FALSE_LEAP_DAY = 60
const DATE_MIN = Date.parse('0001-01-01')
const DATE_END = Date.UTC(10_000, 0, 1)
/** Nobody counts 27 years in hours: such a number is a date of which only the time is shown. */
const DURATION_DAYS_MAX = 10_000
/** Many programs store 15 digits of a date, which moves its time by less than this. */
const STORED_ERROR_MS = 0.006

/** @param stored the number as the workbook writes it */
export function numberValue(stored: string, meaning: NumberMeaning, is1904: boolean): CellValue {
  const value = Number(stored)
  if (!Number.isFinite(value)) return ERROR
  if (meaning === 'number') return plainNumber(stored, value)
  const cell = timeValue(stored, value, meaning, is1904)
  const ms = value * DAY_MS
  const isRounded =
    Math.abs(ms - Math.round(ms)) > STORED_ERROR_MS && TIME_KINDS.includes(cell.kind)
  return isRounded ? { ...cell, isRounded } : cell
}

function timeValue(
  stored: string,
  value: number,
  meaning: NumberMeaning,
  is1904: boolean,
): CellValue {
  const ms = Math.round(value * DAY_MS)
  const isWithinDay = ms >= 0 && ms < DAY_MS
  if (isWithinDay && (meaning === 'time' || (meaning === 'date' && !is1904)))
    return { kind: 'time', text: clockText(ms) }
  if (!Number.isSafeInteger(ms * 1000) && meaning === 'duration') return plainNumber(stored, value)
  if (meaning === 'duration' || (meaning === 'time' && Math.abs(value) < DURATION_DAYS_MAX))
    return { kind: 'duration', text: clockText(ms) }
  if (!is1904 && Math.floor(value) === FALSE_LEAP_DAY) return ERROR
  const isBeforeLeapDay = value >= 1 && value < FALSE_LEAP_DAY
  const time = ms + (is1904 ? DAY_ZERO_1904 : DAY_ZERO_1900 + (isBeforeLeapDay ? DAY_MS : 0))
  if (time < DATE_MIN || time >= DATE_END) return plainNumber(stored, value)
  return isoValue(new Date(time).toISOString())
}

function plainNumber(stored: string, value: number): CellValue {
  const text = String(value)
  if (text !== stored && /^-?[1-9]\d*$/.test(stored)) {
    const whole = BigInt(stored)
    return { kind: BigInt.asIntN(64, whole) === whole ? 'long' : 'digits', text: stored }
  }
  return { kind: Number.isInteger(value) && Math.abs(value) < 2 ** 63 ? 'integer' : 'number', text }
}

const ISO_DATE = /^(\d{4}-\d\d-\d\d)?T?(?:(\d\d:\d\d:\d\d)(\.\d{1,6})?)?Z?$/

/** Reads a date in ISO 8601, which some programs write instead of a number. */
export function isoValue(stored: string): CellValue {
  const [, day, clock, fraction = ''] = ISO_DATE.exec(stored) ?? []
  const time = clock === undefined ? undefined : clock + fraction.replace(/\.?(?<!0)0*$/, '')
  if (day === undefined)
    return time === undefined ? { kind: 'text', text: stored } : { kind: 'time', text: time }
  return time === undefined || time === '00:00:00'
    ? { kind: 'date', text: day }
    : { kind: 'timestamp', text: `${day} ${time}` }
}

/** Returns hours, minutes and seconds, such as `-40:00:00.250`. */
function clockText(ms: number): string {
  const size = Math.abs(ms)
  const hours = String(Math.floor(size / 3_600_000)).padStart(2, '0')
  const rest = new Date(size).toISOString().slice(-11, -1).replace('.000', '')
  return `${ms < 0 ? '-' : ''}${hours}${rest}`
}

/** Returns the reference that Excel shows, such as B7. */
export function cellReference(line: number, column: number): string {
  let letters = ''
  for (let rest = column + 1; rest > 0; rest = Math.floor((rest - 1) / 26))
    letters = String.fromCharCode(65 + ((rest - 1) % 26)) + letters
  return `${letters}${line}`
}
