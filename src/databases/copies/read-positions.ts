/**
 * Finds the log position that a copy must have reached before it may answer a read of this node's
 * clients, so that reads never go back in time.
 *
 * A write through this node only increments a counter. One request to the primary then returns a
 * position that covers all writes counted so far, and every read uses that position until the next
 * write. A read that is forwarded to a peer must also see all that the local copy has at that time.
 *
 * The response to a write at a distant primary may include its position, which saves that request.
 */
import { background } from '../../base/background.ts'
import type { ReadLevel } from '../../base/core/consistency.ts'
import { waitAtMost, type Clock, type Timer } from '../../base/time/clock.ts'
import { FAR_MS, SharedQuestion, type Finish } from '../../base/time/shared-question.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import { isAtOrBefore, laterPosition, readPosition } from '../../query-protocol/core/position.ts'
import type { LocalCopy } from '../local/local-copy.ts'

/** After this time, running the read at the primary is faster than waiting for a position. */
const QUESTION_TIMEOUT_MS = 1_000
/**
 * After a write, the node asks the primary for its log position even if no read needs it yet, so
 * that replicas can keep answering if the primary fails. This many requests a second are sent
 * almost at once. Further requests wait `ASK_AFTER_WRITE_MS`, to limit the load on a busy primary.
 */
const PROMPT_QUESTIONS_PER_SECOND = 10
export const ASK_AFTER_WRITE_MS = 100
/**
 * The short delay between a write and the request for its log position. One write is reported
 * several times while its response is relayed, and the delay lets one request cover all reports.
 */
const ASK_PROMPTLY_MS = 2

/**
 * How long to wait for a log position that is due to follow the response to a write. After this
 * time, the node asks the primary for the position instead.
 */
const BROUGHT_WITHIN_MS = 20

/** A primary that hangs is found to be down within this time. */
export const SILENT_PRIMARY_MS = 6_000
/** When the primary is this late, the node begins to ask the other members. */
const LATE_MS = 200
/** Weight of the newest sample in the mean number of reads waiting for the primary's position. */
const LATEST_WEIGHT = 1 / 16

export interface ReadPositionsDeps {
  readonly self: { readonly peerId: string }
  readonly local: () => LocalCopy | null
  readonly primary: () => PrimaryInUse | null
  /** Whether the primary, or the source of data files, is known to answer. */
  readonly isPrimaryUp: () => boolean
  /** Asks a primary that is not the local copy for its last commit's position. */
  readonly askCommitted: (finish: Finish<string>) => void
  /** The shortest recent round trip to the primary; 0 if it is not known. */
  readonly roundTripMs?: () => number
  readonly onAnswered?: () => void
  /** Called while reads wait for an answer of the primary that is late. */
  readonly onLate?: () => void
  readonly defer?: ((callback: () => void) => void) | undefined
  readonly clock: Clock
}

export class ReadPositions {
  readonly #deps: ReadPositionsDeps
  readonly #ofLocal: SharedQuestion<string>
  readonly #ofPrimary: SharedQuestion<string>
  /** The latest known log position of the primary; empty at first. */
  lastOfPrimary = ''
  /** The number of reads that wait for the primary's position: now, and the mean per request. */
  readonly waiting = { now: 0, mean: 0 }
  /**
   * Counts the reads at the primary that may have written by calling a function. `position` covers
   * the first `covered` of them.
   */
  readonly #hidden = { reads: 0, covered: 0, position: '' }
  #writes = 0
  /** The position that covers the first `writes` writes; empty before the first one. */
  #covered = { writes: 0, position: '' }
  /** Writes whose log positions are still to arrive. Each value resolves when the wait ends. */
  readonly #coming = new Map<object, Promise<void>>()
  /** Counts the log positions that have arrived with the responses to writes. */
  #brought = 0
  #hasNodeReads = false
  /**
   * Sequence numbers of the requests for the primary's position: the last sent and the last
   * answered. Requests up to `earlier` were sent before the primary may have restarted or changed.
   */
  readonly #questions = { asked: 0, answered: 0, earlier: 0 }
  /** When a read last depended on the primary: it waited for its log position, or ran there. */
  #waitedAtMs = -Infinity
  #timer: Timer | null = null
  #lateTimer: Timer | null = null
  /** Caches the last position that `isSuperseded` parsed, since the same one is checked often. */
  #parsed = { text: '', position: readPosition('') }
  /** The end of the current second, and the number of position requests scheduled in it. */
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

  /** Call it when a write may have been committed, before the client gets the response. */
  handleWritten(): void {
    this.#writes++
    this.#askSoon()
  }

  /** Call it when the primary has answered a read, before the client gets the result. */
  handleReadAtPrimary(mayHaveWritten = false): void {
    this.#waitedAtMs = this.#deps.clock.nowMs()
    if (!mayHaveWritten) return
    this.#hidden.reads++
    this.#askSoon()
  }

  /**
   * Call it when the primary may have restarted or changed. Asks for its position again: after a
   * crash its log may end earlier, and no replica could then reach the position cached here.
   */
  handleEpoch(): void {
    this.#questions.earlier = this.#questions.asked
    if (this.#covered.position !== '') this.#askSoon()
  }

  /** The primary's last reported position; empty if the primary may have restarted since. */
  get currentOfPrimary(): string {
    return this.#questions.answered > this.#questions.earlier ? this.lastOfPrimary : ''
  }

  #askSoon(): void {
    this.#timer ??= this.#deps.clock.setTimer(this.#nextDelayMs(), () => {
      this.#timer = null
      const mayBeGone = this.currentOfPrimary === '' && this.#covered.position !== ''
      const mayHide = this.#hidden.covered < this.#hidden.reads
      if (this.#isOutdated() || mayHide || mayBeGone) background(this.#ofPrimary.ask())
    })
  }

  /**
   * Whether the response to a write should include its log position. That saves later reads a round
   * trip to a distant primary.
   */
  get wantsPositions(): boolean {
    return this.#hasNodeReads && this.isPrimaryFar
  }

  get isPrimaryFar(): boolean {
    return this.#roundTripMs >= FAR_MS
  }

  /**
   * Records a write whose response included its log position. Call it instead of `handleWritten`.
   */
  handlePosition(position: string): void {
    this.#brought++
    this.#covered.position = laterPosition(this.#covered.position, position)
  }

  /**
   * Records a write whose log position arrives shortly after its response. Call it instead of
   * `handleWritten`.
   */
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

  /**
   * Returns the round trip to the primary, if the primary is distant and a read has depended on it
   * in the last `withinMs`; otherwise null.
   */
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

  /** Whether a read at the copy of `peerId` must see all that the primary has committed by now. */
  needsPrimary(peerId: string, level: ReadLevel): boolean {
    if (level !== 'node') return level !== 'eventual'
    return this.#leavesLocal(peerId) && this.#deps.local()?.isSource === true
  }

  /**
   * Calls `finish` with the position of the primary's last commit, or with null if that is unknown.
   * Counts the caller as a waiting read. It may call back synchronously, with null.
   */
  whenCommitted(finish: Finish<string>): void {
    this.#waitedAtMs = this.#deps.clock.nowMs()
    this.waiting.now++
    this.#ofPrimary.whenAnswered((position) => {
      this.waiting.now--
      finish(position)
    })
    if (this.#lateTimer === null) this.#watchQuestions()
  }

  /**
   * Returns the log position that the replica at `peerId` must have for a read that arrived before
   * this call. Empty if any position will do; null if the position is unknown, so that only the
   * primary may answer. Never rejects.
   */
  async required(peerId: string, consistency: ReadLevel): Promise<string | null> {
    if (consistency === 'eventual') return ''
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
   * Returns a log position that covers all writes through this node so far; null if it is unknown.
   * If the caller passes an `earlier` result, that is returned unless there has been a failover
   * since.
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

  /**
   * Whether a log position is from an older timeline than the current primary's, or from a
   * different database system. Reads must not wait for such a position: no copy may ever reach it.
   */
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
    this.#lateTimer?.cancel()
  }

  /** One timer serves many questions, since nearly all are answered long before it fires. */
  #watchQuestions(): void {
    const { clock, onLate, roundTripMs } = this.#deps
    const { asked } = this.#questions
    this.#lateTimer = clock.setTimer(LATE_MS + 2 * (roundTripMs?.() ?? 0), () => {
      this.#lateTimer = null
      if (this.waiting.now === 0) return
      if (this.#questions.answered < asked) onLate?.()
      else this.#watchQuestions()
    })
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

  /**
   * Returns the cached position that covers all writes through this node; null if the primary must
   * be asked. Reads that may have written through a function count as writes, but only while the
   * primary is up.
   */
  #ofWrites(): string | null {
    if (this.#isOutdated()) return null
    const { reads, covered, position } = this.#hidden
    if (reads === 0 || !this.#deps.isPrimaryUp()) return this.#covered.position
    if (covered < reads || this.isSuperseded(position)) return null
    return laterPosition(this.#covered.position, position)
  }

  #isOutdated(): boolean {
    return this.#covered.writes < this.#writes || this.isSuperseded(this.#covered.position)
  }

  #askPrimary(finish: Finish<string>): void {
    const writes = this.#writes
    const brought = this.#brought
    const number = ++this.#questions.asked
    const hidden = this.#hidden
    const { reads } = hidden
    this.waiting.mean += (this.waiting.now - this.waiting.mean) * LATEST_WEIGHT
    const take: Finish<string> = (position) => {
      // Do not store this position if the response to a later request has already arrived.
      if (position === null || number < this.#questions.answered) return finish(position)
      this.#questions.answered = number
      this.lastOfPrimary = position
      this.#deps.onAnswered?.()
      const isReplaced = (known: string): boolean =>
        this.isSuperseded(known) || (known !== position && isAtOrBefore(position, known))
      if (hidden.covered < hidden.reads || isReplaced(hidden.position)) hidden.position = position
      hidden.covered = reads
      // Keep the cached position only if a write has delivered a position since this request was
      // sent. Only such a write can be later than the primary's response.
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
