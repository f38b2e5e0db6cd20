/** The engine type of a parameter: named by its caller, or implied by its JavaScript type. */
import {
  BIGINT,
  BLOB,
  BOOLEAN,
  DOUBLE,
  DuckDBListType,
  DuckDBStructType,
  DuckDBTypeId,
  HUGEINT,
  INTEGER,
  LIST,
  SQLNULL,
  TIMESTAMPTZ,
  UHUGEINT,
  VARCHAR,
  type DuckDBType,
} from '@duckdb/node-api'
import { isList, TypedValue, type QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlTypeName } from '../results/result-fields.ts'
import { parseTypeName } from './type-name.ts'
import { UnfitValue } from './unfit-value.ts'

export function namedType({ type: name }: TypedValue): DuckDBType {
  const type = parseTypeName(name)
  if (type === null) {
    throw new UnfitValue(
      `names the type ${JSON.stringify(name.slice(0, 200))}, of which no value can be made here`,
      "Name it as DuckDB's typeof() does; for a type made by CREATE TYPE, GEOMETRY or VARIANT pass text or a blob without a type and cast it in the statement.",
    )
  }
  return type
}

const INT64_MAX = 2n ** 63n - 1n
const INT64_MIN = -(2n ** 63n)
const INT128_MAX = 2n ** 127n - 1n

/**
 * Infers the engine type of a JavaScript value. Items of a list must have one type, or are widened
 * to one where nothing is lost. @throws UnfitValue
 */
export function inferType(value: QueryValue): DuckDBType {
  if (value === null) return SQLNULL
  if (typeof value === 'boolean') return BOOLEAN
  if (typeof value === 'number')
    return !Number.isSafeInteger(value) || Object.is(value, -0)
      ? DOUBLE
      : value >= -0x8000_0000 && value <= 0x7fff_ffff
        ? INTEGER
        : BIGINT
  if (typeof value === 'bigint')
    return value > INT128_MAX
      ? UHUGEINT
      : value >= INT64_MIN && value <= INT64_MAX
        ? BIGINT
        : HUGEINT
  if (typeof value === 'string') return VARCHAR
  if (value instanceof Uint8Array) return BLOB
  if (value instanceof Date) return TIMESTAMPTZ
  if (value instanceof TypedValue) return namedType(value)
  if (isList(value)) {
    let type: DuckDBType = SQLNULL
    for (const item of value) type = unite(type, inferType(item))
    return LIST(type)
  }
  const fields = Object.entries(value)
  if (fields.length === 0)
    throw new UnfitValue(
      'holds a struct without fields, which the engine does not know',
      'Pass null, or a struct with fields.',
    )
  return new DuckDBStructType(
    fields.map(([name]) => name),
    fields.map(([, field]) => inferType(field)),
  )
}

const WIDENING: readonly DuckDBTypeId[] = [
  DuckDBTypeId.INTEGER,
  DuckDBTypeId.BIGINT,
  DuckDBTypeId.HUGEINT,
]

function unite(left: DuckDBType, right: DuckDBType): DuckDBType {
  if (left === right || right.typeId === DuckDBTypeId.SQLNULL) return left
  if (left.typeId === DuckDBTypeId.SQLNULL) return right
  const widths = [WIDENING.indexOf(left.typeId), WIDENING.indexOf(right.typeId)] as const
  if (widths[0] >= 0 && widths[1] >= 0) return widths[0] >= widths[1] ? left : right
  // A JavaScript number is a double, whole or not; a bigint beside it would lose digits.
  if (left.typeId === DuckDBTypeId.DOUBLE && right.typeId === DuckDBTypeId.INTEGER) return left
  if (right.typeId === DuckDBTypeId.DOUBLE && left.typeId === DuckDBTypeId.INTEGER) return right
  if (left instanceof DuckDBListType && right instanceof DuckDBListType)
    return LIST(unite(left.valueType, right.valueType))
  if (
    left instanceof DuckDBStructType &&
    right instanceof DuckDBStructType &&
    left.entryNames.length === right.entryNames.length
  ) {
    const types = left.entryNames.map((name, index) => {
      const other = right.entryTypes[right.entryNames.indexOf(name)]
      return other === undefined ? null : unite(left.entryTypes[index] as DuckDBType, other)
    })
    if (!types.includes(null)) return new DuckDBStructType(left.entryNames, types as DuckDBType[])
  }
  if (sqlTypeName(left) === sqlTypeName(right)) return left
  throw new UnfitValue(
    `holds a list whose items have different types, ${sqlTypeName(left)} and ${sqlTypeName(right)}`,
    "Name one: typed('DOUBLE[]', [1, 2.5]).",
  )
}
