/** A failover keeps just the part of a PostgreSQL log that synchronous standbys have confirmed. */
import { background } from '../../base/background.ts'
import { pause, waitAtMost, type Clock } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import type { StandbysAnswer } from '../../engines/postgres/commits/standbys.ts'
import { isAtOrBefore, readPosition } from '../../query-protocol/core/position.ts'
import type { Copy } from './copy.ts'

/** The answer that there are none serves this long, and is then renewed in the background. */
const VALID_MS = 1_000
const ANSWER_MS = 1_000
/** A healthy standby confirms within its round trip, for which the commit has waited as well. */
const CONFIRM_MS = 500

export interface SynchronousStandbysDeps {
  /** Null unless a PostgreSQL primary is known. */
  readonly primary: () => Copy | null
  readonly nearestReplica: () => Copy | null
  readonly clock: Clock
}

export class SynchronousStandbys {
  readonly #deps: SynchronousStandbysDeps
  readonly #question: SharedQuestion<StandbysAnswer>
  /** The primary's last answer about its standbys; null before the first of this epoch. */
  #last: { readonly answer: StandbysAnswer; readonly atMs: number } | null = null

  constructor(deps: SynchronousStandbysDeps) {
    const { primary, clock } = deps
    this.#deps = deps
    this.#question = new SharedQuestion<StandbysAnswer>({
      ask: async () => (await primary()?.standbys()) ?? null,
      onAnswer: (answer) => {
        this.#last = { answer: answer ?? 'none', atMs: clock.nowMs() }
      },
      timeoutMs: ANSWER_MS,
      clock,
    })
  }

  handleEpoch(): void {
    this.#last = null
  }

  /**
   * Returns a position that covers all commits before the primary's `position`, and that a failover
   * to a synchronous standby keeps. That one may include other sessions' rows, which the primary
   * has not sent. Without such standbys, or their answer, it is returned as it is. Never rejects.
   */
  async lasting(position: string): Promise<string> {
    const { clock } = this.#deps
    if (position === '' || this.#hasNone()) return position
    const untilMs = clock.nowMs() + CONFIRM_MS
    let lasting = position
    for (let delayMs = 0; ; delayMs = 2 * delayMs + 1) {
      const standbys = await this.#question.ask()
      if (standbys === null || standbys === 'none' || standbys.confirmed === 0n) return lasting
      if (delayMs === 0 && lsnOf(position) > standbys.flushed)
        lasting = await this.#withoutUnsent(position)
      const isUnsent = lsnOf(lasting) > standbys.flushed && lasting === position && delayMs > 0
      const isOver = clock.nowMs() + delayMs >= untilMs
      if (lsnOf(lasting) <= standbys.confirmed || isUnsent || isOver) return lasting
      if (delayMs > 0) await pause(clock, delayMs)
    }
  }

  /** A replica can prove that it has all commits before a position that it has not reached. */
  async #withoutUnsent(position: string): Promise<string> {
    const replica = this.#deps.nearestReplica()
    let lasting = position
    const ask = async (): Promise<void> => {
      const shown = (await replica?.reaches(position)) === true ? await replica?.shown() : null
      if (typeof shown === 'string' && isAtOrBefore(shown, position)) lasting = shown
    }
    await waitAtMost(this.#deps.clock, CONFIRM_MS, ask())
    return lasting
  }

  /** Whether the primary had no synchronous standbys at its last answer. */
  #hasNone(): boolean {
    const { primary, clock } = this.#deps
    if (primary() === null) return true
    if (this.#last?.answer !== 'none') return false
    if (clock.nowMs() - this.#last.atMs > VALID_MS) {
      this.#last = { answer: 'none', atMs: clock.nowMs() }
      background(this.#question.ask())
    }
    return true
  }
}

function lsnOf(position: string): bigint {
  return readPosition(position)?.lsn ?? 0n
}
