/** The start of an encoded result, and the stream of its batches. Both engines use them. */
import { encodeArrowSchema } from '../query-protocol/results/arrow-writer.ts'
import type { ColumnData, ColumnField } from '../query-protocol/results/column-field.ts'
import {
  encodeColumnsBatch,
  encodeColumnsHeader,
} from '../query-protocol/results/columns-format.ts'
import type {
  EngineBatch,
  EngineResult,
  ResultFormat,
} from '../query-protocol/results/encoded-result.ts'

/** Size at which a batch is sent. Converting it blocks the event loop for about 5 ms. */
export const BATCH_BYTES_TARGET = 256 * 1024
/** A complete result up to this size uses the `columns` format, which is smaller and faster. */
export const SMALL_RESULT_BYTES_MAX = 64 * 1024

export interface EncodedStart {
  readonly format: ResultFormat
  readonly header: Uint8Array
  /** Null when the result has no rows. */
  readonly first: EngineBatch | null
  /** True if `first` is the whole result. */
  readonly complete: boolean
}

/** Encodes a complete result in the `columns` format. */
export function encodeWhole(
  fields: readonly ColumnField[],
  columns: readonly ColumnData[],
  rows: number,
): EncodedStart {
  const first = rows === 0 ? null : { bytes: encodeColumnsBatch(fields, columns, rows), rows }
  return { format: 'columns', header: encodeColumnsHeader(fields), first, complete: true }
}

export function arrowStart(
  fields: readonly ColumnField[],
  first: EngineBatch | null,
): EncodedStart {
  return { format: 'arrow', header: encodeArrowSchema(fields), first, complete: false }
}

export interface ResultStreamDeps {
  readonly start: EncodedStart
  /** Encodes the batches after the first. */
  readonly encoder: { next(): Promise<EngineBatch | null> }
  /** Runs after the last batch; its failure fails the result. */
  readonly finish: () => Promise<void>
  /** Runs when the reader abandons the result. */
  readonly leave: () => Promise<void>
  /** Ends the run and returns the error to throw. */
  readonly fail: (error: unknown) => Promise<Error>
}

export function streamResult(deps: ResultStreamDeps): EngineResult {
  const { format, header } = deps.start
  return { format, header, batches: new ResultStream(deps) }
}

/**
 * The batches of one result, pulled one by one. This is a class because a generator's `return()`
 * before the first pull would not release the connection.
 */
class ResultStream implements AsyncIterableIterator<EngineBatch> {
  readonly #deps: ResultStreamDeps
  #first: EngineBatch | null
  #isOpen: boolean
  #last: Promise<unknown> = Promise.resolve()

  constructor(deps: ResultStreamDeps) {
    this.#deps = deps
    this.#first = deps.start.first
    this.#isOpen = !deps.start.complete
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<EngineBatch, undefined>> {
    const pulled = this.#last.then(() => this.#pull())
    this.#last = pulled.catch(() => undefined)
    return pulled
  }

  async #pull(): Promise<IteratorResult<EngineBatch, undefined>> {
    const first = this.#first
    this.#first = null
    if (first !== null) return { done: false, value: first }
    if (!this.#isOpen) return { done: true, value: undefined }
    try {
      const value = await this.#deps.encoder.next()
      if (value !== null) return { done: false, value }
      this.#isOpen = false
      await this.#deps.finish()
      return { done: true, value: undefined }
    } catch (error) {
      this.#isOpen = false
      throw await this.#deps.fail(error)
    }
  }

  async return(): Promise<IteratorResult<EngineBatch, undefined>> {
    this.#first = null
    this.#isOpen = false
    await this.#deps.leave()
    return { done: true, value: undefined }
  }
}
