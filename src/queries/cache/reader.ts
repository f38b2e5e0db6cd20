/** One of the readers that share an execution. */
import { MeshError } from '../../base/errors.ts'
import type { EngineBatch, EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { guarded } from '../../base/background.ts'

/** Runs the query. Aborting the signal cancels it. */
export type Start = (signal: AbortSignal) => Promise<EngineResult>

export type Step = IteratorResult<EngineBatch, void>

interface Waiting {
  readonly resolve: (step: Step | Promise<Step>) => void
  readonly reject: (error: unknown) => void
}

/** The execution, as its readers use it. */
interface ReadableRun {
  /** The next step of the reader, or null if it has to wait. */
  take(reader: Reader): Step | null
  /** Pulls a batch for the waiting readers, unless the buffer is full. */
  pump(): void
  leave(reader: Reader, reason: unknown): void
  hasForm(result: EngineResult): boolean
}

export const done: Step = { done: true, value: undefined }

/** The consumer must not call `next` while a batch is pending. */
export class Reader implements AsyncIterator<EngineBatch, void, void>, AsyncIterable<EngineBatch> {
  readonly #run: ReadableRun
  readonly #signal: AbortSignal
  readonly #start: Start
  readonly #onAbort = guarded((): void => {
    this.fail(this.#signal.reason)
  })
  #refuseOpening: ((error: unknown) => void) | null = null
  #waiting: Waiting | null = null
  #alone: Promise<AsyncIterator<EngineBatch>> | null = null
  #isDetached = false
  /** `failure` is the error that the consumer has not received yet. */
  #ended: { readonly failure: { readonly error: unknown } | null } | null = null
  /** Number of batches read. */
  position = 0

  constructor(run: ReadableRun, signal: AbortSignal, start: Start) {
    this.#run = run
    this.#signal = signal
    this.#start = start
    signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  get isWaiting(): boolean {
    return this.#waiting !== null
  }

  /** @throws what the execution throws, or the reason of this reader's signal */
  open(opening: Promise<EngineResult>): Promise<EngineResult> {
    return new Promise((resolve, reject) => {
      this.#refuseOpening = reject
      opening.then(
        (result) => {
          this.#refuseOpening = null
          resolve(result)
        },
        (error: unknown) => {
          this.fail(error)
        },
      )
    })
  }

  next(): Promise<Step> {
    if (this.#waiting !== null) throw new Error('next was called while a batch is awaited')
    const step = this.#isDetached || this.#ended !== null ? null : this.#run.take(this)
    if (step !== null) return Promise.resolve(step)
    // `take` may have detached or failed this reader.
    if (this.#ended !== null) return this.#settled()
    if (this.#isDetached) return this.#nextAlone()
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
      this.#run.pump()
    })
  }

  async return(): Promise<Step> {
    const alone = this.#alone
    this.complete()
    if (alone !== null) await (await alone).return?.()
    return done
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  wake(step: Step): void {
    const waiting = this.#waiting
    this.#waiting = null
    waiting?.resolve(step)
  }

  /** Ends the reader: it has read everything, or wants no more. */
  complete(): void {
    const waiting = this.#finish()
    this.#ended ??= { failure: null }
    waiting?.resolve(done)
  }

  /** Gives the error to the consumer now if it waits, otherwise at its next step. */
  fail(error: unknown): void {
    if (this.#ended !== null) return
    const refuse = this.#waiting?.reject ?? this.#refuseOpening
    this.#ended = { failure: refuse === null ? { error } : null }
    this.#finish()
    refuse?.(error)
  }

  /** Makes the reader run the query itself when it goes on. It must not have read a batch yet. */
  detach(): void {
    this.#isDetached = true
    this.#signal.removeEventListener('abort', this.#onAbort)
    const waiting = this.#waiting
    this.#waiting = null
    waiting?.resolve(this.#nextAlone())
  }

  async #nextAlone(): Promise<Step> {
    this.#alone ??= this.#runAlone()
    const step = await (await this.#alone).next()
    return step.done === true ? done : step
  }

  async #runAlone(): Promise<AsyncIterator<EngineBatch>> {
    this.#signal.throwIfAborted()
    const result = await this.#start(this.#signal)
    const iterator = result.batches[Symbol.asyncIterator]()
    if (this.#run.hasForm(result)) return iterator
    await iterator.return?.()
    throw new MeshError(
      'ERR_QUERY_BROKEN',
      'the columns or warnings of the result changed before its first rows were read',
      { details: { rows: 0 } },
    )
  }

  #settled(): Promise<Step> {
    const failure = this.#ended?.failure ?? null
    this.#ended = { failure: null }
    return failure === null ? Promise.resolve(done) : Promise.reject(failure.error as Error)
  }

  #finish(): Waiting | null {
    const waiting = this.#waiting
    this.#waiting = null
    this.#refuseOpening = null
    this.#signal.removeEventListener('abort', this.#onAbort)
    this.#run.leave(this, this.#signal.aborted ? this.#signal.reason : undefined)
    return waiting
  }
}
