/**
 * Shares a question about the present among its callers, like a group commit. The answer to an
 * earlier question could miss what happened since, so callers that come while one is under way
 * share the next one. One connection thus serves any number of callers.
 *
 * At a distance that wait would cost a second round trip, so questions overlap there.
 */
import { background } from '../background.ts'
import type { Clock } from './clock.ts'

/** From this round trip on, saving one is worth more work for the server. */
export const FAR_MS = 5
const GAP_MS_MIN = 2
const PER_ROUND_TRIP_MAX = 32

export interface SharedQuestionDeps<Answer> {
  /** Must not reject. Null if the answer is unknown. */
  readonly ask: () => Promise<Answer | null>
  /** Called once for each question, before its callers continue. Null after a timeout. */
  readonly onAnswer?: (answer: Answer | null) => void
  /** Delays each question to the end of the event loop's turn, so that all its callers share it. */
  readonly defer?: ((ask: () => void) => void) | undefined
  /** The shortest recent round trip. Absent: one question is under way at a time. */
  readonly roundTripMs?: (() => number) | undefined
  readonly timeoutMs: number
  readonly clock: Clock
}

export class SharedQuestion<Answer> {
  readonly #deps: SharedQuestionDeps<Answer>
  /** The question that the next one waits for. */
  #latest: object | null = null
  #open = 0
  readonly #overdue = new Set<object>()
  /** The answer for callers that came after the pending question was asked. */
  #next: PromiseWithResolvers<Answer | null> | null = null
  /** The callers of `#next`; undefined stands for one that cannot leave. */
  readonly #waiting = new Set<AbortSignal | undefined>()

  constructor(deps: SharedQuestionDeps<Answer>) {
    this.#deps = deps
  }

  /** Whether a question has passed its timeout, and is still unanswered. */
  get isOverdue(): boolean {
    return this.#overdue.size > 0
  }

  /**
   * The answer at some moment after this call; null if it is unknown or late. Never rejects. A
   * question is skipped if the signals of all its callers have aborted before its turn.
   */
  ask(signal?: AbortSignal): Promise<Answer | null> {
    // Another question would only wait behind the overdue one.
    if (this.isOverdue) return Promise.resolve(null)
    this.#waiting.add(signal)
    const { promise } = (this.#next ??= Promise.withResolvers())
    if (this.#latest === null) this.#askNext()
    return promise
  }

  #askNext(): void {
    const { defer = (ask) => ask() } = this.#deps
    const question = (this.#latest = this.#next as PromiseWithResolvers<Answer | null>)
    defer(() => {
      this.#takeNext()
      background(this.#run(question))
    })
  }

  async #run(question: PromiseWithResolvers<Answer | null>): Promise<void> {
    const { ask, onAnswer, roundTripMs, timeoutMs, clock } = this.#deps
    const timer = clock.setTimer(timeoutMs, () => {
      this.#overdue.add(question)
      onAnswer?.(null)
      question.resolve(null)
      this.#takeNext()?.resolve(null)
    })
    const tripMs = roundTripMs?.() ?? 0
    const gapMs = Math.max(GAP_MS_MIN, tripMs / PER_ROUND_TRIP_MAX)
    // Questions that have taken two round trips wait at a busy server, where more would only queue.
    const overlaps = ++this.#open * gapMs < 2 * tripMs && tripMs >= FAR_MS
    const gap = overlaps ? clock.setTimer(gapMs, () => this.#makeWay(question)) : null
    const answer = await ask()
    this.#open--
    timer.cancel()
    gap?.cancel()
    if (!this.#overdue.delete(question)) onAnswer?.(answer)
    question.resolve(answer)
    this.#makeWay(question)
  }

  /** Lets the next question go, unless a later one holds it up. */
  #makeWay(question: object): void {
    if (this.#latest !== question) return
    this.#latest = null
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
