// Reads Arrow messages with Flechette.
import { tableFromIPC, Type } from '@uwdata/flechette'
import { columnOf, fieldOf, streamOf } from './arrow-messages.mjs'

const KINDS = { [Type.Int]: 'int', [Type.Float]: 'float', [Type.Utf8]: 'utf8' }

export const decodeArrowSchema = (bytes) =>
  tableFromIPC(bytes).schema.fields.map((one) => fieldOf(one, KINDS[one.type.typeId]))

export function decodeArrowBatch(fields, bytes) {
  const { numRows, children } = tableFromIPC(streamOf(fields, bytes))
  const columns = children.map(({ data: [one] }) => columnOf(one, one.validity, one.offsets))
  return { rows: numRows, columns }
}
