/** Chooses how a column is read, given the formats that all its cells fit. */
import type { TableSettings } from '../../file-tables.ts'
import type { CellFormat, DecimalSign } from './cell-format.ts'
import { dateOrder } from './date-formats.ts'

/** The question that the cells of a column leave open. */
export type OpenQuestion = 'date order' | 'century' | 'decimal sign' | 'likely thousands' | 'code'

export interface Reading {
  /** The best format. Null when no format of a value fits. */
  readonly format: CellFormat | null
  readonly question: OpenQuestion | null
  /** Whether the format is too much of a guess for a column that could stay text. */
  readonly isGuess: boolean
}

/** Facts from the rest of the table that help to type a column. */
export interface ReadingHints {
  readonly settings: TableSettings
  /** The decimal sign that other columns reveal, or else the usual one for such files. */
  readonly sign: DecimalSign | null
  readonly hasOpenFile: boolean
  /** Whether other columns reveal the sign. */
  readonly isSignRevealed: boolean
  /** Whether most cells of a damaged column have the other sign. */
  readonly isSignDisputed: boolean
  /** Whether a fraction ends with a zero. */
  readonly isPadded: boolean
}

const sure = (format: CellFormat | null): Reading => ({ format, question: null, isGuess: false })

/** @param fitting the formats that all cells fit, in order of preference */
export function chooseReading(fitting: readonly CellFormat[], hints: ReadingHints): Reading {
  const values = fitting.filter(({ type }) => type !== 'VARCHAR')
  const [first] = values
  const has = (id: string): boolean => fitting.some((format) => format.id === id)
  if (first === undefined) return sure(null)
  if (first.date !== undefined) return readDates(first, values, hints)
  if (has('spaced code')) return { format: first, question: 'code', isGuess: true }
  if (first.decimal === undefined) return sure(first)
  if (has('network address') && hints.settings.decimal !== ',')
    return { format: first, question: 'code', isGuess: true }
  return readNumbers(first, values, hints, has('three decimals'))
}

function readDates(
  first: CellFormat,
  fitting: readonly CellFormat[],
  { settings: { dateFormat = '' }, hasOpenFile }: ReadingHints,
): Reading {
  // One setting serves columns with other separators, and with or without a time of day.
  const asked =
    fitting.find(({ date }) => date === dateFormat) ??
    fitting.find(({ date }) => date !== undefined && dateOrder(date) === dateOrder(dateFormat))
  const format = asked ?? first
  if (asked === undefined && format.date !== '%d.%m.%Y') {
    if (hasTwoOrders(fitting)) return { format, question: 'date order', isGuess: true }
    if (hasOpenFile) return { format, question: 'date order', isGuess: false }
  }
  const isCenturyOpen =
    format.date?.includes('%y') === true && (asked === undefined || !dateFormat.includes('%y'))
  return isCenturyOpen ? { format, question: 'century', isGuess: false } : sure(format)
}

/**
 * Reading 1.250 as 1250, or 1,250 as 1.25, needs proof in each file of the column, or the setting.
 * Reading 1.250 as it stands needs only that the file is one with decimal points. But beside 850
 * it is a doubt: a writer of three decimals would have written 850.000. So 1,250 beside 850 is
 * likely to be thousands, as it is where other columns reveal the sign.
 */
function readNumbers(
  first: CellFormat,
  fitting: readonly CellFormat[],
  { settings, sign, hasOpenFile, isSignRevealed, isSignDisputed, isPadded }: ReadingHints,
  hasFixedDecimals: boolean,
): Reading {
  const isProven = !hasTwoReadings(fitting)
  const format = isProven
    ? first
    : fitting.find(({ decimal }) => decimal === (settings.decimal ?? sign))
  if (format === undefined) return { format: first, question: 'decimal sign', isGuess: true }
  const mayBeThousands =
    !isProven && (isSignDisputed || (!hasFixedDecimals && (isPadded || !isSignRevealed)))
  const lacksProof = format.id.startsWith('grouped')
    ? !isProven || hasOpenFile
    : mayBeThousands || (format.decimal === ',' && hasOpenFile)
  const isAssumed = lacksProof && settings.decimal !== format.decimal
  const isLikely =
    format.id.startsWith('grouped') &&
    (isSignRevealed || (format.decimal === '.' && !hasFixedDecimals && !isSignDisputed))
  const question = isLikely ? 'likely thousands' : 'decimal sign'
  return isAssumed ? { format, question, isGuess: false } : sure(format)
}

/** The decimal sign of a column that fits formats of only one. */
export function revealedSign(fitting: readonly CellFormat[]): DecimalSign | null {
  const sign = fitting[0]?.decimal
  if (sign === undefined || fitting.some(({ id }) => id === 'network address')) return null
  return fitting.every(({ decimal = sign }) => decimal === sign) ? sign : null
}

function hasTwoOrders(fitting: readonly CellFormat[]): boolean {
  return (
    new Set(fitting.flatMap(({ date }) => (date === undefined ? [] : dateOrder(date)))).size > 1
  )
}

/** Whether the cells alone leave the order of day and month, or the decimal sign, open. */
export function hasTwoReadings(fitting: readonly CellFormat[]): boolean {
  if (fitting[0]?.date !== undefined) return hasTwoOrders(fitting)
  return fitting[0]?.decimal !== undefined && revealedSign(fitting) === null
}
