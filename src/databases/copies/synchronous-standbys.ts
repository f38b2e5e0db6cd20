/**
 * What follows from a PostgreSQL primary's synchronous standbys. While a commit waits for them,
 * other replicas may show it before the primary does. And a failover keeps just the part of the log
 * that they have confirmed.
 */
import { background } from '../../base/background.ts'
import { pause, waitAtMost, type Clock } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import type { StandbysAnswer } from '../../engines/postgres/commits/standbys.ts'
import { isAtOrBefore, readPosition } from '../../query-protocol/core/position.ts'
import type { Copy } from './copy.ts'

/** An answer serves this long; one that names no standby is then renewed in the background. */
const VALID_MS = { synchronous: 100, none: 1_000 }
const ANSWER_MS = 1_000
/** A healthy standby confirms within its round trip, for which the commit has waited as well. */
const CONFIRM_MS = 500

export interface SynchronousStandbysDeps {
  /** Null unless a PostgreSQL primary is known. */
  readonly primary: () => Copy | null
  readonly nearestReplica: () => Copy | null
  readonly isPrimaryFar: () => boolean
  readonly clock: Clock
}

export class SynchronousStandbys {
  readonly #deps: SynchronousStandbysDeps
  readonly #question: SharedQuestion<StandbysAnswer>
  /** The primary's last answer about its standbys; null before the first of this epoch. */
  #last: { readonly answer: StandbysAnswer; readonly atMs: number } | null = null
  /** Whether the primary had synchronous standbys when it last answered, in whatever epoch. */
  wasSynchronous = false

  constructor(deps: SynchronousStandbysDeps) {
    const { primary, clock } = deps
    this.#deps = deps
    this.#question = new SharedQuestion<StandbysAnswer>({
      ask: async () => (await primary()?.standbys()) ?? null,
      onAnswer: (answer) => {
        this.#last = { answer: answer ?? 'none', atMs: clock.nowMs() }
        if (answer !== null) this.wasSynchronous = answer !== 'none'
      },
      timeoutMs: ANSWER_MS,
      clock,
    })
  }

  handleEpoch(): void {
    this.#last = null
  }

  /** Whether the primary may hide commits that a replica has shown. Null if it surely does not. */
  mayHideCommits(): Promise<boolean> | null {
    // No read waits for a second round trip to a far primary.
    const known = this.#recent(this.#deps.isPrimaryFar())
    if (known === null) return this.#question.ask().then(isStalled)
    return isStalled(known) ? Promise.resolve(true) : null
  }

  /**
   * Returns a position that covers all commits before the primary's `position`, and that a failover
   * to a synchronous standby keeps. That one may include other sessions' rows, which the primary
   * has not sent. Without such standbys, or their answer, it is returned as it is. Never rejects.
   */
  async lasting(position: string): Promise<string> {
    const { clock } = this.#deps
    if (position === '' || this.#recent(false) === 'none') return position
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

  /** Returns the last answer, unless the caller should wait for a new one. */
  #recent(isInHurry: boolean): StandbysAnswer | null {
    const { primary, clock } = this.#deps
    const last = this.#last
    const validMs = last?.answer === 'none' ? VALID_MS.none : VALID_MS.synchronous
    if (last !== null && clock.nowMs() - last.atMs <= validMs) return last.answer
    if (primary() === null) return 'none'
    if (last?.answer !== 'none' && !isInHurry) return null
    this.#last = { answer: last?.answer ?? 'none', atMs: clock.nowMs() }
    background(this.#question.ask())
    return this.#last.answer
  }
}

function isStalled(answer: StandbysAnswer | null): boolean {
  return answer !== null && answer !== 'none' && answer.isStalled
}

function lsnOf(position: string): bigint {
  return readPosition(position)?.lsn ?? 0n
}
