/**
 * Reads single values of a parameter: numbers, bytes, dates and texts, each checked against its
 * engine type so that nothing is rounded or cut.
 */
import { parseJson } from '../../../base/json-fields.ts'
import duckdb from '@duckdb/node-bindings'
import { DuckDBTypeId, type DuckDBDecimalType, type DuckDBType } from '@duckdb/node-api'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { exactText, type TextKind } from './parameter-text.ts'
import { unfit, UnfitValue } from './unfit-value.ts'

interface IntegerRange {
  readonly min: bigint
  readonly max: bigint
  create(value: bigint): duckdb.Value
}

function signed(bits: bigint, create: (value: bigint) => duckdb.Value): IntegerRange {
  return { min: -(1n << (bits - 1n)), max: (1n << (bits - 1n)) - 1n, create }
}

function unsigned(bits: bigint, create: (value: bigint) => duckdb.Value): IntegerRange {
  return { min: 0n, max: (1n << bits) - 1n, create }
}

export const INTEGER_RANGES: Readonly<Partial<Record<DuckDBTypeId, IntegerRange>>> = {
  [DuckDBTypeId.TINYINT]: signed(8n, (value) => duckdb.create_int8(Number(value))),
  [DuckDBTypeId.SMALLINT]: signed(16n, (value) => duckdb.create_int16(Number(value))),
  [DuckDBTypeId.INTEGER]: signed(32n, (value) => duckdb.create_int32(Number(value))),
  [DuckDBTypeId.BIGINT]: signed(64n, (value) => duckdb.create_int64(value)),
  [DuckDBTypeId.HUGEINT]: signed(128n, (value) => duckdb.create_hugeint(value)),
  [DuckDBTypeId.UTINYINT]: unsigned(8n, (value) => duckdb.create_uint8(Number(value))),
  [DuckDBTypeId.USMALLINT]: unsigned(16n, (value) => duckdb.create_uint16(Number(value))),
  [DuckDBTypeId.UINTEGER]: unsigned(32n, (value) => duckdb.create_uint32(Number(value))),
  [DuckDBTypeId.UBIGINT]: unsigned(64n, (value) => duckdb.create_uint64(value)),
  [DuckDBTypeId.UHUGEINT]: unsigned(128n, (value) => duckdb.create_uhugeint(value)),
}

export function integer(type: DuckDBType, value: QueryValue, { min, max }: IntegerRange): bigint {
  let whole: bigint
  if (typeof value === 'bigint') whole = value
  else if (typeof value === 'number' && Number.isSafeInteger(value)) whole = BigInt(value)
  else if (typeof value === 'string' && /^-?[0-9]{1,39}$/.test(value)) whole = BigInt(value)
  else throw unfit(type, value)
  if (whole < min || whole > max)
    throw new UnfitValue(
      `is out of the range of ${type.toString()}`,
      `It takes ${min} to ${max}; name a wider type.`,
    )
  return whole
}

/** Returns a decimal's unscaled value. Surplus digits are refused, not rounded. */
export function unscaled(type: DuckDBDecimalType, value: QueryValue): bigint {
  const text =
    typeof value === 'bigint' || (typeof value === 'number' && Number.isSafeInteger(value))
      ? String(value)
      : value
  const match =
    typeof text === 'string' ? /^(-?)([0-9]{1,64})(?:\.([0-9]{1,64}))?$/.exec(text) : null
  if (match === null) throw unfit(type, value)
  const [, sign, whole, fraction = ''] = match
  const kept = fraction.replace(/(?<!0)0+$/, '')
  const digits = BigInt(`${whole}${kept.padEnd(type.scale, '0')}`)
  if (kept.length > type.scale || digits >= 10n ** BigInt(type.width))
    throw new UnfitValue(
      `does not fit ${type.toString()} without loss`,
      'Name a wider type, or round it first.',
    )
  return sign === '-' ? -digits : digits
}

export function real(type: DuckDBType, value: QueryValue): number {
  if (typeof value === 'number') return value
  if (
    typeof value === 'string' &&
    /^-?(?:(?:[0-9]{1,400}(?:\.[0-9]{0,400})?|\.[0-9]{1,400})(?:[eE][+-]?[0-9]{1,4})?|Infinity)$|^NaN$/.test(
      value,
    )
  )
    return Number(value)
  throw unfit(type, value)
}

/** Reads a blob: bytes, or the text that the CLI writes, `\x` and hexadecimal digits. */
export function bytes(type: DuckDBType, value: QueryValue): Uint8Array {
  if (value instanceof Uint8Array) return value
  if (typeof value === 'string' && /^\\x(?:[0-9a-fA-F]{2})*$/.test(value))
    return Buffer.from(value.slice(2), 'hex')
  throw unfit(type, value)
}

export function dateMs(value: Date): number {
  const ms = value.getTime()
  if (Number.isNaN(ms))
    throw new UnfitValue('is an invalid date', 'Check it before: its getTime() is NaN.')
  return ms
}

export function castableText(type: DuckDBType, value: QueryValue): string {
  const kind = TEXT_KINDS[type.typeId]
  const text =
    typeof value === 'string' ? (kind === undefined ? value : exactText(kind, value)) : null
  if (text === null) throw unfit(type, value)
  return text
}

/** Validates JSON, because the engine accepts any text when it casts a value to JSON. */
export function isJson(text: string): boolean {
  return parseJson(text) !== undefined
}

export const TEXT_KINDS: Readonly<Partial<Record<DuckDBTypeId, TextKind>>> = {
  [DuckDBTypeId.DATE]: { form: 'date' },
  [DuckDBTypeId.TIME]: { form: 'time', digits: 6 },
  [DuckDBTypeId.TIME_NS]: { form: 'time', digits: 9 },
  [DuckDBTypeId.TIME_TZ]: { form: 'zoned-time', digits: 6 },
  [DuckDBTypeId.TIMESTAMP_S]: { form: 'timestamp', digits: 0 },
  [DuckDBTypeId.TIMESTAMP_MS]: { form: 'timestamp', digits: 3 },
  [DuckDBTypeId.TIMESTAMP]: { form: 'timestamp', digits: 6 },
  [DuckDBTypeId.TIMESTAMP_NS]: { form: 'timestamp', digits: 9 },
  [DuckDBTypeId.TIMESTAMP_TZ]: { form: 'zoned-timestamp', digits: 6 },
  [DuckDBTypeId.TIMESTAMP_TZ_NS]: { form: 'zoned-timestamp', digits: 9 },
  [DuckDBTypeId.INTERVAL]: { form: 'interval' },
  [DuckDBTypeId.BIGNUM]: { form: 'integer' },
}
