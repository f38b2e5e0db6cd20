/**
 * Shares a question about the present among its callers, like a group commit. The answer to an
 * earlier question could miss what happened since, so callers that come while one is under way
 * share the next one. One connection thus serves any number of callers.
 */
import { background } from '../background.ts'
import type { Clock } from './clock.ts'

export interface SharedQuestionDeps<Answer> {
  /** Must not reject. Null if the answer is unknown. */
  readonly ask: () => Promise<Answer | null>
  /** Called once for each question, before its callers continue. Null after a timeout. */
  readonly onAnswer?: (answer: Answer | null) => void
  /** Delays each question to the end of the event loop's turn, so that all its callers share it. */
  readonly defer?: ((ask: () => void) => void) | undefined
  readonly timeoutMs: number
  readonly clock: Clock
}

export class SharedQuestion<Answer> {
  readonly #deps: SharedQuestionDeps<Answer>
  #state: 'idle' | 'asking' | 'overdue' = 'idle'
  /** The answer for callers that came after the pending question was asked. */
  #next: PromiseWithResolvers<Answer | null> | null = null
  /** The callers of `#next`; undefined stands for one that cannot leave. */
  readonly #waiting = new Set<AbortSignal | undefined>()

  constructor(deps: SharedQuestionDeps<Answer>) {
    this.#deps = deps
  }

  /** Whether a question has passed its timeout, and is still unanswered. */
  get isOverdue(): boolean {
    return this.#state === 'overdue'
  }

  /**
   * The answer at some moment after this call; null if it is unknown or late. Never rejects. A
   * question is skipped if the signals of all its callers have aborted before its turn.
   */
  ask(signal?: AbortSignal): Promise<Answer | null> {
    // Another question would only wait behind the overdue one.
    if (this.#state === 'overdue') return Promise.resolve(null)
    this.#waiting.add(signal)
    const { promise } = (this.#next ??= Promise.withResolvers())
    if (this.#state === 'idle') this.#askNext()
    return promise
  }

  #askNext(): void {
    const { defer = (ask) => ask() } = this.#deps
    this.#state = 'asking'
    defer(() => {
      const next = this.#takeNext() as PromiseWithResolvers<Answer | null>
      background(this.#run(next.resolve))
    })
  }

  async #run(resolve: (answer: Answer | null) => void): Promise<void> {
    const { ask, onAnswer, timeoutMs, clock } = this.#deps
    const timer = clock.setTimer(timeoutMs, () => {
      this.#state = 'overdue'
      onAnswer?.(null)
      resolve(null)
      this.#takeNext()?.resolve(null)
    })
    const answer = await ask()
    timer.cancel()
    if (this.#state === 'asking') onAnswer?.(answer)
    this.#state = 'idle'
    resolve(answer)
    const isWanted = [...this.#waiting].some((signal) => signal?.aborted !== true)
    if (isWanted) this.#askNext()
    else this.#takeNext()?.resolve(null)
  }

  #takeNext(): PromiseWithResolvers<Answer | null> | null {
    const next = this.#next
    this.#next = null
    this.#waiting.clear()
    return next
  }
}
