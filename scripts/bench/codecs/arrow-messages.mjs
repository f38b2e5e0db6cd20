// Converts what both Arrow libraries read to the project's columns, for the types of bench codecs.
import { encodeArrowSchema } from '../../../dist/query-protocol/results/arrow-writer.js'

const LAYOUTS = {
  int: { kind: 'int', bits: 32, signed: true },
  float: { kind: 'float', bits: 64 },
  utf8: { kind: 'utf8' },
}
const schemas = new WeakMap()

/** The libraries read only whole streams, so each batch needs its schema in front. */
export function streamOf(fields, batch) {
  if (!schemas.has(fields)) schemas.set(fields, encodeArrowSchema(fields))
  return [schemas.get(fields), batch.byteOffset % 8 === 0 ? batch : new Uint8Array(batch)]
}

export function fieldOf({ name, metadata }, kind) {
  return { name, sqlType: metadata.get('reedbase:type'), layout: LAYOUTS[kind], children: [] }
}

export function columnOf({ length, nullCount, values }, validity, offsets = null) {
  const data = new Uint8Array(values.buffer, values.byteOffset, values.byteLength)
  return {
    length,
    nullCount,
    validity: nullCount > 0 ? validity : null,
    offsets,
    data,
    children: [],
  }
}
