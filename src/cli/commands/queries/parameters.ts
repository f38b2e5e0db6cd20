import { parseJson } from '../../../base/json-fields.ts'
import {
  typed,
  type PlainValue,
  type QueryValue,
} from '../../../query-protocol/core/query-value.ts'
import { MeshError } from '../../../base/errors.ts'

/**
 * Reads the value of a `--param`. A JSON number, true, false, null or quoted string has its JSON
 * meaning, and anything else is a text: `5` is a number, `"5"` and `five` are texts. Whole numbers
 * beyond 2^53 keep every digit.
 *
 * A type after `::` applies as in SQL: `12.340::DECIMAL(18,3)`, `2024-05-06::DATE`,
 * `[1, 2]::BIGINT[]`, `null::DATE`. Only known types count, so `fe80::1` is a text. To keep a text
 * such as `fe80::date`, quote it as in JSON.
 *
 * @throws MeshError ERR_OPTION_INVALID for a list, struct, map or union that is not JSON
 */
export function parseParameter(text: string): QueryValue {
  const at = text.lastIndexOf('::')
  const type = at < 0 ? '' : text.slice(at + 2)
  return isTypeName(type) ? typed(type, typedValue(text.slice(0, at), type)) : untyped(text)
}

function untyped(text: string): QueryValue {
  if (/^-?(?:0|[1-9]\d*)$/.test(text)) {
    const value = Number(text)
    return Number.isSafeInteger(value) ? value : BigInt(text)
  }
  const parsed = parseJson(text)
  return parsed === undefined || (typeof parsed === 'object' && parsed !== null)
    ? text
    : (parsed as QueryValue)
}

/** Type names of DuckDB and PostgreSQL. */
const TYPE_NAMES: ReadonlySet<string> = new Set(
  `BOOLEAN, BOOL, TINYINT, SMALLINT, INTEGER, INT, BIGINT, HUGEINT, UTINYINT, USMALLINT, UINTEGER, UBIGINT, UHUGEINT, BIGNUM, FLOAT, REAL, DOUBLE, DOUBLE PRECISION, DECIMAL, NUMERIC, VARCHAR, TEXT, JSON, JSONB, BLOB, BYTEA, BIT, UUID, DATE, TIME, TIME_NS, TIME WITH TIME ZONE, TIME WITHOUT TIME ZONE, TIMETZ, INTERVAL, TIMESTAMP, TIMESTAMP_S, TIMESTAMP_MS, TIMESTAMP_NS, TIMESTAMP WITH TIME ZONE, TIMESTAMP WITHOUT TIME ZONE, TIMESTAMPTZ, TIMESTAMPTZ_NS, STRUCT, MAP, UNION, ENUM`.split(
    ', ',
  ),
)
const TYPE = /^([A-Za-z_]+(?: [A-Za-z]+)*)(\(.*\))?((?:\[\d*\])*)$/s

function isTypeName(text: string): boolean {
  const words = TYPE.exec(text)?.[1]
  return words !== undefined && TYPE_NAMES.has(words.toUpperCase())
}

function typedValue(text: string, type: string): PlainValue {
  if (text === 'null') return null
  const isNested = type.endsWith(']') || /^(?:STRUCT|MAP|UNION)\b/i.test(type)
  if (!isNested && !text.startsWith('"')) return text
  try {
    return JSON.parse(text, keepDigits) as PlainValue
  } catch {
    // A text may begin with a quotation mark without being JSON.
    if (!isNested) return text
    throw new MeshError('ERR_OPTION_INVALID', `--param ${text}::${type} is not JSON`, {
      nextStep: `Write lists and structs as JSON: --param '[1, 2]::BIGINT[]', --param '{"a": "2024-05-06"}::STRUCT(a DATE)'.`,
    })
  }
}

/** Keeps numbers as texts, which the engine converts without losing digits. */
function keepDigits(
  _name: string,
  value: unknown,
  context?: { readonly source?: string },
): unknown {
  return typeof value === 'number' && context?.source !== undefined ? context.source : value
}
