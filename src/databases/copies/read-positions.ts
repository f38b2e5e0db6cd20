/**
 * Finds the position that a copy must have reached before it may answer a read of this node's
 * clients, so that reads never go back in time.
 *
 * A write through this node only counts itself. One question to the primary then yields a position
 * that covers all writes counted before it, and serves every read until the next write. A read that
 * leaves this node must also see what the local copy has at that moment.
 *
 * A write at a far primary may bring its position along, which saves that question.
 */
import { background } from '../../base/background.ts'
import type { Consistency, ReadLevel } from '../../base/core/consistency.ts'
import { pause, waitAtMost, type Clock, type Timer } from '../../base/time/clock.ts'
import { FAR_MS, SharedQuestion, type Finish } from '../../base/time/shared-question.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import { isAtOrBefore, laterPosition, readPosition } from '../../query-protocol/core/position.ts'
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

/** The position of a write follows its answer within this time, or the primary is asked. */
const BROUGHT_WITHIN_MS = 20

/** A primary that hangs is found to be down within this time. */
export const SILENT_PRIMARY_MS = 6_000
const ASK_AGAIN_MS = 50
/** Weight of the latest question in the mean number of reads that share one. */
const LATEST_WEIGHT = 1 / 16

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
  /** Whether the primary has become a follower, and its successor is not known yet. */
  readonly isHandingOver?: () => boolean
  /** Asks a primary that is not the local copy for its last commit's position. */
  readonly askCommitted: (finish: Finish<string>) => void
  /** The shortest recent round trip to the primary; 0 if it is not known. */
  readonly roundTripMs?: () => number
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
  /** Counts the reads at the primary, and those that `lastOfPrimary` covers. */
  readonly #reads = { seen: 0, covered: 0 }
  /** The last of them that may have written through a function, and a position after it. */
  readonly #hidden = { read: 0, position: '' }
  #writes = 0
  /** The position that covers the first `writes` writes; empty before the first one. */
  #covered = { writes: 0, position: '' }
  /** The positions that are about to follow their writes, and the end of the wait for each. */
  readonly #coming = new Map<object, Promise<void>>()
  /** Counts the positions that writes have brought. */
  #brought = 0
  #hasNodeReads = false
  /** Counts the questions to the primary. Those up to `earlier` were asked in another epoch. */
  readonly #questions = { asked: 0, answered: 0, earlier: 0 }
  /** When a read last waited for the primary, to see every commit. */
  #waitedAtMs = -Infinity
  /** The timeline of the last handover, and the end of the wait for its successor. */
  #handover = { timeline: 0, untilMs: -Infinity }
  #timer: Timer | null = null
  /** The position that was last compared with the primary, as it is after each question. */
  #parsed = { text: '', position: readPosition('') }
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
      roundTripMs: deps.roundTripMs,
      ask: (finish) => this.#askPrimary(finish),
    })
  }

  /** Call it when a write may have been committed, before its client hears of it. */
  handleWritten(): void {
    this.#writes++
    this.#askSoon()
  }

  /** Call it when the primary has answered a read, before its client hears of it. */
  handleSeen(mayHaveWritten = false): void {
    this.#reads.seen++
    if (mayHaveWritten) this.#hidden.read = this.#reads.seen
    this.#waitedAtMs = this.#deps.clock.nowMs()
    this.#askSoon()
  }

  /** A primary that has crashed may be at an earlier position, which no replica gets beyond. */
  handleEpoch(): void {
    this.#questions.earlier = this.#questions.asked
    if (this.#covered.position !== '') this.#askSoon()
  }

  /** The primary's latest answer if it cannot have restarted since; otherwise empty. */
  get currentOfPrimary(): string {
    return this.#questions.answered > this.#questions.earlier ? this.lastOfPrimary : ''
  }

  /** Whether a client may have seen commits beyond `lastOfPrimary` at the primary. */
  get hasUncovered(): boolean {
    return this.#reads.covered < this.#reads.seen
  }

  #askSoon(): void {
    this.#timer ??= this.#deps.clock.setTimer(this.#nextDelayMs(), () => {
      this.#timer = null
      const mayBeGone = this.currentOfPrimary === '' && this.#covered.position !== ''
      if (this.#isOutdated() || this.hasUncovered || mayBeGone) background(this.#ofPrimary.ask())
    })
  }

  /** Whether writes should bring positions, because reads would ask a far primary for them. */
  get wantsPositions(): boolean {
    return this.#hasNodeReads && this.isPrimaryFar
  }

  get isPrimaryFar(): boolean {
    return this.#roundTripMs >= FAR_MS
  }

  /** Like `handleWritten`, for a write whose answer has its position. */
  handlePosition(position: string): void {
    this.#brought++
    this.#covered.position = laterPosition(this.#covered.position, position)
  }

  /** Like `handleWritten`, for a write whose position follows its answer. */
  handleWrittenAt(position: Promise<string | null>): void {
    if (!this.#coming.has(position)) this.#coming.set(position, this.#receive(position))
  }

  async #receive(coming: Promise<string | null>): Promise<void> {
    const write: { position: string | null } = { position: null }
    const received = coming.then((position) => (write.position = position))
    await waitAtMost(this.#deps.clock, BROUGHT_WITHIN_MS, received)
    this.#coming.delete(coming)
    if (write.position === null) this.handleWritten()
    else this.handlePosition(write.position)
  }

  /** The round trip for which reads have waited within this time; null if none, or a short one. */
  questionMs(withinMs: number): number | null {
    const hasWaited = this.#deps.clock.nowMs() - this.#waitedAtMs < withinMs
    return hasWaited && this.isPrimaryFar ? this.#roundTripMs : null
  }

  get #roundTripMs(): number {
    return this.#deps.roundTripMs?.() ?? 0
  }

  /** Returns the position that a read requires; null if a server must be asked for it. */
  known(peerId: string, consistency: ReadLevel): string | null {
    if (consistency === 'eventual') return ''
    this.#hasNodeReads ||= consistency === 'node'
    const mustAsk = consistency !== 'node' || this.#leavesLocal(peerId)
    return mustAsk || this.#coming.size > 0 ? null : this.#ofWrites()
  }

  /** Whether a read at a node must see all that the primary has committed by now. */
  needsPrimary(peerId: string, level: ReadLevel): boolean {
    if (level !== 'node') return level !== 'eventual'
    return this.#leavesLocal(peerId) && this.#deps.local()?.isSource === true
  }

  /** Lets such a read wait for the primary's position. It may call back at once, with null. */
  whenCommitted(finish: Finish<string>): void {
    this.#waitedAtMs = this.#deps.clock.nowMs()
    this.waiting.now++
    this.#ofPrimary.whenAnswered((position) => {
      this.waiting.now--
      finish(position)
    })
  }

  /**
   * The position that the replica at a node must have for a read that has arrived by now. Empty if
   * any will do; null if it is unknown, so that only the primary may answer. Never rejects.
   */
  async required(peerId: string, consistency: ReadLevel): Promise<string | null> {
    if (consistency === 'eventual') return ''
    if (consistency === 'latest') return await this.#latest(peerId)
    if (this.needsPrimary(peerId, consistency)) return await this.#waitForPrimary()
    const leavesLocal = this.#leavesLocal(peerId)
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
    if (this.#coming.size > 0) await Promise.all(this.#coming.values())
    return this.#ofWrites() ?? (await this.#ofPrimary.ask())
  }

  /** Asks the primary for its position, without counting as a read that waits. Never rejects. */
  sample(): Promise<string | null> {
    return this.#ofPrimary.ask()
  }

  /** A position that covers all that the local copy has shown; null if it is unknown. */
  shownHere(): Promise<string | null> {
    return this.#ofLocal.ask()
  }

  /** Whether the local copy was asked for its position over a second ago, and has not answered. */
  get isOverdueHere(): boolean {
    return this.#ofLocal.isOverdue
  }

  /** The position of the last commit if the local copy is the primary, otherwise null. */
  async committedHere(): Promise<string | null> {
    return this.#deps.local()?.isSource === true ? await this.#ofLocal.ask() : null
  }

  /** After a failover the new primary defines what exists: no copy may ever reach this position. */
  isSuperseded(text: string): boolean {
    if (text === '') return false
    if (text !== this.#parsed.text) this.#parsed = { text, position: readPosition(text) }
    const { position } = this.#parsed
    const primary = this.#deps.primary()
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
      const isMoving = this.#awaitsSuccessor()
      if (!isMoving && !isPrimaryUp()) return await this.required(peerId, 'node')
      const isSilent = this.#ofPrimary.isOverdue || clock.nowMs() - askedMs > ASK_AGAIN_MS
      if (!(isSilent || isMoving) || clock.nowMs() >= untilMs) return null
      await pause(clock, ASK_AGAIN_MS)
    }
  }

  /** A successor takes writes before this node hears of it. If none comes, the primary is down. */
  #awaitsSuccessor(): boolean {
    const { isHandingOver, primary, clock } = this.#deps
    if (isHandingOver?.() !== true) return false
    const timeline = primary()?.timeline ?? 0
    if (this.#handover.timeline !== timeline)
      this.#handover = { timeline, untilMs: clock.nowMs() + SILENT_PRIMARY_MS }
    return clock.nowMs() < this.#handover.untilMs
  }

  #waitForPrimary(): Promise<string | null> {
    return new Promise((resolve) => this.whenCommitted(resolve))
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

  /** Null if the primary must be asked. While it is down, its reads do not count as writes. */
  #ofWrites(): string | null {
    if (this.#isOutdated()) return null
    const { read, position } = this.#hidden
    if (read === 0 || !this.#deps.isPrimaryUp()) return this.#covered.position
    if (this.#reads.covered < read || this.isSuperseded(position)) return null
    return laterPosition(this.#covered.position, position)
  }

  #isOutdated(): boolean {
    return this.#covered.writes < this.#writes || this.isSuperseded(this.#covered.position)
  }

  #askPrimary(finish: Finish<string>): void {
    const writes = this.#writes
    const brought = this.#brought
    const number = ++this.#questions.asked
    const { seen } = this.#reads
    this.waiting.mean += (this.waiting.now - this.waiting.mean) * LATEST_WEIGHT
    const take: Finish<string> = (position) => {
      // The answer to a later question may have come first.
      if (position === null || number < this.#questions.answered) return finish(position)
      this.#questions.answered = number
      this.lastOfPrimary = position
      const isReplaced = (known: string): boolean =>
        this.isSuperseded(known) || (known !== position && isAtOrBefore(position, known))
      if (this.#reads.covered < this.#hidden.read || isReplaced(this.#hidden.position))
        this.#hidden.position = position
      this.#reads.covered = seen
      // Only a write that has ended since the question can lie beyond the answer.
      const since = brought === this.#brought ? '' : this.#covered.position
      if (this.#covered.writes < this.#writes || isReplaced(this.#covered.position))
        this.#covered = { writes, position: laterPosition(position, since) }
      finish(position)
    }
    const local = this.#deps.local()
    if (local?.isSource === true && local.ready) this.#ofLocal.whenAnswered(take)
    else this.#deps.askCommitted(take)
  }
}
