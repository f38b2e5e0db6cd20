/**
 * Turns texts in PostgreSQL's input forms into DuckDB's literals and parameters.
 * input/input-errors.ts says what each error means.
 */
import type { PlainValue, QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { engineText } from './copy/engine-text.ts'
import { engineType, engineValue } from './engine-values.ts'
import { readTextOf } from './parameters.ts'
import type { NamedType, TypeName } from './types.ts'
import { ZoneOffsets } from './zone-offsets.ts'

export { UNBOUNDED_NUMERIC } from './engine-values.ts'
export { jsonbText } from './input/json-reader.ts'
export { plainNumeric } from './input/number-reader.ts'

const UNQUOTED: ReadonlySet<TypeName> = new Set(['int2', 'int4', 'int8', 'oid'])

/**
 * Returns a constant expression of exactly this type, whose value no setting of DuckDB changes.
 * @throws SessionError
 */
export function engineLiteral(type: NamedType, text: string, timeZone: string): string {
  const value = readTextOf(type, text, ZoneOffsets.of(timeZone))
  const sql = valueSql(type.name, value)
  return value instanceof Uint8Array ? sql : `CAST(${sql} AS ${engineType(type.name, value)})`
}

/** Returns texts and JSON as strings without a type. @throws SessionError */
export function engineParameter(type: NamedType, text: string, timeZone: string): QueryValue {
  return engineValue(type.name, readTextOf(type, text, ZoneOffsets.of(timeZone)))
}

function valueSql(name: TypeName, value: PlainValue): string {
  if (value === null) return 'NULL'
  if (value instanceof Uint8Array) return `from_hex('${Buffer.from(value).toString('hex')}')`
  if (Array.isArray(value))
    return `[${value.map((item: PlainValue) => valueSql(name, item)).join(', ')}]`
  const text = engineText(name, value)
  return UNQUOTED.has(name) ? text : sqlString(text)
}
