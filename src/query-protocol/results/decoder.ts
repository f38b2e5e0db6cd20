/** Reads results in any format. */
import { MeshError } from '../../base/errors.ts'
import type { EngineBatch, ResultFormat } from './encoded-result.ts'
import { decodeArrowBatch } from './arrow-batch.ts'
import { encodeArrowBatch, encodeArrowSchema, END_OF_STREAM } from './arrow-writer.ts'
import { decodeArrowSchema } from './arrow-schema.ts'
import type { ColumnData, ColumnField } from './column-field.ts'
import { createValueReader } from './column-values.ts'
import { decodeColumnsBatch, decodeColumnsHeader } from './columns-format.ts'
import { decodeServerRows, locateRows } from './postgres/server-rows.ts'
import { createTextReader } from './postgres/text-values.ts'
import type { DecimalForm, ResultBatch, ResultDecoder, ResultValue, ValueReader } from './types.ts'

/**
 * Creates the decoder for a result's batches.
 * @param decimals reads values for text output, with all their digits; null for library values
 * @throws MeshError ERR_PROTOCOL when the header does not have the format
 */
export function createResultDecoder(
  format: ResultFormat,
  header: Uint8Array,
  decimals: DecimalForm | null = null,
): ResultDecoder {
  const fields = decodeFields(format, header)
  return {
    columns: fields.map((field) => ({ name: field.name, type: field.sqlType })),
    decode: (bytes) => {
      if (format === 'postgres') return serverBatch(fields, bytes, decimals)
      const { rows, columns } = decodeColumns(format, fields, bytes)
      return new ReadableBatch(rows, fields, (field, index) =>
        createValueReader(field, columns[index] as ColumnData, decimals),
      )
    },
  }
}

/**
 * Converts a result to an Arrow IPC stream: schema, record batches, end mark. An `arrow` result
 * passes unchanged.
 * @throws MeshError ERR_PROTOCOL
 */
export async function* toArrowStream(
  format: ResultFormat,
  header: Uint8Array,
  batches: AsyncIterable<Pick<EngineBatch, 'bytes'>>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const fields = decodeFields(format, header)
  yield format === 'arrow' ? header : encodeArrowSchema(fields)
  for await (const { bytes } of batches) {
    if (format === 'arrow') {
      yield bytes
      continue
    }
    yield encodeArrowBatch(fields, decodeColumns(format, fields, bytes).columns)
  }
  yield END_OF_STREAM
}

export function decodeFields(format: ResultFormat, header: Uint8Array): ColumnField[] {
  if (format === 'arrow') return decodeArrowSchema(header)
  if (format === 'columns' || format === 'postgres') return decodeColumnsHeader(header)
  throw new MeshError('ERR_PROTOCOL', `A result in the format '${format}' has no columns to read.`)
}

export function decodeColumns(
  format: ResultFormat,
  fields: readonly ColumnField[],
  bytes: Uint8Array,
): { rows: number; columns: ColumnData[] } {
  if (format === 'postgres') return decodeServerRows(fields, bytes)
  return format === 'arrow' ? decodeArrowBatch(fields, bytes) : decodeColumnsBatch(fields, bytes)
}

function serverBatch(
  fields: readonly ColumnField[],
  bytes: Uint8Array,
  decimals: DecimalForm | null,
): ResultBatch {
  const rows = locateRows(fields.length, bytes)
  return new ReadableBatch(rows.rowCount, fields, (field, index) => {
    return createTextReader(field, rows, index, decimals)
  })
}

/** Makes the reader of a column when its first value is asked for. */
class ReadableBatch implements ResultBatch {
  readonly rowCount: number
  readonly #fields: readonly ColumnField[]
  readonly #readerOf: (field: ColumnField, index: number) => ValueReader
  readonly #readers: Array<ValueReader | undefined>

  constructor(
    rowCount: number,
    fields: readonly ColumnField[],
    readerOf: (field: ColumnField, index: number) => ValueReader,
  ) {
    this.rowCount = rowCount
    this.#fields = fields
    this.#readerOf = readerOf
    this.#readers = new Array<ValueReader | undefined>(fields.length)
  }

  value(rowIndex: number, columnIndex: number): ResultValue {
    let reader = this.#readers[columnIndex]
    if (reader === undefined) {
      const field = this.#fields[columnIndex]
      if (field === undefined) throw new RangeError(`The result has no column ${columnIndex}.`)
      reader = this.#readers[columnIndex] = this.#readerOf(field, columnIndex)
    }
    if (rowIndex < 0 || rowIndex >= this.rowCount)
      throw new RangeError(`The batch has no row ${rowIndex}.`)
    return reader(rowIndex)
  }
}
