/** Cuts what a client copies in into records of fields. The data may be cut anywhere. */

/** A record may not be larger, so that a client cannot fill the memory. */
export const RECORD_BYTES_MAX = 64 << 20

export interface CopyRecord<Field> {
  /** Null for null. */
  readonly fields: ReadonlyArray<Field | null>
  /** From 1. */
  readonly line: number
}

export interface RecordReader<Field> {
  /** @throws SessionError */
  push(data: Buffer): Array<CopyRecord<Field>>
  /** Returns the last record if no newline ended it. @throws SessionError */
  end(): Array<CopyRecord<Field>>
}
