/**
 * Finds the position that a copy must have reached before it may answer a read of this node's
 * clients, so that reads never go back in time.
 *
 * A write through this node only counts itself. One question to the primary then yields a position
 * that covers all writes counted before it, and serves every read until the next write. A read that
 * leaves this node must also see what the local copy has at that moment.
 */
import { background } from '../../base/background.ts'
import type { Consistency } from '../../base/core/consistency.ts'
import { pause, type Clock, type Timer } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import { laterPosition, readPosition } from '../../query-protocol/core/position.ts'
import type { LocalCopy } from '../local/local-copy.ts'

/** After this time, running the read at the primary is faster than waiting for a position. */
const QUESTION_TIMEOUT_MS = 1_000
/**
 * The position of a write is asked for even if no read needs it, so that replicas can go on
 * answering when the primary fails. The first questions of each second follow their write at once,
 * and further ones after `ASK_AFTER_WRITE_MS`, so that a busy primary gets few.
 */
const PROMPT_QUESTIONS_PER_SECOND = 10
export const ASK_AFTER_WRITE_MS = 100
/** One write is reported several times while its answer passes. One question covers them all. */
const ASK_PROMPTLY_MS = 2

/** A primary that hangs is found to be down within this time. */
const SILENT_PRIMARY_MS = 6_000
const ASK_AGAIN_MS = 50
/** Weight of the latest question in the mean number of reads that share one. */
const LATEST_WEIGHT = 1 / 16

/**
 * `latest` is the default of a node without a copy: `strong` while the primary is up, else `node`.
 */
export type ReadLevel = Consistency | 'latest'

/** Returns the name that users know a level by. */
export function shownLevel(level: ReadLevel): Consistency {
  return level === 'latest' ? 'strong' : level
}

export interface ReadPositionsDeps {
  readonly self: { readonly peerId: string }
  readonly local: () => LocalCopy | null
  readonly primary: () => PrimaryInUse | null
  /** Whether the primary, or the source of data files, is known to answer. */
  readonly isPrimaryUp: () => boolean
  /** Asks a primary that is not the local copy for its last commit's position. Never rejects. */
  readonly askCommitted: () => Promise<string | null>
  readonly defer?: ((callback: () => void) => void) | undefined
  readonly clock: Clock
}

export class ReadPositions {
  readonly #deps: ReadPositionsDeps
  readonly #ofLocal: SharedQuestion<string>
  readonly #ofPrimary: SharedQuestion<string>
  /** The primary's latest answer; empty before the first. */
  lastOfPrimary = ''
  /** The reads that wait for the primary's position now, and for a recent question on average. */
  readonly waiting = { now: 0, mean: 0 }
  #writes = 0
  /** The position that covers the first `writes` writes; empty before the first one. */
  #covered = { writes: 0, position: '' }
  #timer: Timer | null = null
  /** The current second, and the questions that writes have scheduled in it. */
  #second = { untilMs: -Infinity, questions: 0 }

  constructor(deps: ReadPositionsDeps) {
    this.#deps = deps
    const limits = { clock: deps.clock, timeoutMs: QUESTION_TIMEOUT_MS }
    this.#ofLocal = new SharedQuestion({
      ...limits,
      ask: async () =>
        (await deps
          .local()
          ?.engine.currentPosition?.()
          .catch(() => null)) ?? null,
    })
    this.#ofPrimary = new SharedQuestion({
      ...limits,
      defer: deps.defer,
      ask: () => this.#askPrimary(),
    })
  }

  /** Call it when a write may have been committed, before its client hears of it. */
  handleWritten(): void {
    this.#writes++
    this.#timer ??= this.#deps.clock.setTimer(this.#nextDelayMs(), () => {
      this.#timer = null
      if (this.#isOutdated()) background(this.#ofPrimary.ask())
    })
  }

  /** Returns the position that a read requires; null if a server must be asked for it. */
  known(peerId: string, consistency: ReadLevel): string | null {
    if (consistency === 'eventual') return ''
    const mustAsk = consistency !== 'node' || this.#leavesLocal(peerId) || this.#isOutdated()
    return mustAsk ? null : this.#covered.position
  }

  /**
   * The position that the replica at a node must have for a read that has arrived by now. Empty if
   * any will do; null if it is unknown, so that only the primary may answer. Never rejects.
   */
  async required(peerId: string, consistency: ReadLevel): Promise<string | null> {
    if (consistency === 'eventual') return ''
    if (consistency === 'latest') return await this.#latest(peerId)
    const leavesLocal = this.#leavesLocal(peerId)
    if (consistency === 'strong' || (leavesLocal && this.#deps.local()?.isSource === true))
      return await this.#waitForPrimary()
    const [written, local] = await Promise.all([
      this.written(),
      leavesLocal ? this.#ofLocal.ask() : '',
    ])
    if (written === null || local === null) return null
    // A replica may report the old timeline long after it has begun to follow the new primary.
    // Only that primary's position is sure to cover what the local copy shows.
    if (this.isSuperseded(local)) return await this.#ofPrimary.ask()
    return laterPosition(written, local)
  }

  /**
   * The position that covers all writes through this node so far; null if it is unknown. `earlier`,
   * a former answer, is returned again unless there has been a failover since.
   */
  async written(earlier: string | null = null): Promise<string | null> {
    if (earlier !== null && !this.isSuperseded(earlier)) return earlier
    return this.#isOutdated() ? await this.#ofPrimary.ask() : this.#covered.position
  }

  /** The position of the last commit if the local copy is the primary, otherwise null. */
  async committedHere(): Promise<string | null> {
    return this.#deps.local()?.isSource === true ? await this.#ofLocal.ask() : null
  }

  /** After a failover the new primary defines what exists: no copy may ever reach this position. */
  isSuperseded(text: string): boolean {
    const primary = this.#deps.primary()
    const position = text === '' ? null : readPosition(text)
    if (primary === null || position === null) return false
    return position.system !== primary.system || position.timeline < primary.timeline
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** A primary that is silent may be busy or gone. The read waits to see which. */
  async #latest(peerId: string): Promise<string | null> {
    const { clock, isPrimaryUp } = this.#deps
    const untilMs = clock.nowMs() + SILENT_PRIMARY_MS
    for (;;) {
      const askedMs = clock.nowMs()
      const position = await this.#waitForPrimary()
      if (position !== null) return position
      if (!isPrimaryUp()) return await this.required(peerId, 'node')
      const isSilent = this.#ofPrimary.isOverdue || clock.nowMs() - askedMs > ASK_AGAIN_MS
      if (!isSilent || clock.nowMs() >= untilMs) return null
      await pause(clock, ASK_AGAIN_MS)
    }
  }

  async #waitForPrimary(): Promise<string | null> {
    this.waiting.now++
    const position = await this.#ofPrimary.ask()
    this.waiting.now--
    return position
  }

  #nextDelayMs(): number {
    const nowMs = this.#deps.clock.nowMs()
    if (nowMs >= this.#second.untilMs) this.#second = { untilMs: nowMs + 1_000, questions: 0 }
    const isPrompt = this.#second.questions++ < PROMPT_QUESTIONS_PER_SECOND
    return isPrompt ? ASK_PROMPTLY_MS : ASK_AFTER_WRITE_MS
  }

  #leavesLocal(peerId: string): boolean {
    return peerId !== this.#deps.self.peerId && this.#deps.local()?.ready === true
  }

  #isOutdated(): boolean {
    return this.#covered.writes < this.#writes || this.isSuperseded(this.#covered.position)
  }

  async #askPrimary(): Promise<string | null> {
    const { local, askCommitted } = this.#deps
    const writes = this.#writes
    this.waiting.mean += (this.waiting.now - this.waiting.mean) * LATEST_WEIGHT
    const isHere = local()?.isSource === true && local()?.ready === true
    const position = await (isHere ? this.#ofLocal.ask() : askCommitted())
    this.lastOfPrimary = position ?? this.lastOfPrimary
    if (position !== null && this.#isOutdated()) this.#covered = { writes, position }
    return position
  }
}
