/**
 * Converts a parameter, with all that is nested in it, to the engine's own value of exactly its
 * type (parameter-types.ts).
 */
import duckdb from '@duckdb/node-bindings'
import {
  DuckDBArrayType,
  DuckDBDecimalType,
  DuckDBListType,
  DuckDBMapType,
  DuckDBStructType,
  DuckDBTypeId,
  DuckDBUnionType,
  type DuckDBType,
} from '@duckdb/node-api'
import {
  isList,
  isStruct,
  TypedValue,
  type PlainValue,
  type QueryValue,
} from '../../../query-protocol/core/query-value.ts'
import { sqlTypeName } from '../results/result-fields.ts'
import { inferType, namedType } from './parameter-types.ts'
import {
  bytes,
  castableText,
  dateMs,
  integer,
  INTEGER_RANGES,
  isJson,
  real,
  TEXT_KINDS,
  unscaled,
} from './scalar-values.ts'
import { unfit, UnfitValue } from './unfit-value.ts'

/** Caches logical types for all items of a list: creating an enum's takes time for each value. */
const logicalTypes = new WeakMap<DuckDBType, duckdb.LogicalType>()

function logicalTypeOf(type: DuckDBType): duckdb.LogicalType {
  let logical = logicalTypes.get(type)
  if (logical === undefined) logicalTypes.set(type, (logical = type.toLogicalType().logical_type))
  return logical
}

/** @throws UnfitValue */
export function engineValue(value: QueryValue): duckdb.Value {
  if (value instanceof TypedValue) return convert(namedType(value), value.value)
  return convert(inferType(value), value)
}

/** @throws UnfitValue */
function convert(type: DuckDBType, value: QueryValue): duckdb.Value {
  if (value instanceof TypedValue) return convert(type, value.value)
  if (value === null)
    return type.typeId === DuckDBTypeId.SQLNULL
      ? duckdb.create_null_value()
      : cast(type, duckdb.create_null_value(), null)
  if (type instanceof DuckDBListType || type instanceof DuckDBArrayType) return listOf(type, value)
  if (type instanceof DuckDBStructType) return structOf(type, value)
  if (type instanceof DuckDBMapType) return mapOf(type, value)
  if (type instanceof DuckDBUnionType) return unionOf(type, value)
  if (type instanceof DuckDBDecimalType)
    return duckdb.create_decimal({
      width: type.width,
      scale: type.scale,
      value: unscaled(type, value),
    })
  const range = INTEGER_RANGES[type.typeId]
  if (range !== undefined) return range.create(integer(type, value, range))
  switch (type.typeId) {
    case DuckDBTypeId.BOOLEAN:
      if (value === true || value === 'true') return duckdb.create_bool(true)
      if (value === false || value === 'false') return duckdb.create_bool(false)
      throw unfit(type, value)
    case DuckDBTypeId.FLOAT:
      return duckdb.create_float(real(type, value))
    case DuckDBTypeId.DOUBLE:
      return duckdb.create_double(real(type, value))
    case DuckDBTypeId.BLOB:
      return duckdb.create_blob(bytes(type, value))
    case DuckDBTypeId.VARCHAR:
      if (typeof value !== 'string' || (type.alias === 'JSON' && !isJson(value)))
        throw unfit(type, value)
      return type.alias === undefined
        ? duckdb.create_varchar(value)
        : cast(type, duckdb.create_varchar(value), value)
    case DuckDBTypeId.SQLNULL:
      throw unfit(type, value)
    default:
  }
  if (value instanceof Date)
    return duckdb.create_timestamp_tz({ micros: BigInt(dateMs(value)) * 1000n })
  if (typeof value === 'bigint' && type.typeId === DuckDBTypeId.BIGNUM)
    return cast(type, duckdb.create_varchar(value.toString()), value)
  return cast(type, duckdb.create_varchar(castableText(type, value)), value)
}

/**
 * Casts by putting the value into a list of the type. DuckDB's C API has no other cast, and no
 * other way to make a typed NULL.
 */
function cast(type: DuckDBType, from: duckdb.Value, value: QueryValue): duckdb.Value {
  try {
    return duckdb.get_list_child(duckdb.create_list_value(logicalTypeOf(type), [from]), 0)
  } catch {
    throw unfit(type, value)
  }
}

function listOf(type: DuckDBListType | DuckDBArrayType, value: QueryValue): duckdb.Value {
  if (!isList(value)) throw unfit(type, value)
  const { valueType } = type
  if (type instanceof DuckDBListType && value.length >= WHOLE_LIST_ITEMS_MIN) {
    const text = listText(valueType, value)
    if (text !== null) return cast(type, duckdb.create_varchar(text), value)
  }
  const items = value.map((item) => convert(valueType, item))
  const logical = logicalTypeOf(valueType)
  if (type instanceof DuckDBListType) return duckdb.create_list_value(logical, items)
  if (items.length !== type.length)
    throw new UnfitValue(
      `is an array of ${items.length} items where ${sqlTypeName(type)} takes ${type.length}`,
      'Give as many items as the type says.',
    )
  return duckdb.create_array_value(logical, items)
}

/**
 * Lists of this length are passed as one text that the engine parses, because creating each value
 * through the C API takes a microsecond or more.
 */
const WHOLE_LIST_ITEMS_MIN = 32

/** Returns the list as text; null if an item's text could mean something else inside a list. */
function listText(type: DuckDBType, items: readonly QueryValue[]): string | null {
  const range = INTEGER_RANGES[type.typeId]
  if (
    range === undefined &&
    TEXT_KINDS[type.typeId] === undefined &&
    type.typeId !== DuckDBTypeId.UUID &&
    type.typeId !== DuckDBTypeId.DOUBLE
  )
    return null
  const texts = new Array<string>(items.length)
  for (const [index, item] of items.entries()) {
    const plain = item instanceof TypedValue ? item.value : item
    let text: string
    if (plain === null) text = 'NULL'
    else if (range !== undefined) text = integer(type, plain, range).toString()
    else if (type.typeId === DuckDBTypeId.DOUBLE)
      text = Object.is(plain, -0) ? '-0' : String(real(type, plain))
    else if (plain instanceof Date || typeof plain === 'bigint') return null
    else text = castableText(type, plain)
    if (!/^[-+:. 0-9A-Za-z]+$/.test(text) || (text !== 'NULL' && /^null$/i.test(text))) return null
    texts[index] = text
  }
  return `[${texts.join(', ')}]`
}

function structOf(type: DuckDBStructType, value: QueryValue): duckdb.Value {
  if (!isStruct(value)) throw unfit(type, value)
  const items = type.entryNames.map((name, index) => {
    if (!Object.hasOwn(value, name))
      throw new UnfitValue(
        `is a struct without the field ${JSON.stringify(name)} of its type`,
        'Give every field; null where there is no value.',
      )
    return convert(type.entryTypes[index] as DuckDBType, value[name] as QueryValue)
  })
  if (Object.keys(value).length !== items.length)
    throw new UnfitValue(
      'is a struct with fields that its type does not have',
      'Give the fields of the type only.',
    )
  return duckdb.create_struct_value(logicalTypeOf(type), items)
}

/** Reads a map in the form that results give: an object whose field names are the keys as text. */
function mapOf(type: DuckDBMapType, value: QueryValue): duckdb.Value {
  if (!isStruct(value)) throw unfit(type, value)
  const entries = Object.entries(value)
  return duckdb.create_map_value(
    logicalTypeOf(type),
    entries.map(([key]) => convert(type.keyType, keyOf(type, key))),
    entries.map(([, item]) => convert(type.valueType, item)),
  )
}

function keyOf({ keyType }: DuckDBMapType, key: string): PlainValue {
  const isNested =
    keyType instanceof DuckDBListType ||
    keyType instanceof DuckDBArrayType ||
    keyType instanceof DuckDBStructType ||
    keyType instanceof DuckDBMapType
  if (!isNested) return key
  try {
    return JSON.parse(key) as PlainValue
  } catch {
    throw new UnfitValue(
      `has a key of a map that is no JSON, where ${sqlTypeName(keyType)} is asked for`,
      'Write keys that are lists or structs as JSON.',
    )
  }
}

/** Picks the first union member that fits the value: results do not name the member. */
function unionOf(type: DuckDBUnionType, value: QueryValue): duckdb.Value {
  for (const [index, member] of type.memberTypes.entries()) {
    if (!looksLike(member, value)) continue
    try {
      return duckdb.create_union_value(logicalTypeOf(type), index, convert(member, value))
    } catch (error) {
      if (!(error instanceof UnfitValue)) throw error
    }
  }
  throw unfit(type, value)
}

const NUMBERS: ReadonlySet<DuckDBTypeId> = new Set([
  DuckDBTypeId.TINYINT,
  DuckDBTypeId.SMALLINT,
  DuckDBTypeId.INTEGER,
  DuckDBTypeId.UTINYINT,
  DuckDBTypeId.USMALLINT,
  DuckDBTypeId.UINTEGER,
  DuckDBTypeId.FLOAT,
  DuckDBTypeId.DOUBLE,
])

/** Whether a value has the JavaScript type that results give for the engine type. */
function looksLike(type: DuckDBType, value: QueryValue): boolean {
  if (type instanceof DuckDBUnionType) return true
  if (NUMBERS.has(type.typeId)) return typeof value === 'number'
  if (type.typeId === DuckDBTypeId.BIGINT || type.typeId === DuckDBTypeId.UBIGINT)
    return typeof value === 'bigint'
  if (type.typeId === DuckDBTypeId.BOOLEAN) return typeof value === 'boolean'
  if (type.typeId === DuckDBTypeId.BLOB) return value instanceof Uint8Array
  if (type instanceof DuckDBListType || type instanceof DuckDBArrayType) return Array.isArray(value)
  if (type instanceof DuckDBStructType || type instanceof DuckDBMapType) return isStruct(value)
  return typeof value === 'string'
}
