/** Converts a result for a caller that cannot read the format which the engine has chosen. */
import { encodeArrowBatch, encodeArrowSchema } from './arrow-writer.ts'
import { encodeColumnsBatch, encodeColumnsHeader } from './columns-format.ts'
import { decodeColumns, decodeFields } from './decoder.ts'
import { type EngineBatch, type EngineResult, takesFormat } from './encoded-result.ts'

const ENCODERS = [
  { format: 'arrow', encodeHeader: encodeArrowSchema, encodeBatch: encodeArrowBatch },
  { format: 'columns', encodeHeader: encodeColumnsHeader, encodeBatch: encodeColumnsBatch },
] as const

export interface Conversion extends Pick<EngineResult, 'format' | 'header'> {
  readonly convert: (batch: EngineBatch) => EngineBatch
}

/** Returns null if the caller names no format that every result can have. */
export function conversionOf(
  { format, header }: Pick<EngineResult, 'format' | 'header'>,
  formats: number,
): Conversion | null {
  const encoder = ENCODERS.find((one) => takesFormat(formats, one.format))
  if (encoder === undefined || format === 'raw') return null
  const fields = decodeFields(format, header)
  return {
    format: encoder.format,
    header: encoder.encodeHeader(fields),
    convert: ({ bytes }) => {
      const { rows, columns } = decodeColumns(format, fields, bytes)
      return { rows, bytes: encoder.encodeBatch(fields, columns, rows) }
    },
  }
}
