/**
 * Reads the columns of a result from an Arrow IPC schema message (Arrow Columnar Format 1.5,
 * "Schema message"; Schema.fbs, Message.fbs). The metadata `reedbase:type` of each field holds the
 * engine's name of its type.
 */
import {
  childCount,
  FIELD_DEPTH_MAX,
  FIELDS_MAX,
  type ColumnField,
  type Layout,
  TIME_UNITS,
} from './column-field.ts'
import { FlatTable, garbled, readGuarded } from './flatbuffer.ts'

export const TYPE_METADATA_KEY = 'reedbase:type'

const METADATA_V5 = 4
const HEADER_SCHEMA = 1
export const HEADER_RECORD_BATCH = 3

const TYPE = {
  null: 1,
  int: 2,
  float: 3,
  binary: 4,
  utf8: 5,
  bool: 6,
  decimal: 7,
  date: 8,
  time: 9,
  timestamp: 10,
  list: 12,
  struct: 13,
  union: 14,
  'fixed-list': 16,
  map: 17,
} as const

/** Finds metadata and body of a message, and checks their lengths. */
export function openMessage(
  bytes: Uint8Array,
  headerType: number,
): { header: FlatTable; bodyStart: number; bodyBytes: number } {
  return readGuarded(() => {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    if (view.getUint32(0, true) !== 0xffff_ffff) throw garbled('it is no Arrow message')
    const metadataBytes = view.getInt32(4, true)
    if (metadataBytes < 8 || 8 + metadataBytes > bytes.length)
      throw garbled('its metadata runs over its end')
    const message = FlatTable.root(new DataView(bytes.buffer, bytes.byteOffset + 8, metadataBytes))
    if (message.int16(0, 0) !== METADATA_V5) throw garbled('its Arrow metadata version is not V5')
    const header = message.table(2)
    if (message.int8(1, 0) !== headerType || header === null)
      throw garbled('it is an Arrow message of another kind')
    const bodyBytes = message.size(3)
    if (8 + metadataBytes + bodyBytes !== bytes.length)
      throw garbled('its length is not what it says')
    return { header, bodyStart: 8 + metadataBytes, bodyBytes }
  })
}

export function decodeArrowSchema(bytes: Uint8Array): ColumnField[] {
  const { header } = openMessage(bytes, HEADER_SCHEMA)
  return readGuarded(() => {
    if (header.int16(0, 0) !== 0) throw garbled('its bytes are big-endian')
    const budget = { left: FIELDS_MAX }
    return header.tables(1).map((table) => readField(table, budget, 0))
  })
}

function readField(table: FlatTable, budget: { left: number }, depth: number): ColumnField {
  if (--budget.left < 0 || depth > FIELD_DEPTH_MAX)
    throw garbled('it has too many columns or nests too deep')
  const type = table.table(3)
  if (type === null) throw garbled('a column has no type')
  if (table.table(4) !== null) throw garbled('a column is dictionary-encoded')
  let sqlType: string | null = null
  for (const entry of table.tables(6))
    if (entry.string(0) === TYPE_METADATA_KEY) sqlType = entry.string(1)
  if (sqlType === null) throw garbled(`a column has no ${TYPE_METADATA_KEY}`)
  const layout = readType(table.int8(2, 0), type)
  const children = table.tables(5).map((child) => readField(child, budget, depth + 1))
  checkChildren(layout, children)
  if (layout.kind === 'union' && type.int32s(1).some((id, index) => id !== index))
    throw garbled('a union numbers its members its own way')
  return { name: table.string(0) ?? '', sqlType, layout, children }
}

/** @throws MeshError ERR_PROTOCOL when the children do not fit the layout */
export function checkChildren(layout: Layout, children: readonly ColumnField[]): void {
  const expected = childCount(layout)
  if (expected !== null && children.length !== expected)
    throw garbled('a column has not the children of its type')
  if (layout.kind === 'union' && (children.length === 0 || children.length > 127))
    throw garbled('a union has no members or too many')
  if (layout.kind === 'map') {
    const entries = children[0]
    if (entries?.layout.kind !== 'struct' || entries.children.length !== 2)
      throw garbled('a map is not made of keys and values')
  }
}

/** @throws MeshError ERR_PROTOCOL when it exceeds 128 bits */
export function decimalLayout(precision: number, scale: number): Layout {
  if (precision < 1 || precision > 38 || scale < 0 || scale > precision)
    throw garbled('a decimal column has an invalid precision')
  return { kind: 'decimal', precision, scale }
}

/** @throws MeshError ERR_PROTOCOL when the size is out of range */
export function fixedListLayout(size: number): Layout {
  if (size < 1 || size > 1_000_000) throw garbled('an array column has an invalid length')
  return { kind: 'fixed-list', size }
}

function readType(id: number, type: FlatTable): Layout {
  const kind = (Object.keys(TYPE) as Array<keyof typeof TYPE>).find((name) => TYPE[name] === id)
  switch (kind) {
    case undefined:
      throw garbled(`a column has the Arrow type ${id}, which is not supported`)
    case 'int': {
      const bits = type.int32(0, 0)
      if (bits !== 8 && bits !== 16 && bits !== 32 && bits !== 64)
        throw garbled('an integer column has an invalid width')
      return { kind, bits, signed: type.int8(1, 0) !== 0 }
    }
    case 'float': {
      const precision = type.int16(0, 0)
      if (precision !== 1 && precision !== 2)
        throw garbled('a floating point column has an invalid width')
      return { kind, bits: precision === 1 ? 32 : 64 }
    }
    case 'decimal':
      if (type.int32(2, 128) !== 128) throw garbled('a decimal column has an invalid width')
      return decimalLayout(type.int32(0, 0), type.int32(1, 0))
    case 'date':
      if (type.int16(0, 1) !== 0) throw garbled('a date column does not count days')
      return { kind }
    case 'time': {
      const unit = TIME_UNITS[type.int16(0, 1)]
      if (type.int32(1, 32) !== 64 || (unit !== 'microsecond' && unit !== 'nanosecond'))
        throw garbled('a time column has an invalid unit')
      return { kind, unit }
    }
    case 'timestamp': {
      const unit = TIME_UNITS[type.int16(0, 0)]
      if (unit === undefined) throw garbled('a timestamp column has an invalid unit')
      return { kind, unit, zoned: type.string(1) !== null }
    }
    case 'fixed-list':
      return fixedListLayout(type.int32(0, 0))
    case 'union':
      if (type.int16(0, 0) !== 0) throw garbled('a union is dense')
      return { kind }
    default:
      return { kind }
  }
}
