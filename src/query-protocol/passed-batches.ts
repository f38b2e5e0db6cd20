/**
 * Result batches with an observer between their source and their reader.
 *
 * This is not an async generator, because a generator's `return()` runs no `finally` before the
 * first `next()`, and waits for a pending `next()`: a reader that abandons the result would keep
 * everything upstream running. `PassedBatches` passes `return()` on at once in both cases.
 */
import type { EngineBatch } from './results/encoded-result.ts'

type Step = IteratorResult<EngineBatch, undefined>

export interface BatchObserver {
  /** The reader asks for the next batch. */
  handleAsked?(): void
  /**
   * May return another batch for the reader. If it throws or rejects, the source is released and
   * the reader gets the error.
   */
  handleBatch?(batch: EngineBatch): EngineBatch | Promise<EngineBatch> | void
  /** The source has delivered all batches. */
  handleCompleted?(): void
  /** Returns the error to give to the reader when the source fails. Called before `handleEnded`. */
  explain?(error: unknown): unknown
  /** Called once and last, whether the batches were completed, failed or were abandoned. */
  handleEnded?(): void
}

export class PassedBatches implements AsyncIterableIterator<EngineBatch, undefined> {
  readonly #batches: AsyncIterable<EngineBatch>
  readonly #observer: BatchObserver
  #iterator: AsyncIterator<EngineBatch> | null = null
  #fetched: IteratorResult<EngineBatch> | null = null
  /** The reader gets nothing more: the batches were completed, failed or were abandoned. */
  #isOver = false
  #isEnded = false

  constructor(batches: AsyncIterable<EngineBatch>, observer: BatchObserver) {
    this.#batches = batches
    this.#observer = observer
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /**
   * Fetches the first step ahead of the reader. The observer sees it when the reader asks for it.
   * @throws what the source throws
   */
  async prefetch(): Promise<void> {
    this.#fetched = await this.#source().next()
  }

  async next(): Promise<Step> {
    if (this.#isOver) return { done: true, value: undefined }
    const observer = this.#observer
    let step: IteratorResult<EngineBatch>
    try {
      observer.handleAsked?.()
      step = this.#fetched ?? (await this.#source().next())
      this.#fetched = null
      if (step.done === true && !this.#wasLeft()) observer.handleCompleted?.()
    } catch (error) {
      this.#isOver = true
      const explained = observer.explain === undefined ? error : observer.explain(error)
      this.#end()
      throw explained
    }
    if (this.#wasLeft()) return { done: true, value: undefined }
    if (step.done === true) {
      this.#isOver = true
      this.#end()
      return { done: true, value: undefined }
    }
    try {
      const batch = observer.handleBatch?.(step.value) ?? step.value
      return { done: false, value: batch instanceof Promise ? await batch : batch }
    } catch (error) {
      await this.return()
      throw error
    }
  }

  async return(): Promise<Step> {
    if (this.#isOver) return { done: true, value: undefined }
    this.#isOver = true
    try {
      await this.#source().return?.()
    } finally {
      this.#end()
    }
    return { done: true, value: undefined }
  }

  #source(): AsyncIterator<EngineBatch> {
    return (this.#iterator ??= this.#batches[Symbol.asyncIterator]())
  }

  /** A method, because the type checker assumes that a field keeps its value across an await. */
  #wasLeft(): boolean {
    return this.#isOver
  }

  #end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#observer.handleEnded?.()
  }
}
