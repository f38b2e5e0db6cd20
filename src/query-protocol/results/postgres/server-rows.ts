/**
 * The format `postgres`: rows as a PostgreSQL server sent them, so that no node between it and the
 * reader touches them. The header is that of the format `columns`, without lists. A batch is a row
 * of DataRow messages of the server's protocol, with all values as text:
 *
 * message: 'D' · length from here on · number of values · for each: length, or -1 for null · text
 *
 * Numbers are big-endian.
 */
import { readInt32 } from '../../../base/streams/framing.ts'
import { MeshError } from '../../../base/errors.ts'
import type { ColumnData, ColumnField } from '../column-field.ts'
import { garbled } from '../flatbuffer.ts'
import { columnDataOf } from './column-data.ts'

const DATA_ROW = 0x44
/** Type, length and number of values. */
const HEAD_BYTES = 7

/** Encodes rows without columns, as from `SELECT FROM t`, where only their number matters. */
export function emptyRows(rowCount: number): Uint8Array {
  return Buffer.alloc(HEAD_BYTES * rowCount, Uint8Array.of(DATA_ROW, 0, 0, 0, HEAD_BYTES - 1, 0, 0))
}

/** A batch of DataRow messages with the offsets of its values. */
export interface ServerRows {
  readonly bytes: Buffer
  readonly rowCount: number
  readonly columnCount: number
  /** Start and end of each value, row by row; both -1 for null. */
  readonly offsets: Int32Array
}

/** @throws MeshError ERR_PROTOCOL */
export function locateRows(columnCount: number, batch: Uint8Array): ServerRows {
  const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.byteLength)
  let rowCount = 0
  for (let at = 0; at < bytes.length; rowCount++) {
    if (bytes[at] !== DATA_ROW || at + HEAD_BYTES > bytes.length) throw garbled('a row has no head')
    const length = bytes.readInt32BE(at + 1)
    if (length < HEAD_BYTES - 1) throw garbled('a row is too short')
    at += 1 + length
  }
  const offsets = new Int32Array(2 * rowCount * columnCount)
  let index = 0
  let at = 0
  for (let row = 0; row < rowCount; row++) {
    const end = at + 1 + readInt32(bytes, at + 1)
    if (
      end > bytes.length ||
      (((bytes[at + 5] as number) << 8) | (bytes[at + 6] as number)) !== columnCount
    )
      throw garbled('a row has not as many values as there are columns')
    at += HEAD_BYTES
    for (let column = 0; column < columnCount; column++) {
      if (at + 4 > end) throw garbled('a row ends too early')
      const length = readInt32(bytes, at)
      at += 4
      if (length < 0) {
        offsets[index++] = -1
        offsets[index++] = -1
        continue
      }
      offsets[index++] = at
      at += length
      offsets[index++] = at
    }
    if (at !== end) throw garbled('a value lies outside its row')
  }
  return { bytes, rowCount, columnCount, offsets }
}

/** The texts of one column; null for a null. */
export function textsOf(rows: ServerRows, column: number): Array<string | null> {
  const { bytes, rowCount, columnCount, offsets } = rows
  const texts = new Array<string | null>(rowCount)
  for (let row = 0, index = 2 * column; row < rowCount; row++, index += 2 * columnCount) {
    const start = offsets[index] as number
    texts[row] = start < 0 ? null : bytes.toString('utf8', start, offsets[index + 1])
  }
  return texts
}

/** @throws MeshError ERR_PROTOCOL; ERR_SQL for a value that the wire cannot hold */
export function decodeServerRows(
  fields: readonly ColumnField[],
  batch: Uint8Array,
): { rows: number; columns: ColumnData[] } {
  const rows = locateRows(fields.length, batch)
  return {
    rows: rows.rowCount,
    columns: fields.map((field, column) => convertColumn(field, textsOf(rows, column))),
  }
}

/**
 * Builds a column from text values. `delimiter` separates the items of an array.
 * @throws MeshError ERR_SQL for a value that the wire cannot hold
 */
export function convertColumn(
  field: ColumnField,
  texts: ReadonlyArray<string | null>,
  delimiter?: string,
): ColumnData {
  try {
    return columnDataOf(field, texts, delimiter)
  } catch (error) {
    throw conversionError(field, error)
  }
}

export function conversionError({ name }: ColumnField, error: unknown): unknown {
  if (!(error instanceof RangeError)) return error
  return new MeshError('ERR_SQL', `the column ${name} cannot be passed on: ${error.message}`, {
    details: { kind: 'Conversion' },
    nextStep: 'Cast it to text, or an array of varying dimensions by to_json().',
    cause: error,
  })
}
