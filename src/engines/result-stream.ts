import type { EngineBatch } from '../query-protocol/results/encoded-result.ts'

export interface ResultStreamDeps {
  readonly start: { readonly first: EngineBatch | null; readonly complete: boolean }
  /** Encodes the batches after the first. */
  readonly encoder: { next(): Promise<EngineBatch | null> }
  /** Runs after the last batch; its failure fails the result. */
  readonly finish: () => Promise<void>
  /** Runs when the reader abandons the result. */
  readonly leave: () => Promise<void>
  /** Ends the run and returns the error to throw. */
  readonly fail: (error: unknown) => Promise<Error>
}

/**
 * The batches of one result, pulled one by one. This is a class because a generator's `return()`
 * before the first pull would not release the connection.
 */
export class ResultStream implements AsyncIterableIterator<EngineBatch> {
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
