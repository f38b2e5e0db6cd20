/** Builds the key under which the result of a read is shared. */
import { isList, TypedValue, type QueryValue } from '../../../query-protocol/core/query-value.ts'

export interface ReadIdentity {
  readonly database: string
  readonly sql: string
  readonly parameters: readonly QueryValue[]
  /** '' if everyone may see the result; else the session or transaction with its own view. */
  readonly scope: string
}

const keyCharactersMax = 64 << 10
const digits = '0123456789abcdef'

/**
 * Returns equal keys exactly for equal reads: each part carries its type and length, so that no
 * part can pass for two. Null if the key would exceed 64 Ki characters, because keys are stored
 * whole.
 */
export function resultKey({ database, sql, parameters, scope }: ReadIdentity): string | null {
  if (sql.length > keyCharactersMax) return null
  let key = `${database.length}:${database}${scope.length}:${scope}${sql.length}:${sql}`
  for (const parameter of parameters) {
    const part = encode(parameter)
    if (part === null || key.length + part.length > keyCharactersMax) return null
    key += part
  }
  return key
}

/** Distinguishes what the engine does: −0 and 0, 1 and 1n, a number and its text. */
function encode(value: QueryValue): string | null {
  if (value === null) return 'z;'
  if (typeof value === 'boolean') return value ? 't;' : 'f;'
  if (typeof value === 'number') return Object.is(value, -0) ? 'n-0;' : `n${value};`
  if (typeof value === 'bigint') return `i${value};`
  if (typeof value === 'string') return `s${value.length}:${value}`
  if (isDate(value)) return `d${value.getTime()};`
  if (value instanceof TypedValue) {
    const part = encode(value.value)
    return part === null ? null : `y${value.type.length}:${value.type}${part}`
  }
  if (!(value instanceof Uint8Array))
    return isList(value)
      ? joined(`l${value.length}:`, value)
      : joined(`o${Object.keys(value).length}:`, Object.entries(value).flat())
  if (2 * value.length > keyCharactersMax) return null
  let hex = ''
  for (const byte of value) hex += `${digits.charAt(byte >> 4)}${digits.charAt(byte & 15)}`
  return `b${value.length}:${hex}`
}

/** The order of a struct's fields belongs to its type, so it is not normalised. */
function joined(head: string, values: readonly QueryValue[]): string | null {
  let key = head
  for (const value of values) {
    const part = encode(value)
    if (part === null || key.length + part.length > keyCharactersMax) return null
    key += part
  }
  return key
}

/** `Date` itself is a clock, which core must not use. A struct has no functions as fields. */
function isDate(value: object): value is Date {
  return 'getTime' in value && typeof value.getTime === 'function'
}
