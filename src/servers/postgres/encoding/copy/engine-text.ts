/** Writes the values of COPY FROM STDIN as texts that DuckDB casts back to the same values. */
import type { PlainValue } from '../../../../query-protocol/core/query-value.ts'
import { toText } from '../../../../query-protocol/results/value-text.ts'
import { SessionError } from '../../engine-session/session-error.ts'
import type { TypeName, ValueType } from '../types.ts'

const DATED: ReadonlySet<TypeName> = new Set(['date', 'timestamp', 'timestamptz'])
const BYTE_TEXTS = Array.from({ length: 256 }, (_, byte) => {
  return `\\x${byte.toString(16).padStart(2, '0')}`
})

/** Leaves out the days that only some months have. */
const DAY = String.raw`\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])`
const MOMENT = String.raw`${DAY}[ T](?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d{1,6})?`

/**
 * The usual spellings of values, which mean the same to PostgreSQL and DuckDB. They pass as they
 * are, which saves parsing and writing them.
 */
export const COMMON_SPELLINGS: Readonly<Partial<Record<TypeName, RegExp>>> = {
  bool: /^(?:t|f|true|false)$/,
  int2: /^-?\d{1,4}$/,
  int4: /^-?\d{1,9}$/,
  int8: /^-?\d{1,18}$/,
  float4: /^-?\d{1,30}(?:\.\d{1,30})?$/,
  float8: /^-?\d{1,30}(?:\.\d{1,30})?$/,
  numeric: /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/,
  uuid: /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/,
  date: new RegExp(`^${DAY}$`),
  timestamp: new RegExp(`^${MOMENT}$`),
  timestamptz: new RegExp(String.raw`^${MOMENT}[+-]\d\d(?::\d\d)?$`),
}

/** @param type the type of the value, or of its items if it is an array */
export function engineText(type: TypeName, value: Exclude<PlainValue, null>): string {
  // ISO 8601 writes years after 9999 with a plus sign, which DuckDB refuses.
  if (typeof value === 'string')
    return value.startsWith('+') && DATED.has(type) ? value.slice(1) : value
  // String() would put each text into a cache of V8, and so burden the old generation.
  if (typeof value === 'number' && Number.isFinite(value) && value !== 0)
    return JSON.stringify(value)
  if (value instanceof Uint8Array) return blobText(value)
  if (!Array.isArray(value)) return toText(value)
  return `[${value.map((item: PlainValue) => itemText(type, item)).join(',')}]`
}

/**
 * Refuses a number with too many digits before the point, whose line DuckDB could not name.
 * @throws SessionError 22003
 */
export function checkPrecision({ name, isArray, typeModifier }: ValueType, text: string): void {
  if (name !== 'numeric' || isArray || typeModifier < 0) return
  const digitsMax = ((typeModifier - 4) >> 16) - ((typeModifier - 4) & 0xffff)
  if (text.length <= digitsMax) return
  const whole = /^-?([1-9]\d*)(?:\.\d+)?$/.exec(text)?.[1] ?? ''
  if (whole.length > digitsMax) throw new SessionError('22003', 'numeric field overflow')
}

function itemText(type: TypeName, item: PlainValue): string {
  if (item === null) return 'NULL'
  const text = engineText(type, item)
  return Array.isArray(item) ? text : `'${text.replaceAll(/['\\]/g, '\\$&')}'`
}

function blobText(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) text += BYTE_TEXTS[byte] as string
  return text
}
