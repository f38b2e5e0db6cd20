/**
 * Asks an engine which version of its data a read would see now. An earlier answer would miss what
 * was committed since, so callers that come while a question is under way share the next one, like
 * a group commit. One connection thus serves any number of reads.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { unlessAborted } from '../../base/unless-aborted.ts'

export interface DataVersionsDeps {
  readonly engines: ReadonlyMap<string, Pick<QueryEngine, 'dataVersion'>>
  /** Called before the callers continue. */
  readonly onVersion: (database: string, version: string) => void
  readonly clock: Clock
}

/** Timeout for a version check. After it, running the read is faster than waiting. */
export const VERSION_WAIT_MS_MAX = 1000

interface Question {
  /** True if the question is still unanswered after `VERSION_WAIT_MS_MAX`. */
  isOverdue: boolean
  /** The next question, for callers that came after this one was asked. */
  next: { readonly answer: PromiseWithResolvers<string | null>; waiting: number } | null
}

export class DataVersions {
  readonly #deps: DataVersionsDeps
  /** The pending question of each database. */
  readonly #questions = new Map<string, Question>()
  #asked = 0
  #unknown = 0

  constructor(deps: DataVersionsDeps) {
    this.#deps = deps
  }

  get counters(): { readonly versionsAsked: number; readonly versionsUnknown: number } {
    return { versionsAsked: this.#asked, versionsUnknown: this.#unknown }
  }

  /** Whether the engine reports versions of its data. */
  isNamed(database: string): boolean {
    return this.#deps.engines.get(database)?.dataVersion !== undefined
  }

  /**
   * The version at some moment after this call; null when the engine cannot say in time.
   * @throws only the signal's reason
   */
  async current(database: string, signal: AbortSignal): Promise<string | null> {
    signal.throwIfAborted()
    const question = this.#questions.get(database)
    if (question === undefined) return await unlessAborted(this.#ask(database), signal)
    // Another question would only wait behind this one.
    if (question.isOverdue) return null
    const next = (question.next ??= { answer: Promise.withResolvers(), waiting: 0 })
    next.waiting++
    try {
      return await unlessAborted(next.answer.promise, signal)
    } finally {
      next.waiting--
    }
  }

  #ask(database: string): Promise<string | null> {
    this.#asked++
    const { promise, resolve } = Promise.withResolvers<string | null>()
    const question: Question = { isOverdue: false, next: null }
    this.#questions.set(database, question)
    const timer = this.#deps.clock.setTimer(VERSION_WAIT_MS_MAX, () => {
      question.isOverdue = true
      this.#unknown++
      resolve(null)
      question.next?.answer.resolve(null)
    })
    void this.#answer(database).then((version) => {
      timer.cancel()
      this.#questions.delete(database)
      // Too late: callers may have seen newer commits already.
      if (question.isOverdue) return
      if (version === null) this.#unknown++
      else this.#deps.onVersion(database, version)
      resolve(version)
      const { next } = question
      if (next !== null && next.waiting > 0) void this.#ask(database).then(next.answer.resolve)
    })
    return promise
  }

  async #answer(database: string): Promise<string | null> {
    try {
      return (await this.#deps.engines.get(database)?.dataVersion?.()) ?? null
    } catch {
      // The program's own engine may throw. Its queries will show what is wrong with it.
      return null
    }
  }
}
