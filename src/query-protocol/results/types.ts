/** A result as its reader sees it, in any format. */

export interface ResultColumn {
  readonly name: string
  /** The engine's name of the type, e.g. `BIGINT`, `DECIMAL(18,3)`, `TIMESTAMP WITH TIME ZONE`. */
  readonly type: string
}

/**
 * 64-bit integers are bigint, DECIMAL and HUGEINT are exact strings, DATE is `YYYY-MM-DD`,
 * TIMESTAMP is an ISO string to the microsecond (with `Z` when it has a zone), TIME and INTERVAL
 * are strings as the engine writes them, BLOB is Uint8Array, lists are arrays, structs and maps are
 * plain objects.
 */
export type ResultValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly ResultValue[]
  | { readonly [field: string]: ResultValue }

/**
 * A number with more digits than JavaScript's numbers hold, in results that are read for text
 * output. The index signature lets it stand among `ResultValue`s.
 */
export class ExactNumber {
  readonly [part: string]: string
  readonly digits: string

  constructor(digits: string) {
    this.digits = digits
  }
}

/** Reads the value of a row from its column. */
export type ValueReader = (row: number) => ResultValue

/** How DECIMAL is written in JSON: as a string, or as a number with all its digits. */
export const decimalForms = ['text', 'number'] as const
export type DecimalForm = (typeof decimalForms)[number]

export interface ResultBatch {
  readonly rowCount: number
  value(rowIndex: number, columnIndex: number): ResultValue
}

export interface ResultDecoder {
  readonly columns: readonly ResultColumn[]
  /** @throws MeshError ERR_PROTOCOL when the bytes are not a batch of this result */
  decode(bytes: Uint8Array): ResultBatch
}
