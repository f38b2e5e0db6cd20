// Reads Arrow messages with apache-arrow.
import { RecordBatchReader, Type } from 'apache-arrow'
import { columnOf, fieldOf, streamOf } from './arrow-messages.mjs'

const KINDS = { [Type.Int]: 'int', [Type.Float]: 'float', [Type.Utf8]: 'utf8' }

export const decodeArrowSchema = (bytes) =>
  RecordBatchReader.from(bytes)
    .open()
    .schema.fields.map((one) => fieldOf(one, KINDS[one.typeId]))

export function decodeArrowBatch(fields, bytes) {
  const [{ numRows, data }] = RecordBatchReader.from(streamOf(fields, bytes))
  const columns = data.children.map((one) => columnOf(one, one.nullBitmap, one.valueOffsets))
  return { rows: numRows, columns }
}
