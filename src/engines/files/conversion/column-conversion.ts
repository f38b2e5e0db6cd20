/** Counts the readings of a text column's cells. The counts are JSON, and grow with added rows. */
import type { TableSettings } from '../../file-tables.ts'
import { dateOrder } from '../columns/date-formats.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import { isShortestDouble } from '../columns/number-digits.ts'
import { DOUBLE_DIGITS } from '../columns/number-formats.ts'
import { isMoney, tidied } from '../words/tokens.ts'
import { type CellReading, keyOf } from './cell-readings.ts'
import { dateReadings } from './written-dates.ts'
import { numberReadings } from './written-numbers.ts'

/** The cells that have one reading. */
export interface Tally {
  rows: number
  /** The first different cells, and the reading of the very first. */
  readonly cells: string[]
  readonly example: CellReading
  mayBeCodes: boolean
  /** Whether all cells have only digits and points. */
  areBare: boolean
  hasTimes: boolean
  /** Whether a DOUBLE keeps the digits of each number. */
  areDoubles: boolean
  /** The most and the fewest digits before and after the decimal sign. */
  whole: number
  leastWhole: number
  scale: number
  leastScale: number
  /** Most digits of a fraction that ends with a zero. */
  paddedScale: number
}

export interface ColumnCounts {
  /** The rows that have a value; those with any date or time, with money, and with no reading. */
  readonly rows: Record<'all' | 'dates' | 'money' | 'misfits' | 'codes', number>
  readonly marks: string[]
  /** By the key of their reading. */
  readonly tallies: Record<string, Tally>
  /** The first different cells that have no reading, and those among them that look like codes. */
  readonly misfits: string[]
  readonly codes: string[]
  hasSureCode: boolean
  /** Those of the last date. The next one tries them first, because all languages take long. */
  languages: readonly string[]
  /** For two keys with a line break between them, a cell to which they give different values. */
  readonly rivals: Record<string, string>
}

const CELL_LENGTH_MAX = 100
const EXAMPLES_MAX = 16
/** Words after numbers may all differ, as the names of streets do. */
const TALLIES_MAX = 256
/** Spares the most common numbers the search for a date. */
const NO_DATE = /^-?\d+$|^\+|[\p{Sc}%]/u
/** These sort and compare rightly as text, as other codes do. */
const PERIOD_CODE = /^\d{4}[-/M]\d\d$|Q\d/
/** A leading zero, a phone number, a long postal code, or a time with too many digits. */
const SURE_CODE = /^0\d[\w -]*$|^\+[\d ]{7,}$|^\d{3,}-\d{4}$|:\d\d\.\d{7}/
/** Such as `A/5 21171`, `12b`, `10-19` and `1.2.3`. */
const CODE = /^\p{Lu}\P{Ll}*\d|^\d+ ?[a-dA-D]$|^\(?\d+(?:\)? ?-\d+|(?:[ ./)-]+\d+){2,})$/u

export function readingsOf(
  cell: string,
  settings: TableSettings,
  languages: readonly string[] = [],
): CellReading[] {
  if (cell.length > CELL_LENGTH_MAX) return []
  if (/^(?:true|false)$/i.test(cell)) return [{ kind: 'booleans', variant: '', value: cell }]
  if (!/\p{Nd}/u.test(cell)) return []
  const { decimal, dateFormat = '', convertText = false } = settings
  const plain = tidied(cell)
  const dates = NO_DATE.test(plain) ? [] : dateReadings(plain, dateOrder(dateFormat), languages)
  const isCode = dates.length > 0 && !convertText && PERIOD_CODE.test(plain)
  const marked = isCode ? dates.map((date) => ({ ...date, mayBeCode: true })) : dates
  return [...marked, ...numberReadings(plain, decimal)]
}

export function noCounts(): ColumnCounts {
  const rows = { all: 0, dates: 0, money: 0, misfits: 0, codes: 0 }
  return {
    rows,
    marks: [],
    tallies: {},
    misfits: [],
    codes: [],
    hasSureCode: false,
    languages: [],
    rivals: {},
  }
}

/** Counts a cell that stands in so many rows, and returns its readings. */
export function countCell(
  counts: ColumnCounts,
  cell: string,
  rows: number,
  settings: TableSettings,
): CellReading[] {
  if (cell.trim() === '' || isMissingMark(cell)) {
    if (!counts.marks.includes(cell.trim())) counts.marks.push(cell.trim())
    return []
  }
  const likely = readingsOf(cell, settings, counts.languages)
  const readings =
    likely.length > 0 || counts.languages.length === 0 ? likely : readingsOf(cell, settings)
  const [first] = readings
  counts.rows.all += rows
  if (first === undefined) countMisfit(counts, cell.slice(0, CELL_LENGTH_MAX), rows)
  else if (first.kind !== 'numbers') {
    counts.rows.dates += rows
    counts.languages = readings.map(({ variant }) => variant.split('/', 1)[0] ?? '')
  } else if (first.unit && isMoney(first.unit)) counts.rows.money += rows
  for (const [key, reading] of new Map(readings.map((one) => [keyOf(one), one]))) {
    if (key in counts.tallies || Object.keys(counts.tallies).length < TALLIES_MAX)
      countReading((counts.tallies[key] ??= newTally(reading)), reading, cell, rows)
    for (const other of readings)
      if (other.value !== reading.value)
        counts.rivals[`${key}\n${keyOf(other)}`] ??=
          `"${cell}" may mean ${reading.value} or ${other.value}`
    // JSON and workbooks write their real numbers with a point, also among texts with a comma.
    if (reading.variant === ',' && /^-?\d+\.\d{3}$/.test(cell))
      counts.rivals[`${key}\nreal`] ??= `"${cell}" may mean ${cell} or ${reading.value}`
  }
  return readings
}

function countMisfit(counts: ColumnCounts, cell: string, rows: number): void {
  counts.rows.misfits += rows
  addExample(counts.misfits, cell)
  counts.hasSureCode ||= SURE_CODE.test(cell)
  if (!CODE.test(cell)) return
  counts.rows.codes += rows
  addExample(counts.codes, cell)
}

function newTally(example: CellReading): Tally {
  const digits = { whole: 0, leastWhole: 99, scale: 0, leastScale: 99, paddedScale: 0 }
  return {
    rows: 0,
    cells: [],
    example,
    mayBeCodes: true,
    areBare: true,
    hasTimes: false,
    areDoubles: true,
    ...digits,
  }
}

function countReading(tally: Tally, reading: CellReading, cell: string, rows: number): void {
  tally.rows += rows
  addExample(tally.cells, cell)
  tally.mayBeCodes &&= reading.mayBeCode === true
  tally.areBare &&= /^[\d.]+$/.test(cell)
  tally.hasTimes ||= reading.kind === 'timestamps'
  if (reading.kind !== 'numbers') return
  tally.areDoubles &&= reading.value.length <= DOUBLE_DIGITS || isShortestDouble(reading.value)
  const [whole = '', fraction] = reading.value.replace('-', '').split('.')
  tally.whole = Math.max(tally.whole, whole.length)
  tally.leastWhole = Math.min(tally.leastWhole, whole.length)
  if (fraction === undefined) return
  tally.scale = Math.max(tally.scale, fraction.length)
  tally.leastScale = Math.min(tally.leastScale, fraction.length)
  if (fraction.endsWith('0')) tally.paddedScale = Math.max(tally.paddedScale, fraction.length)
}

function addExample(examples: string[], cell: string): void {
  if (examples.length < EXAMPLES_MAX && !examples.includes(cell)) examples.push(cell)
}
