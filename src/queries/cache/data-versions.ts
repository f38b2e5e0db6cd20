/**
 * Asks an engine which version of its data a read would see now. Concurrent reads share their
 * questions, so that one connection serves any number of them.
 */
import { raceSignal } from 'race-signal'
import type { Clock } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import type { QueryEngine } from '../../engines/engine.ts'

export interface DataVersionsDeps {
  readonly engines: ReadonlyMap<string, Pick<QueryEngine, 'dataVersion' | 'mayVary'>>
  /** Called before the callers continue. */
  readonly onVersion: (database: string, version: string) => void
  readonly clock: Clock
}

/** Timeout for a version check. After it, running the read is faster than waiting. */
export const VERSION_WAIT_MS_MAX = 1000

export class DataVersions {
  readonly #deps: DataVersionsDeps
  readonly #questions = new Map<string, SharedQuestion<string>>()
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
    return await raceSignal(this.#questionOf(database).ask(signal), signal)
  }

  #questionOf(database: string): SharedQuestion<string> {
    const { clock, onVersion } = this.#deps
    const known = this.#questions.get(database)
    if (known !== undefined) return known
    const question = new SharedQuestion({
      clock,
      timeoutMs: VERSION_WAIT_MS_MAX,
      ask: () => this.#answer(database),
      onAnswer: (version) => {
        if (version === null) this.#unknown++
        else onVersion(database, version)
      },
    })
    this.#questions.set(database, question)
    return question
  }

  async #answer(database: string): Promise<string | null> {
    this.#asked++
    try {
      return (await this.#deps.engines.get(database)?.dataVersion?.()) ?? null
    } catch {
      // The program's own engine may throw. Its queries will show what is wrong with it.
      return null
    }
  }
}
