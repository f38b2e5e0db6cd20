/**
 * Reads values of the format `postgres` straight from their text. The values are the same as those
 * read through columns, without the cost of building the columns.
 */
import { dateText, timestampText } from '../calendar.ts'
import type { ColumnField } from '../column-field.ts'
import { createPrintedReader } from '../printed-numbers.ts'
import type { DecimalForm, ResultValue, ValueReader } from '../types.ts'
import { conversionError, type ServerRows } from './server-rows.ts'
import { daysOf, microsOfTimestamp } from './temporal-text.ts'
import { bytesOf } from './column-data.ts'

type TextReader = (bytes: Buffer, start: number, end: number) => ResultValue

/** Creates the reader of a column. For `decimals`, see `createValueReader`. */
export function createTextReader(
  field: ColumnField,
  { bytes, offsets, columnCount }: ServerRows,
  column: number,
  decimals: DecimalForm | null,
): ValueReader {
  const ofText = textReaderOf(field)
  const indexOf = (row: number): number => 2 * (row * columnCount + column)
  const present: ValueReader = (row) => {
    const index = indexOf(row)
    return ofText(bytes, offsets[index] as number, offsets[index + 1] as number)
  }
  const read = decimals === null ? present : createPrintedReader(field, present, decimals)
  return (row) => ((offsets[indexOf(row)] as number) < 0 ? null : read(row))
}

function textReaderOf(field: ColumnField): TextReader {
  const { layout } = field
  const convert =
    (fromText: (text: string) => ResultValue): TextReader =>
    (bytes, start, end) => {
      try {
        return fromText(bytes.toString('latin1', start, end))
      } catch (error) {
        throw conversionError(field, error)
      }
    }
  switch (layout.kind) {
    case 'bool':
      return (bytes, start) => bytes[start] === 0x74
    case 'int':
      return layout.bits === 64 ? convert(BigInt) : readInteger
    case 'float':
      return layout.bits === 32
        ? convert((text) => Math.fround(Number(text)))
        : convert((text) => Number(text))
    case 'date':
      // A date with a four-digit year already has the right form.
      return convert((text) => (text.length === 10 ? text : dateText(daysOf(text))))
    case 'time':
      return (bytes, start, end) => bytes.toString('latin1', start, end)
    case 'timestamp':
      return convert((text) => readTimestamp(text, layout.zoned))
    case 'binary':
      return convert((text) => new Uint8Array(bytesOf(text)))
    default:
      return (bytes, start, end) => bytes.toString('utf8', start, end)
  }
}

/** Parses an integer of at most 32 bits. */
function readInteger(bytes: Buffer, start: number, end: number): number {
  const isNegative = bytes[start] === 0x2d
  let value = 0
  for (let at = isNegative ? start + 1 : start; at < end; at++)
    value = value * 10 + (bytes[at] as number) - 0x30
  return isNegative ? -value : value
}

/** `2024-06-01 10:00:00.5+00` becomes `2024-06-01T10:00:00.500000Z`. */
function readTimestamp(text: string, isZoned: boolean): string {
  const end = isZoned ? text.length - 3 : text.length
  const isUsual =
    text.charCodeAt(10) === 0x20 && (isZoned ? text.endsWith('+00') : !text.endsWith('C'))
  if (!isUsual) return timestampText(microsOfTimestamp(text), 'microsecond', isZoned)
  const fraction = end === 19 ? '' : text.slice(19, end).padEnd(7, '0')
  return `${text.slice(0, 10)}T${text.slice(11, 19)}${fraction}${isZoned ? 'Z' : ''}`
}
