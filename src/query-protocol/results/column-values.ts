/** Reads decoded columns value by value, as `ResultValue` defines. */
import { dateText, timestampText, timeText } from './calendar.ts'
import type { ColumnData, ColumnField, Layout } from './column-field.ts'
import { createPrintedReader } from './printed-numbers.ts'
import { type DecimalForm, ExactNumber, type ResultValue, type ValueReader } from './types.ts'
import { toText } from './value-text.ts'
import { setField } from '../core/query-value.ts'

/**
 * Creates the reader of a column.
 * @param decimals formats numbers for text output (printed-numbers.ts); null for library values
 */
export function createValueReader(
  field: ColumnField,
  column: ColumnData,
  decimals: DecimalForm | null,
): ValueReader {
  const present = createPresentReader(field, column, decimals)
  const read = decimals === null ? present : createPrintedReader(field, present, decimals)
  const { validity } = column
  if (validity === null) return read
  return (row) => ((((validity[row >> 3] as number) >> (row & 7)) & 1) === 0 ? null : read(row))
}

function createPresentReader(
  field: ColumnField,
  column: ColumnData,
  decimals: DecimalForm | null,
): ValueReader {
  const { layout } = field
  const { length } = column
  const data = column.data as Uint8Array
  const offsets = column.offsets as Int32Array
  switch (layout.kind) {
    case 'null':
      return () => null
    case 'bool':
      return (row) => (((data[row >> 3] as number) >> (row & 7)) & 1) === 1
    case 'int':
    case 'float': {
      const values = numbersOf(layout, column)
      return (row) => values[row] as number | bigint
    }
    case 'decimal': {
      const words = new BigInt64Array(data.buffer, data.byteOffset, length * 2)
      return (row) =>
        decimalText(
          (BigInt.asIntN(64, words[row * 2 + 1] as bigint) << 64n) |
            BigInt.asUintN(64, words[row * 2] as bigint),
          layout.scale,
        )
    }
    case 'utf8': {
      // On short texts, Buffer is three times as fast as TextDecoder.
      const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength)
      return (row) => bytes.toString('utf8', offsets[row], offsets[row + 1])
    }
    case 'binary':
      // Copied, so that a blob does not keep the whole batch in memory.
      return (row) => data.slice(offsets[row], offsets[row + 1])
    case 'date': {
      const days = new Int32Array(data.buffer, data.byteOffset, length)
      return (row) => dateText(days[row] as number)
    }
    case 'time': {
      const values = new BigInt64Array(data.buffer, data.byteOffset, length)
      return (row) => timeText(values[row] as bigint, layout.unit)
    }
    case 'timestamp': {
      const values = new BigInt64Array(data.buffer, data.byteOffset, length)
      return (row) => timestampText(values[row] as bigint, layout.unit, layout.zoned)
    }
    case 'list': {
      const item = childReader(field, column, 0, decimals)
      return (row) => range(item, offsets[row] as number, offsets[row + 1] as number)
    }
    case 'fixed-list': {
      const item = childReader(field, column, 0, decimals)
      return (row) => range(item, row * layout.size, (row + 1) * layout.size)
    }
    case 'struct':
      return structReader(field, column, decimals)
    case 'map':
      return mapReader(field, column, decimals)
    case 'union': {
      const members = field.children.map((_, index) => childReader(field, column, index, decimals))
      return (row) => (members[data[row] as number] as ValueReader)(row)
    }
  }
}

function structReader(
  field: ColumnField,
  column: ColumnData,
  decimals: DecimalForm | null,
): ValueReader {
  const members = field.children.map(({ name }, index) => ({
    name,
    read: childReader(field, column, index, decimals),
  }))
  // The members of a tuple have no names, so an object would print only the last one.
  if (decimals !== null && members.length > 1 && members.every(({ name }) => name === ''))
    return (row) => members.map(({ read }) => read(row))
  return (row) => {
    const object: Record<string, ResultValue> = {}
    for (const { name, read } of members) setField(object, name, read(row))
    return object
  }
}

function mapReader(
  field: ColumnField,
  column: ColumnData,
  decimals: DecimalForm | null,
): ValueReader {
  const offsets = column.offsets as Int32Array
  const entryField = field.children[0] as ColumnField
  const entries = column.children[0] as ColumnData
  const key = childReader(entryField, entries, 0, decimals)
  const value = childReader(entryField, entries, 1, decimals)
  return (row) => {
    const object: Record<string, ResultValue> = {}
    for (let i = offsets[row] as number; i < (offsets[row + 1] as number); i++)
      setField(object, keyText(key(i)), value(i))
    return object
  }
}

function childReader(
  field: ColumnField,
  column: ColumnData,
  index: number,
  decimals: DecimalForm | null,
): ValueReader {
  return createValueReader(
    field.children[index] as ColumnField,
    column.children[index] as ColumnData,
    decimals,
  )
}

function range(item: ValueReader, start: number, end: number): ResultValue[] {
  const items = new Array<ResultValue>(end - start)
  for (let i = start; i < end; i++) items[i - start] = item(i)
  return items
}

function keyText(key: ResultValue): string {
  if (typeof key !== 'object') return String(key)
  if (key instanceof ExactNumber) return key.digits
  if (key instanceof Uint8Array) return toText(key)
  return JSON.stringify(key, (_, inner: unknown) =>
    typeof inner === 'bigint' ? inner.toString() : inner,
  )
}

const numberArrays = {
  int8: Int8Array,
  int16: Int16Array,
  int32: Int32Array,
  int64: BigInt64Array,
  uint8: Uint8Array,
  uint16: Uint16Array,
  uint32: Uint32Array,
  uint64: BigUint64Array,
  float32: Float32Array,
  float64: Float64Array,
}

/** Returns the values of a column of numbers. Only integers of 64 bits are bigint. */
export function numbersOf(
  layout: Extract<Layout, { readonly kind: 'int' | 'float' }>,
  { data, length }: ColumnData,
): ArrayLike<number | bigint> {
  const { buffer, byteOffset } = data as Uint8Array
  const type =
    layout.kind === 'float'
      ? (`float${layout.bits}` as const)
      : (`${layout.signed ? 'int' : 'uint'}${layout.bits}` as const)
  return new numberArrays[type](buffer as ArrayBuffer, byteOffset, length)
}

/** The exact decimal number, with `scale` digits after the point. */
function decimalText(unscaled: bigint, scale: number): string {
  if (scale === 0) return unscaled.toString()
  const negative = unscaled < 0n
  const digits = (negative ? -unscaled : unscaled).toString().padStart(scale + 1, '0')
  return `${negative ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}
