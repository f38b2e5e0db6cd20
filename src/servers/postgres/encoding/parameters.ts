/** Converts the values that clients bind to query parameters with the engine's types. */
import { type PlainValue, type QueryValue } from '../../../query-protocol/core/query-value.ts'
import {
  type ArrayItem,
  parseArrayLiteral,
} from '../../../query-protocol/results/postgres/array-literal.ts'
import { SessionError } from '../engine-session/session-error.ts'
import { binaryItems, readBinary } from './input/binary-reader.ts'
import { readText } from './input/text-reader.ts'
import { engineValue } from './engine-values.ts'
import { type NamedType, typeOfId } from './types.ts'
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
    : readTextOf(type, bytes.toString(), ZoneOffsets.of(timeZone))
  return engineValue(type.name, value)
}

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
