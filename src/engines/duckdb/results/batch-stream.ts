import type { EngineBatch } from '../../../query-protocol/results/encoded-result.ts'
import type { QueryRun } from '../connections/query-run.ts'
import type { ResultEncoder } from './result-encoder.ts'

/**
 * The batches of one result, pulled one by one. This is a class because `return()` before the first
 * pull must release the connection, which an unstarted generator would not do.
 */
export class BatchStream implements AsyncIterableIterator<EngineBatch> {
  readonly #run: Pick<QueryRun, 'end'>
  readonly #fail: (error: unknown) => Promise<Error>
  #first: EngineBatch | null
  #encoder: ResultEncoder | null
  #pull: Promise<unknown> = Promise.resolve()

  /**
   * `encoder` is null if `first` is the whole result. `fail` ends the run and returns the error.
   */
  constructor(
    run: Pick<QueryRun, 'end'>,
    first: EngineBatch | null,
    encoder: ResultEncoder | null,
    fail: (error: unknown) => Promise<Error>,
  ) {
    this.#run = run
    this.#first = first
    this.#encoder = encoder
    this.#fail = fail
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<EngineBatch, undefined>> {
    const result = this.#pull.then(() => this.#next())
    this.#pull = result.catch(() => undefined)
    return result
  }

  async #next(): Promise<IteratorResult<EngineBatch, undefined>> {
    const first = this.#first
    if (first !== null) {
      this.#first = null
      return { done: false, value: first }
    }
    const encoder = this.#encoder
    if (encoder === null) return { done: true, value: undefined }
    try {
      const batch = await encoder.next()
      if (batch !== null) return { done: false, value: batch }
    } catch (error) {
      this.#leaveEncoder()
      throw await this.#fail(error)
    }
    this.#encoder = null
    await this.#run.end()
    return { done: true, value: undefined }
  }

  async return(): Promise<IteratorResult<EngineBatch, undefined>> {
    this.#first = null
    this.#leaveEncoder()
    await this.#run.end()
    return { done: true, value: undefined }
  }

  #leaveEncoder(): void {
    this.#encoder?.close()
    this.#encoder = null
  }
}
