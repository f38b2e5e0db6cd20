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

  /** Takes the answer to a question that was asked at this step. */
  add(step: number, version: string | null): void {
    if (version !== null && step > this.#latest.step) this.#latest = { version, step }
  }

  versionAfter(step: number): string | null {
    return this.#latest.step > step ? this.#latest.version : null
  }

  /** Reads the version for all sessions. Returns null if each has to ask on its connection. */
  read(): Promise<unknown> | null {
    return this.#question?.ask() ?? null
  }
}
