/** The rules for storing a value in a column that PostgreSQL has and DuckDB lacks. */

import type { ColumnField } from '../../../query-protocol/results/column-field.ts'
import { type DeclaredType, tooLong } from '../../../sql/schema/table.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { isPrintedAddress } from '../input/addresses.ts'
import { severalDimensions, unsupported } from '../input/input-errors.ts'
import { jsonbText } from '../input/json-reader.ts'
import { UNBOUNDED_NUMERIC } from '../types.ts'

/** Returns the text to store. @throws SessionError */
export type ColumnRule = (text: string) => string

/** Returns the rule for a column or for the items of an array; null if DuckDB needs none. */
export function columnRule(
  { layout, sqlType }: ColumnField,
  declared: DeclaredType | undefined,
): ColumnRule | null {
  if (layout.kind === 'decimal') {
    const fit = sqlType === UNBOUNDED_NUMERIC ? unboundedNumeric : roundedNumeric
    return (text) => fit(text, layout.precision - layout.scale, layout.scale)
  }
  if (/^(?:UBIGINT|U?HUGEINT|BIGNUM)$/.test(sqlType)) return wholeNumber
  if (layout.kind === 'list' || layout.kind === 'fixed-list') return nestedList
  const { name, size } = declared ?? {}
  if (name === 'jsonb') return jsonbText
  if (name === 'inet' || name === 'cidr' || name === 'macaddr')
    return (text) => printedAddress(name, text)
  if ((name === 'varchar' || name === 'bpchar') && size !== undefined)
    return (text) => fitted(text, name, size)
  return null
}

/** Clients see the widest integers as numeric, and DuckDB would round a fraction. */
function wholeNumber(text: string): string {
  const [, whole] = /^(-?\d+)(?:\.0*)?$/.exec(text) ?? []
  if (whole !== undefined) return whole
  throw unsupported('numeric', text, 'The column holds integers. Write a whole number.')
}

function unboundedNumeric(text: string, wholeDigits: number, scale: number): string {
  const [, whole] = /^-?(\d+)(?:\.\d+)?$/.exec(text) ?? []
  if (whole !== undefined && whole.length <= wholeDigits)
    return roundedNumeric(text, wholeDigits, scale)
  const limit = `A numeric without a precision has ${wholeDigits} digits and ${scale} decimals.`
  throw unsupported('numeric', text, `${limit} Declare numeric(precision, scale) for others.`)
}

/** Rounds halves away from zero. */
function roundedNumeric(text: string, wholeDigits: number, scale: number): string {
  if (text === 'NaN') throw unsupported('numeric', text, 'Use double precision, or NULL.')
  const [, sign, whole = '', fraction = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(text) ?? []
  const kept = fraction.padEnd(scale + 1, '0')
  const units = BigInt(whole + kept.slice(0, scale)) + (kept.charAt(scale) >= '5' ? 1n : 0n)
  if (sign === undefined || units >= 10n ** BigInt(wholeDigits + scale))
    throw new SessionError('22003', 'numeric field overflow')
  const digits = String(units).padStart(scale + 1, '0')
  return sign + (scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`)
}

/** A list of lists travels as JSON, and not as an array. */
function nestedList(text: string): string {
  if (text.trimStart().startsWith('{')) throw severalDimensions()
  return text
}

/** Cuts spaces beyond the length, and pads a `char(n)`. */
function fitted(text: string, type: string, size: number): string {
  if (type === 'varchar' && text.length <= size) return text
  const kept = Array.from(text.slice(0, 2 * size)).slice(0, size)
  const start = kept.join('')
  if (/[^ ]/.test(text.slice(start.length))) throw new SessionError('22001', tooLong(type, size))
  return type === 'bpchar' ? start + ' '.repeat(size - kept.length) : start
}

/** Addresses are stored as texts, so only the form that PostgreSQL prints is accepted. */
function printedAddress(type: 'inet' | 'cidr' | 'macaddr', text: string): string {
  if (isPrintedAddress(type, text)) return text
  throw unsupported(type, text, 'Write the address as PostgreSQL prints it.')
}
