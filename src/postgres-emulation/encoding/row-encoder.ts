/** Encodes the results of any engine as rows of PostgreSQL's protocol. */
import { buffersMade } from '../../base/process/buffer-collection.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { RowColumn } from '../../postgres-protocol/wire/server-messages.ts'
import type { ColumnData, ColumnField } from '../../query-protocol/results/column-field.ts'
import { decodeColumns, decodeFields } from '../../query-protocol/results/decoder.ts'
import { ByteWriter } from '../../base/byte-writer.ts'
import { createColumnWriter } from './column-writer.ts'
import { TemporalWriter } from './temporal-writer.ts'
import { typeOfField, withJsonb } from './types.ts'
import { ZoneOffsets } from '../../postgres-protocol/settings/zone-offsets.ts'
import { BackendMessage } from '../../postgres-protocol/wire/message-types.ts'

/** A buffer of this size comes from Node's pool. */
const FIRST_BYTES = 1 << 10
const REUSED_BYTES_MAX = 4 << 20

export interface EncodedRows {
  /** Whole DataRow messages. */
  readonly messages: Buffer
  readonly rows: number
}

export interface RowOptions {
  /** The session's `TimeZone` setting, for timestamps as text. The default is UTC. */
  readonly timeZone?: string
  /** The session's `IntervalStyle` setting. The default is `postgres`. */
  readonly intervalStyle?: string
  /** Whether each column of the result is `jsonb` or an array of it. */
  readonly areJsonb?: readonly boolean[] | undefined
}

/** Number of copies of a batch that are made on its way to the client's socket. */
const COPIES = 4

export class RowEncoder {
  readonly #format: QueryResponse['format']
  readonly #fields: readonly ColumnField[]
  readonly #isBinary: (column: number) => boolean
  readonly #hasIsoIntervals: boolean
  readonly #zone: ZoneOffsets
  readonly #out = new ByteWriter(FIRST_BYTES, REUSED_BYTES_MAX)
  readonly #temporal = new TemporalWriter(this.#out)

  /** `formats` are as in Bind: none for text, one for all columns, or one for each; 1 is binary. */
  constructor(
    { format, header }: Pick<QueryResponse, 'format' | 'header'>,
    formats: readonly number[] = [],
    { timeZone = 'UTC', intervalStyle, areJsonb }: RowOptions = {},
  ) {
    this.#format = format
    this.#fields = withJsonb(decodeFields(format, header), areJsonb)
    this.#isBinary = (column) => (formats.length > 1 ? formats[column] : formats[0]) === 1
    this.#hasIsoIntervals = intervalStyle === 'iso_8601'
    this.#zone = ZoneOffsets.of(timeZone)
  }

  get columns(): RowColumn[] {
    return this.#fields.map((field, column) => {
      const { typeId, typeBytes, typeModifier } = typeOfField(field)
      const isBinary = this.#isBinary(column)
      return { name: field.name, typeId, typeBytes, typeModifier, isBinary }
    })
  }

  /** @throws MeshError ERR_PROTOCOL */
  encode(batch: Uint8Array): EncodedRows {
    const { rows, columns } = decodeColumns(this.#format, this.#fields, batch)
    const out = this.#out
    const writers = this.#fields.map((field, index) =>
      createColumnWriter(field, columns[index] as ColumnData, {
        out,
        temporal: this.#temporal,
        zone: this.#zone,
        hasIsoIntervals: this.#hasIsoIntervals,
        isBinary: this.#isBinary(index),
      }),
    )
    for (let row = 0; row < rows; row++) {
      out.byte(BackendMessage.dataRow)
      const start = out.at
      out.int32(0)
      out.int16(writers.length)
      for (const write of writers) write(row)
      out.putInt32(out.at - start, start)
    }
    const messages = out.take()
    buffersMade(COPIES * messages.length)
    return { messages, rows }
  }
}
