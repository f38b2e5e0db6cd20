/**
 * Remembers who has left a question unanswered, so that only the first reads wait for a frozen
 * server or node. The question is repeated in the background, and any answer ends the silence.
 */
import { background } from '../../../base/background.ts'
import { waitAtMost, type Clock } from '../../../base/time/clock.ts'

/** A silence is forgotten when nobody has needed it for this long. */
const WANTED_MS = 10_000

export class Silences {
  readonly #clock: Clock
  /** For each silent party, when its answer was last wanted. */
  readonly #wantedMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the answer; null if there is none within the time, or if the party is silent.
   * @param ask never rejects, and resolves with null when it fails or gives up
   */
  async ask<T>(party: string, withinMs: number, ask: () => Promise<T | null>): Promise<T | null> {
    const clock = this.#clock
    if (this.#wantedMs.has(party)) {
      this.#wantedMs.set(party, clock.nowMs())
      return null
    }
    const attempt = async (): Promise<{ answer: T | null; isLate: boolean }> => {
      const askedMs = clock.nowMs()
      const answer = await ask()
      return { answer, isLate: answer === null && clock.nowMs() - askedMs >= withinMs }
    }
    const first = attempt()
    let outcome = null as Awaited<typeof first> | null
    const answered = first.then((result) => (outcome = result))
    await waitAtMost(clock, withinMs, answered)
    // After a stall of this process, the answer may lie unread in its socket.
    if (outcome === null) await waitAtMost(clock, 1, answered)
    if (outcome?.isLate === false) return outcome.answer
    if (!this.#wantedMs.has(party)) background(this.#follow(party, first, attempt))
    return null
  }

  async #follow(
    party: string,
    first: Promise<{ isLate: boolean }>,
    again: () => Promise<{ isLate: boolean }>,
  ): Promise<void> {
    const isWanted = (): boolean =>
      this.#clock.nowMs() - (this.#wantedMs.get(party) ?? -Infinity) < WANTED_MS
    this.#wantedMs.set(party, this.#clock.nowMs())
    let { isLate } = await first
    while (isLate && isWanted()) ({ isLate } = await again())
    this.#wantedMs.delete(party)
  }

  stop(): void {
    this.#wantedMs.clear()
  }
}
