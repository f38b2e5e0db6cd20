/** A result as its engine encoded it. Nodes pass these bytes on unchanged. */
import type { QueryWarning } from '../core/warnings.ts'

/**
 * - `arrow`: the header is an Arrow IPC schema message and each batch a record-batch message, both
 * encapsulated.
 * - `columns`: see columns-format.ts.
 * - `raw`: opaque, for benchmarks.
 * - `postgres`: rows as a PostgreSQL server sent them, only for readers that ask for it; see
 * postgres/server-rows.ts.
 *
 * The index is sent on the wire: append only.
 */
export const RESULT_FORMATS = ['arrow', 'columns', 'raw', 'postgres'] as const

export type ResultFormat = (typeof RESULT_FORMATS)[number]

/** Every format, as a mask of bits by the format's index. */
export const ALL_FORMATS = (1 << RESULT_FORMATS.length) - 1

export function takesFormat(formats: number, format: ResultFormat): boolean {
  return (formats & (1 << RESULT_FORMATS.indexOf(format))) !== 0
}

/** Whether a reader takes rows as a PostgreSQL server sends them. `formats`: its mask, if any. */
export function takesServerRows(formats: number | undefined): boolean {
  return formats !== undefined && takesFormat(formats, 'postgres')
}

export interface EngineBatch {
  readonly bytes: Uint8Array
  readonly rows: number
  /** Uncompressed size of a compressed batch; engines do not set it. */
  readonly rawBytes?: number
}

export interface EngineResult {
  readonly format: ResultFormat
  readonly header: Uint8Array
  /** Reasons why the rows may be wrong or incomplete. Absent: there are none. */
  readonly warnings?: readonly QueryWarning[] | undefined
  /** Computes at most one batch ahead. `return()` releases the engine. Throws MeshError. */
  readonly batches: AsyncIterable<EngineBatch>
  /**
   * Position of the write in the log that the copies replicate, once the batches have ended. Null
   * if it is unknown; absent if the request did not want it. See `QueryEngine.awaitPosition`.
   */
  position?(): string | null
}

/** Reads and discards a result's batches, so that its query ends normally. */
export async function readToEnd(batches: AsyncIterable<unknown>): Promise<void> {
  const iterator = batches[Symbol.asyncIterator]()
  while ((await iterator.next()).done !== true);
}
