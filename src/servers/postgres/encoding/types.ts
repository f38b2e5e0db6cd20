/** PostgreSQL's types for the columns of any engine. */
import type { ColumnField } from '../../../query-protocol/results/column-field.ts'

/** Object ids of built-in types, from PostgreSQL's `pg_type.dat`. They never change. */
export const TYPE_IDS = {
  bool: 16,
  bytea: 17,
  char: 18,
  int8: 20,
  int2: 21,
  int4: 23,
  text: 25,
  oid: 26,
  json: 114,
  float4: 700,
  float8: 701,
  varchar: 1043,
  date: 1082,
  time: 1083,
  timestamp: 1114,
  timestamptz: 1184,
  interval: 1186,
  timetz: 1266,
  varbit: 1562,
  numeric: 1700,
  uuid: 2950,
} as const
export type TypeName = keyof typeof TYPE_IDS

/** Object ids of the array of each type. */
const ARRAY_IDS: Readonly<Record<TypeName, number>> = {
  bool: 1000,
  bytea: 1001,
  char: 1002,
  int8: 1016,
  int2: 1005,
  int4: 1007,
  text: 1009,
  oid: 1028,
  json: 199,
  float4: 1021,
  float8: 1022,
  varchar: 1015,
  date: 1182,
  time: 1183,
  timestamp: 1115,
  timestamptz: 1185,
  interval: 1187,
  timetz: 1270,
  varbit: 1563,
  numeric: 1231,
  uuid: 2951,
}

/** Bytes of the types with a fixed length, as `pg_type.typlen` has them. */
const FIXED_BYTES: Readonly<Partial<Record<TypeName, number>>> = {
  bool: 1,
  char: 1,
  int8: 8,
  int2: 2,
  int4: 4,
  oid: 4,
  float4: 4,
  float8: 8,
  date: 4,
  time: 8,
  timestamp: 8,
  timestamptz: 8,
  interval: 16,
  timetz: 12,
  uuid: 16,
}

export interface ValueType {
  readonly name: TypeName
  /** Whether the type is an array, of any number of dimensions. */
  readonly isArray: boolean
  readonly typeId: number
  /** -1 for types of varying length. */
  readonly typeBytes: number
  /** Precision and scale of a numeric; otherwise -1. */
  readonly typeModifier: number
}

const names = new Map<number, { readonly name: TypeName; readonly isArray: boolean }>(
  (Object.keys(TYPE_IDS) as TypeName[]).flatMap((name) => [
    [TYPE_IDS[name], { name, isArray: false }] as const,
    [ARRAY_IDS[name], { name, isArray: true }] as const,
  ]),
)

/** Returns the type with this id; null for a type that no engine has. */
export function typeOfId(
  typeId: number,
): { readonly name: TypeName; readonly isArray: boolean } | null {
  return names.get(typeId) ?? null
}

export function valueType(name: TypeName, isArray = false, typeModifier = -1): ValueType {
  return {
    name,
    isArray,
    typeId: isArray ? ARRAY_IDS[name] : TYPE_IDS[name],
    typeBytes: isArray ? -1 : (FIXED_BYTES[name] ?? -1),
    typeModifier,
  }
}

/** Engine types that travel as text. */
const TEXT_TYPES: Readonly<Record<string, TypeName>> = {
  HUGEINT: 'numeric',
  UHUGEINT: 'numeric',
  BIGNUM: 'numeric',
  UUID: 'uuid',
  INTERVAL: 'interval',
  JSON: 'json',
  'TIME WITH TIME ZONE': 'timetz',
  BIT: 'varbit',
  // Only the catalogue for PostgreSQL clients has this type: see catalog/catalog-engine.ts.
  '"char"': 'char',
}

export function typeOfField(field: ColumnField): ValueType {
  const { layout } = field
  switch (layout.kind) {
    case 'bool':
      return valueType('bool')
    case 'int':
      // Only the catalogue for PostgreSQL clients has this type: see catalog/catalog-engine.ts.
      if (field.sqlType === 'oid') return valueType('oid')
      return valueType(integerType(layout.bits, layout.signed))
    case 'float':
      return valueType(layout.bits === 32 ? 'float4' : 'float8')
    case 'decimal':
      return valueType('numeric', false, ((layout.precision << 16) | layout.scale) + 4)
    case 'binary':
      return valueType('bytea')
    case 'date':
      return valueType('date')
    case 'time':
      return valueType('time')
    case 'timestamp':
      return valueType(layout.zoned ? 'timestamptz' : 'timestamp')
    case 'list':
    case 'fixed-list':
      return arrayType(field.children[0] as ColumnField)
    case 'struct':
    case 'map':
    case 'union':
      return valueType('json')
    case 'utf8':
      return valueType(TEXT_TYPES[field.sqlType] ?? 'text')
    case 'null':
      return valueType('text')
  }
}

function integerType(bits: number, isSigned: boolean): TypeName {
  if (bits === 64) return isSigned ? 'int8' : 'numeric'
  if (bits === 32) return isSigned ? 'int4' : 'int8'
  return bits === 8 || isSigned ? 'int2' : 'int4'
}

/**
 * Returns the type of a list. A list of lists or of JSON becomes JSON as a whole: its items may be
 * lists of varying lengths, which PostgreSQL's arrays cannot have.
 */
function arrayType(item: ColumnField): ValueType {
  const { name, isArray } = typeOfField(item)
  return isArray || name === 'json' ? valueType('json') : valueType(name, true)
}
