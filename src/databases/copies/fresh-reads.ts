/** Decides whether a copy has what a read must see, and how long the read waits for it. */
import { MeshError } from '../../base/errors.ts'
import { pause, waitAtMost } from '../../base/time/clock.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import { awaitWrite } from '../local/await-write.ts'
import type { LocalCopy } from '../local/local-copy.ts'
import { ReadPositions, type ReadLevel, type ReadPositionsDeps } from './read-positions.ts'
import { ReplicaProgress } from './replica-progress.ts'

/** Longest wait of a read that cannot leave its replica, and the pause between two checks. */
const CATCH_UP_MS = 10_000
const CATCH_UP_POLL_MS = 50
/** Timeout for a server that neither confirms nor denies a position. */
const ANSWER_MS = 1_000
/** The lag is measured twice a second, so only a longer one shows that waiting is in vain. */
const HOPELESS_LAG_MS = 2_000
/** Time for a lagging replica to say that it has a position already. */
const GLANCE_MS = 10
const NEVER = new AbortController().signal

export interface FreshReadsDeps extends ReadPositionsDeps {
  readonly copies: {
    readonly isReplicated: boolean
    isPrimaryAt(peerId: string): boolean
    engineKindAt(peerId: string): string | null
    lagMsAt(peerId: string): number | null
    listedAt(address: string): LocalCopy | undefined
  }
  /** False for a peer that would ignore the position that a read carries. */
  readonly hasPositionsAt: (peerId: string) => boolean
  /** Asks a peer whether its copy has a position, or gets it within a moment. Never rejects. */
  readonly askReached: (peerId: string, position: string) => Promise<boolean>
}

export class FreshReads {
  readonly #deps: FreshReadsDeps
  readonly positions: ReadPositions
  readonly progress: ReplicaProgress

  constructor(deps: FreshReadsDeps) {
    this.#deps = deps
    this.positions = new ReadPositions(deps)
    const ask = (peerId: string, position: string): Promise<boolean> => this.#ask(peerId, position)
    this.progress = new ReplicaProgress({ ask, clock: deps.clock })
  }

  /** Returns the position that a read at a node requires; null if a server must be asked. */
  knownRequiredAt(peerId: string, level: ReadLevel): string | null {
    const { copies, hasPositionsAt, isPrimaryUp } = this.#deps
    if (!copies.isReplicated || copies.isPrimaryAt(peerId)) return ''
    if (hasPositionsAt(peerId)) return this.positions.known(peerId, level)
    const demanded = level === 'latest' && !isPrimaryUp() ? 'node' : level
    return this.positions.known(peerId, demanded) === '' ? '' : null
  }

  /**
   * The position that the copy at a node must have for a read that has arrived by now. Empty if the
   * copy may answer as it is; null if it may not answer. Never rejects.
   */
  async requiredAt(peerId: string, level: ReadLevel): Promise<string | null> {
    const known = this.knownRequiredAt(peerId, level)
    if (known !== null || !this.#deps.hasPositionsAt(peerId)) return known
    const position = await this.positions.required(peerId, level)
    return position !== null && level === 'latest' ? this.#withFloor(peerId, position) : position
  }

  /** While a PostgreSQL primary is down, a read must still see all that it has reported. */
  #withFloor(peerId: string, position: string): string {
    const { copies, isPrimaryUp } = this.#deps
    const floor = this.positions.lastOfPrimary
    if (floor === position || copies.engineKindAt(peerId) !== 'postgres') return position
    return isPrimaryUp() || this.positions.isSuperseded(floor)
      ? position
      : laterPosition(position, floor)
  }

  /** Whether the local copy has a position, or gets it within a moment. */
  async localReaches(position: string): Promise<boolean> {
    const local = this.#deps.local()
    return local !== null && (await this.#engineReaches(local, position))
  }

  /** Whether the copy at a node has a position, or gets it within a moment. */
  async reaches(peerId: string, position: string): Promise<boolean> {
    if (position === '' || this.#deps.copies.isPrimaryAt(peerId)) return true
    return await this.progress.reaches(peerId, position)
  }

  /**
   * Whether a read should go elsewhere at once, instead of waiting for a replica to reach its
   * position. A follower is never ruled out, since a read there waits only for its own tables.
   */
  async isTooFarBehind(peerId: string, position: string): Promise<boolean> {
    const { progress } = this
    if (progress.hasReached(peerId, position) || !this.isLagging(peerId)) return false
    if (!progress.isAsking(peerId))
      await waitAtMost(this.#deps.clock, GLANCE_MS, progress.reaches(peerId, position))
    return !progress.hasReached(peerId, position)
  }

  /** As `isTooFarBehind`, by what is known without a question. */
  isRuledOut(peerId: string, level: ReadLevel): boolean {
    if (!this.isLagging(peerId)) return false
    const position = this.knownRequiredAt(peerId, level) ?? this.positions.lastOfPrimary
    if (this.progress.hasReached(peerId, position)) return false
    this.progress.probe(peerId, position)
    return true
  }

  /** Whether a PostgreSQL replica is known to lag, while the primary could take its reads. */
  isLagging(peerId: string): boolean {
    const { copies, isPrimaryUp } = this.#deps
    return (
      (this.progress.isLagging(peerId) || (copies.lagMsAt(peerId) ?? 0) > HOPELESS_LAG_MS) &&
      copies.engineKindAt(peerId) === 'postgres' &&
      !copies.isPrimaryAt(peerId) &&
      isPrimaryUp()
    )
  }

  /**
   * Waits until the copy at a node may answer a read that has arrived by now and cannot move, as in
   * a transaction. Returns false if that takes longer than `withinMs`, or the signal aborts.
   */
  async untilReadableAt(
    peerId: string,
    level: ReadLevel,
    {
      withinMs = CATCH_UP_MS,
      signal,
    }: { readonly withinMs?: number; readonly signal: AbortSignal },
  ): Promise<boolean> {
    const { clock, copies } = this.#deps
    const untilMs = clock.nowMs() + Math.min(withinMs, CATCH_UP_MS)
    let position: string | null = null
    while (!signal.aborted) {
      if (position === null || this.positions.isSuperseded(position))
        position = await this.requiredAt(peerId, level)
      if (position !== null && (await this.reaches(peerId, position))) return true
      // The copy may have been promoted meanwhile.
      if (copies.isPrimaryAt(peerId)) return true
      if (clock.nowMs() + CATCH_UP_POLL_MS >= untilMs) break
      await pause(clock, CATCH_UP_POLL_MS, signal)
    }
    return false
  }

  async #ask(peerId: string, position: string): Promise<boolean> {
    const { self, copies, askReached, clock } = this.#deps
    if (peerId === self.peerId) return await this.localReaches(position)
    const listed = copies.listedAt(peerId)
    if (listed === undefined) return await askReached(peerId, position)
    let hasReached = false
    const answered = this.#engineReaches(listed, position).then((has) => (hasReached = has))
    await waitAtMost(clock, ANSWER_MS, answered)
    return hasReached
  }

  async #engineReaches({ engine }: LocalCopy, position: string): Promise<boolean> {
    try {
      await awaitWrite(engine, position, this.#deps.self.peerId, NEVER)
      return true
    } catch (error) {
      if (error instanceof MeshError) return false
      throw error
    }
  }
}
