import { waitAtMost } from '../../../base/time/clock.ts'
import { SharedQuestion } from '../../../base/time/shared-question.ts'
import { systemClock } from '../../../base/time/system-clock.ts'

/** After this time, sessions ask on their own connections. */
const ANSWER_MS = 1_000

export interface VersionSource {
  /** Must not reject. Null if the server cannot be asked without a connection of the pool. */
  readonly ask: () => Promise<string | null>
  readonly roundTripMs: () => number
}

/**
 * The latest version of the stored code that was read at one server. A reading serves every session
 * whose statements had ended when it began. Steps put those ends and the readings in order.
 */
export class CodeReading {
  readonly #question: SharedQuestion<never> | undefined
  #step = 0
  #latest = { version: '', step: 0 }
  /** The last question that a session has asked on its own connection, until an answer comes. */
  #asked: { readonly step: number; answer?: PromiseWithResolvers<void> } | null = null

  constructor(source?: VersionSource) {
    this.#question =
      source &&
      new SharedQuestion<never>({
        ask: async () => {
          this.add(this.nextStep(), await source.ask())
          return null
        },
        defer: setImmediate,
        roundTripMs: source.roundTripMs,
        timeoutMs: ANSWER_MS,
        clock: systemClock,
      })
  }

  nextStep(): number {
    return ++this.#step
  }

  /** Returns the step of a question that a session asks on its own connection. */
  handleAsked(): number {
    this.#asked = { ...this.#asked, step: this.nextStep() }
    return this.#asked.step
  }

  /** Takes the answer to a question that was asked at this step. */
  add(step: number, version: string | null): void {
    if (version !== null && step > this.#latest.step) this.#latest = { version, step }
    this.#asked?.answer?.resolve()
    this.#asked = null
  }

  versionAfter(step: number): string | null {
    return this.#latest.step > step ? this.#latest.version : null
  }

  /**
   * Waits for a reading that may serve a session whose statements have ended at this step. Returns
   * null if the session has to ask on its own connection.
   */
  readAfter(step: number): Promise<unknown> | null {
    if (this.#question !== undefined) return this.#question.ask()
    const asked = this.#asked
    if (asked === null || asked.step < step) return null
    asked.answer ??= Promise.withResolvers()
    return waitAtMost(systemClock, ANSWER_MS, asked.answer.promise)
  }
}
