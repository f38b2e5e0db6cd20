/** Reads values in PostgreSQL's binary format, as results of the mesh have them. */
import type { PlainValue } from '../../../../query-protocol/core/query-value.ts'
import {
  dateText,
  timestampText,
  timeText,
  DATE_INFINITY,
  TIMESTAMP_INFINITY,
} from '../../../../query-protocol/results/calendar.ts'
import { typeNamed } from '../../catalog/server-types.ts'
import { DAYS_TO_2000, MICROS_TO_2000 } from '../binary-writer.ts'
import { intervalText } from '../interval.ts'
import { readNumeric } from '../numeric.ts'
import { type TypeName, typeOfId } from '../types.ts'

/** @throws RangeError for bytes that are not of the type */
export function readBinary(name: TypeName, bytes: Buffer): PlainValue {
  const typeBytes = typeNamed(name).bytes
  if (typeBytes >= 0 && bytes.length !== typeBytes)
    throw new RangeError(`a value of ${bytes.length} bytes where ${typeBytes} are due`)
  switch (name) {
    case 'bool':
      return bytes[0] !== 0
    case 'int2':
      return bytes.readInt16BE()
    case 'int4':
      return bytes.readInt32BE()
    case 'oid':
      return bytes.readUInt32BE()
    case 'int8':
      return bytes.readBigInt64BE()
    case 'float4':
      return bytes.readFloatBE()
    case 'float8':
      return bytes.readDoubleBE()
    case 'numeric':
      return readNumeric(bytes)
    case 'bytea':
      return new Uint8Array(bytes)
    case 'date':
      return dateOf(bytes.readInt32BE())
    case 'time':
      return timeText(bytes.readBigInt64BE(), 'microsecond')
    case 'timetz':
      return timeText(bytes.readBigInt64BE(), 'microsecond') + offsetText(-bytes.readInt32BE(8))
    case 'timestamp':
    case 'timestamptz':
      return timestampOf(bytes.readBigInt64BE(), name === 'timestamptz')
    case 'interval':
      return intervalText({
        micros: bytes.readBigInt64BE(),
        days: bytes.readInt32BE(8),
        months: bytes.readInt32BE(12),
      }).replaceAll('+', '')
    case 'uuid':
      return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    case 'varbit':
      return bitsOf(bytes)
    case 'name':
    case 'text':
    case 'char':
    case 'varchar':
    case 'json':
      return bytes.toString()
  }
}

function dateOf(days: number): string {
  if (days === DATE_INFINITY || days === -DATE_INFINITY - 1)
    return days > 0 ? 'infinity' : '-infinity'
  return dateText(days + DAYS_TO_2000)
}

function timestampOf(micros: bigint, isZoned: boolean): string {
  if (micros === TIMESTAMP_INFINITY) return 'infinity'
  if (micros === -TIMESTAMP_INFINITY - 1n) return '-infinity'
  return timestampText(micros + BigInt(MICROS_TO_2000), 'microsecond', isZoned)
}

function offsetText(seconds: number): string {
  const size = Math.abs(seconds)
  const [hours, minutes] = [size / 3_600, (size / 60) % 60].map((part) =>
    String(Math.floor(part)).padStart(2, '0'),
  )
  return `${seconds < 0 ? '-' : '+'}${hours}:${minutes}`
}

function bitsOf(bytes: Buffer): string {
  const length = bytes.readInt32BE()
  if (length < 0 || bytes.length !== 4 + Math.ceil(length / 8))
    throw new RangeError('the length of a bit string is wrong')
  return [...bytes.subarray(4)]
    .map((byte) => byte.toString(2).padStart(8, '0'))
    .join('')
    .slice(0, length)
}

const DIMENSIONS_MAX = 6

/**
 * Reads the items of an array, nested for each dimension.
 * @throws RangeError
 */
export function binaryItems(name: TypeName, bytes: Buffer): PlainValue[] {
  const dimensions = bytes.readInt32BE()
  if (dimensions === 0) return []
  if (dimensions < 0 || dimensions > DIMENSIONS_MAX)
    throw new RangeError(`an array of ${dimensions} dimensions`)
  const itemType = typeOfId(bytes.readInt32BE(8))?.name ?? name
  const lengths: number[] = []
  for (let index = 0; index < dimensions; index++) lengths.push(bytes.readInt32BE(12 + 8 * index))
  let at = 12 + 8 * dimensions
  const readItem = (): PlainValue => {
    const length = bytes.readInt32BE(at)
    at += 4
    if (length < 0) return null
    if (at + length > bytes.length) throw new RangeError('an item lies outside the array')
    at += length
    return readBinary(itemType, bytes.subarray(at - length, at))
  }
  const readLevel = (level: number): PlainValue[] => {
    const count = lengths[level] as number
    // Each item takes at least the four bytes of its length.
    if (count < 0 || 4 * count > bytes.length) throw new RangeError('an array has too few items')
    return Array.from({ length: count }, () =>
      level === lengths.length - 1 ? readItem() : readLevel(level + 1),
    )
  }
  return readLevel(0)
}
