/** Decides from all values of a text column whether it has exactly one reading. */
import type { TableSettings } from '../../file-tables.ts'
import { dateOrder } from '../columns/date-formats.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import { DECIMAL_DIGITS_MAX, DOUBLE_DIGITS } from '../columns/number-formats.ts'
import { mayBracketsNegate, tidied } from '../words/tokens.ts'
import { type CellReading, keyOf } from './cell-readings.ts'
import { dateReadings } from './written-dates.ts'
import { numberReadings } from './written-numbers.ts'

const CELL_LENGTH_MAX = 100
const BIGINT_DIGITS = 18
const TYPES = {
  dates: 'DATE',
  months: 'DATE',
  quarters: 'DATE',
  times: 'TIME',
  timestamps: 'TIMESTAMP',
  instants: 'TIMESTAMP WITH TIME ZONE',
}

export function readingsOf(
  cell: string,
  { decimal, dateFormat = '' }: TableSettings,
): CellReading[] {
  if (cell.length > CELL_LENGTH_MAX || !/\d/.test(cell)) return []
  const plain = tidied(cell)
  return [...dateReadings(plain, dateOrder(dateFormat)), ...numberReadings(plain, decimal)]
}

/** Explains why a cell has no reading. */
function misfitReason(cell: string): string {
  const shown = `"${cell.slice(0, CELL_LENGTH_MAX)}"`
  if (/^ *[<>≤≥~]|\d\+$/.test(cell)) return `${shown} is a bound or an estimate, not a value`
  if (/^ *\([^\d\n\r]*\d.*\) *$/.test(cell) && !mayBracketsNegate(cell))
    return `the brackets of ${shown} may be a minus or a remark`
  if (/^\P{L}?(?<!\d)0\d+\D*$/u.test(cell)) return `${shown} would lose its leading zero`
  return `${shown} is not a number with a plain unit, a time, or a date with a full year`
}

/** The values go through `narrow`, and then once more through `convert`. */
export class ColumnConversion {
  readonly marks = new Set<string>()
  /** Why the column stays text; null while it may convert. */
  refusal: string | null = null
  example: (CellReading & { readonly cell: string }) | null = null
  /** A cell with two readings, between which only other cells decide. */
  openCell: string | null = null
  readonly #settings: TableSettings
  #keys: ReadonlySet<string> | null = null
  /** The last cell that ruled out a reading. */
  #witness = ''
  #mayBeCodes = true
  #mayBeVersions = true
  #whole = 0
  #scale = 0
  #paddedScale = 0
  #leastScale = Infinity

  constructor(settings: TableSettings) {
    this.#settings = settings
  }

  /** Rules out the readings that the cell does not have. */
  narrow(cell: string): void {
    if (this.refusal !== null) return
    if (cell.trim() === '' || isMissingMark(cell)) {
      this.marks.add(cell.trim())
      return
    }
    const readings = readingsOf(cell, this.#settings)
    const keys = new Set(readings.map(keyOf).filter((key) => this.#keys?.has(key) ?? true))
    if (readings.length === 0) this.refusal = misfitReason(cell)
    else if (keys.size === 0)
      this.refusal = `"${this.#witness}" and "${cell}" differ in unit, format or language`
    if (keys.size !== this.#keys?.size) this.#witness = cell
    this.#keys = keys
  }

  /** Returns the value on which the remaining readings agree, or null for a missing value. */
  convert(cell: string): string | null {
    const all = readingsOf(cell, this.#settings)
    const [reading, ...others] = all.filter((each) => this.#keys?.has(keyOf(each)))
    if (reading === undefined) return null
    const { value, kind, variant } = reading
    const rival = others.find((other) => other.value !== value)
    if (rival !== undefined) this.refusal ??= `"${cell}" may mean ${value} or ${rival.value}`
    // JSON and workbooks write their real numbers with a point, also among texts with a comma.
    if (variant === ',' && /^-?\d+\.\d{3}$/.test(cell))
      this.refusal ??= `"${cell}" may mean ${cell} or ${value}`
    if (all.some((other) => other.kind === kind && other.value !== value)) this.openCell ??= cell
    this.example ??= { ...reading, cell }
    this.#mayBeCodes &&= reading.mayBeCode === true
    this.#mayBeVersions &&= /^[\d.]+$/.test(cell)
    if (kind === 'numbers') this.#measure(value)
    return value
  }

  /** Returns the type that holds all converted values, or null if the column stays text. */
  finish(): string | null {
    if (this.example === null) return null
    const { kind, cell } = this.example
    const digits = this.#whole + this.#scale
    if (this.#mayBeCodes || (this.#mayBeVersions && this.#paddedScale > this.#leastScale))
      this.refusal ??= `cells such as "${cell}" may be codes or versions`
    if (digits > DECIMAL_DIGITS_MAX) this.refusal ??= 'no type of numbers keeps all its digits'
    if (this.refusal !== null) return null
    if (kind !== 'numbers') return TYPES[kind]
    if (this.#scale === 0) return digits <= BIGINT_DIGITS ? 'BIGINT' : 'HUGEINT'
    return digits <= DOUBLE_DIGITS ? 'DOUBLE' : `DECIMAL(${DECIMAL_DIGITS_MAX},${this.#scale})`
  }

  #measure(number: string): void {
    const [whole = '', fraction] = number.replace('-', '').split('.')
    this.#whole = Math.max(this.#whole, whole.length)
    if (fraction === undefined) return
    this.#scale = Math.max(this.#scale, fraction.length)
    this.#leastScale = Math.min(this.#leastScale, fraction.length)
    if (fraction.endsWith('0')) this.#paddedScale = Math.max(this.#paddedScale, fraction.length)
  }
}
