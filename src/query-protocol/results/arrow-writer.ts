/** Writes the columns of a result as Arrow IPC messages: a schema, then uncompressed batches. */
import * as arrow from '@uwdata/flechette'
import { dataLength } from './arrow-batch.ts'
import { TYPE_METADATA_KEY } from './arrow-schema.ts'
import { type ColumnData, type ColumnField, TIME_UNITS, type TimeUnit } from './column-field.ts'

/** End of an Arrow IPC stream. */
export const END_OF_STREAM: Uint8Array = Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0)
const NO_BYTES = new Uint8Array(0)

export function encodeArrowSchema(fields: readonly ColumnField[]): Uint8Array {
  return messagesOf(new arrow.Table({ fields: fields.map((field) => fieldOf(field)) }, []))
}

export function encodeArrowBatch(
  fields: readonly ColumnField[],
  columns: readonly ColumnData[],
): Uint8Array {
  const children = fields.map(
    (field, at) => new arrow.Column([batchOf(field, columns[at] as ColumnData)]),
  )
  // Flechette begins with a schema, which is cut off here. An empty one costs the least.
  const messages = messagesOf(new arrow.Table({ fields: [] }, children))
  const schemaBytes = 8 + new DataView(messages.buffer, messages.byteOffset).getInt32(4, true)
  return messages.subarray(schemaBytes)
}

function messagesOf(table: arrow.Table): Uint8Array {
  const stream = arrow.tableToIPC(table, { format: 'stream' }) as Uint8Array
  return stream.subarray(0, -END_OF_STREAM.length)
}

function batchOf(field: ColumnField, column: ColumnData): arrow.Batch<unknown> {
  const { length } = column
  const { kind } = field.layout
  const values = column.data?.subarray(0, dataLength(field, column) ?? 0) ?? NO_BYTES
  const batch = new arrow.Batch({
    type: typeOf(field),
    length,
    nullCount: kind === 'null' ? length : kind === 'union' ? 0 : column.nullCount,
    validity: column.validity?.subarray(0, (length + 7) >> 3) ?? NO_BYTES,
    offsets: column.offsets?.subarray(0, length + 1) ?? new Int32Array(0),
    values,
    children: field.children.map((child, at) => batchOf(child, column.children[at] as ColumnData)),
  })
  return kind === 'union' ? Object.assign(batch, { typeIds: values }) : batch
}

function fieldOf(field: ColumnField, isNullable = true, type = typeOf(field)): arrow.Field {
  return arrow.field(field.name, type, isNullable, new Map([[TYPE_METADATA_KEY, field.sqlType]]))
}

function typeOf({ layout, children }: ColumnField): arrow.DataType {
  const first = children[0] as ColumnField
  switch (layout.kind) {
    case 'null':
      return arrow.nullType()
    case 'bool':
      return arrow.bool()
    case 'int':
      return arrow.int(layout.bits, layout.signed)
    case 'float':
      return layout.bits === 32 ? arrow.float32() : arrow.float64()
    case 'decimal':
      return arrow.decimal128(layout.precision, layout.scale)
    case 'utf8':
      return arrow.utf8()
    case 'binary':
      return arrow.binary()
    case 'date':
      return arrow.dateDay()
    case 'time':
      return arrow.time(unitOf(layout.unit))
    case 'timestamp':
      return arrow.timestamp(unitOf(layout.unit), layout.zoned ? 'UTC' : null)
    case 'list':
      return arrow.list(fieldOf(first))
    case 'fixed-list':
      return arrow.fixedSizeList(fieldOf(first), layout.size)
    case 'struct':
      return arrow.struct(children.map((child) => fieldOf(child)))
    case 'union':
      return arrow.union(
        arrow.UnionMode.Sparse,
        children.map((child) => fieldOf(child)),
      )
    case 'map': {
      // Arrow readers require that the entries and keys of a map are not nullable.
      const entry = arrow.struct(first.children.map((child, at) => fieldOf(child, at > 0)))
      const entries = fieldOf(first, false, entry)
      return { typeId: arrow.Type.Map, keysSorted: false, children: [entries], offsets: Int32Array }
    }
  }
}

function unitOf(unit: TimeUnit): arrow.TimeUnit_ {
  return TIME_UNITS.indexOf(unit) as arrow.TimeUnit_
}
