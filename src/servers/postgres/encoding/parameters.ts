/** Converts the values that clients bind to query parameters with the engine's types. */
import {
  type PlainValue,
  type QueryValue,
  typed,
} from '../../../query-protocol/core/query-value.ts'
import {
  type ArrayItem,
  parseArrayLiteral,
} from '../../../query-protocol/results/postgres/array-literal.ts'
import { SessionError } from '../engine-session/session-error.ts'
import { binaryItems, readBinary } from './binary-reader.ts'
import { readText } from './text-reader.ts'
import { type TypeName, typeOfId, type ValueType } from './types.ts'
import { ZoneOffsets } from './zone-offsets.ts'

export interface ParameterSession {
  /** The `TimeZone` setting, for timestamps without an offset. The default is UTC. */
  readonly timeZone?: string
}

/** Maps types to one whose values look the same. Type 0 means that the client gave none. */
const ALIASES: Readonly<Record<number, number>> = {
  0: 25,
  // "char", name, unknown, bpchar, jsonb, bit
  18: 25,
  19: 25,
  705: 25,
  1042: 25,
  3802: 114,
  1560: 1562,
  // The array types of the above.
  1002: 1009,
  1003: 1009,
  1014: 1009,
  3807: 199,
  1561: 1563,
}
const JSONB_IDS: ReadonlySet<number> = new Set([3802, 3807])

/**
 * Reads one parameter. `typeId` is PostgreSQL's, or 0 for none. A value in text format stays a text
 * if no engine has its type.
 * @throws SessionError 22P02, 22003, 22007 for invalid text; 22P03 for invalid binary data
 */
export function readParameter(
  typeId: number,
  isBinary: boolean,
  bytes: Buffer | null,
  { timeZone = 'UTC' }: ParameterSession = {},
): QueryValue {
  if (bytes === null) return null
  const type = typeOfId(ALIASES[typeId] ?? typeId)
  if (type === null) {
    if (!isBinary) return bytes.toString()
    throw new SessionError('42883', `no binary input function available for type ${typeId}`, {
      hint: 'Send the value as text.',
    })
  }
  const value = isBinary
    ? readBytesOf(type, JSONB_IDS.has(typeId) && !type.isArray ? bytes.subarray(1) : bytes)
    : readTextOf(type, bytes.toString(), new ZoneOffsets(timeZone))
  return type.isArray ? listOf(type.name, value as Items) : engineValue(type.name, value)
}

type NamedType = Pick<ValueType, 'name' | 'isArray'>

/** @throws SessionError */
export function readTextOf(
  { name, isArray }: NamedType,
  text: string,
  zone: ZoneOffsets,
): PlainValue {
  if (!isArray) return readText(name, text, zone)
  return mapItems(arrayOfText(text), (item) => readText(name, item, zone))
}

/** @throws SessionError 22P03 */
export function readBytesOf({ name, isArray }: NamedType, bytes: Buffer): PlainValue {
  try {
    return isArray ? binaryItems(name, bytes) : readBinary(name, bytes)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw new SessionError('22P03', `incorrect binary data format for type ${name}`, {
      detail: error.message,
    })
  }
}

function arrayOfText(text: string): readonly ArrayItem[] {
  try {
    return parseArrayLiteral(text.trim())
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw new SessionError('22P02', `malformed array literal: "${text.slice(0, 200)}"`)
  }
}

export type Items = readonly PlainValue[]

function mapItems(items: readonly ArrayItem[], read: (text: string) => PlainValue): Items {
  return items.map((item) =>
    item === null ? null : typeof item === 'string' ? read(item) : mapItems(item, read),
  )
}

const ENGINE_TYPES: Readonly<Record<Exclude<TypeName, 'numeric'>, string>> = {
  bool: 'BOOLEAN',
  int2: 'SMALLINT',
  int4: 'INTEGER',
  int8: 'BIGINT',
  oid: 'UINTEGER',
  float4: 'FLOAT',
  float8: 'DOUBLE',
  bytea: 'BLOB',
  date: 'DATE',
  time: 'TIME',
  timetz: 'TIME WITH TIME ZONE',
  timestamp: 'TIMESTAMP',
  timestamptz: 'TIMESTAMP WITH TIME ZONE',
  interval: 'INTERVAL',
  uuid: 'UUID',
  varbit: 'BIT',
  text: 'VARCHAR',
  char: 'VARCHAR',
  name: 'VARCHAR',
  varchar: 'VARCHAR',
  json: 'VARCHAR',
}

function engineValue(name: TypeName, value: PlainValue): QueryValue {
  const type = name === 'numeric' ? numericType([value]) : ENGINE_TYPES[name]
  // These need no type: the engine infers it, and casts a text to what the statement needs.
  if (type === 'VARCHAR' || type === 'BOOLEAN' || type === 'BLOB') return value as QueryValue
  return typed(type, type === 'DOUBLE' ? Number(value) : value)
}

function listOf(name: TypeName, items: Items): QueryValue {
  const flat = (items as readonly PlainValue[]).flat(6) as readonly PlainValue[]
  const type = name === 'numeric' ? numericType(flat) : ENGINE_TYPES[name]
  const isReal = name === 'numeric' && type === 'DOUBLE'
  return typed(`${type}${'[]'.repeat(depthOf(items))}`, isReal ? toNumbers(items) : items)
}

function depthOf(items: Items): number {
  const first = items.find((item) => item !== null)
  return 1 + (Array.isArray(first) ? depthOf(first as Items) : 0)
}

function toNumbers(items: Items): Items {
  return items.map((item) =>
    item === null ? null : Array.isArray(item) ? toNumbers(item as Items) : Number(item),
  )
}

const DECIMAL_DIGITS_MAX = 38

/** Returns the DECIMAL type that holds all values, or DOUBLE if there is none. */
function numericType(values: readonly PlainValue[]): string {
  let [whole, scale] = [1, 0]
  for (const value of values) {
    if (value === null) continue
    const parts = /^-?(\d+)(?:\.(\d+))?$/.exec(value as string)
    if (parts === null) return 'DOUBLE'
    whole = Math.max(whole, (parts[1] as string).length)
    scale = Math.max(scale, parts[2]?.length ?? 0)
  }
  return whole + scale > DECIMAL_DIGITS_MAX ? 'DOUBLE' : `DECIMAL(${whole + scale},${scale})`
}
