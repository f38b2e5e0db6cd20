/**
 * Finds out whether a client, as it changes its copy, may see less than before.
 * That changes no route: if such reads went to the primary, each would keep the next one there for
 * as long as the replica lags.
 *
 * A read at a peer does not say how far that copy had got. So the peer is asked afterwards, once
 * for all reads since the last question.
 */
import { background } from '../../base/background.ts'
import { waitAtMost, type Clock, type Timer } from '../../base/time/clock.ts'
import type { ClientRecord, SeenState } from './client-record.ts'
import { ReplicaProgress, type ReplicaProgressDeps } from './replica-progress.ts'

/** The time between two questions that no read waits for. */
const ASK_EVERY_MS = 100
/** A host that is short of CPU asks less often: a question costs as much as a forwarded read. */
const ASK_EVERY_IF_STARVED_MS = 500
/** A client that has read at more copies forgets the one that it left first. */
const COPIES_MAX = 16
/** A peer that is silent for this long may hang, and must not hold up reads elsewhere. */
const ANSWER_MS = 500
/** Stands for all copies that clients have read before this node restarted. */
const ANY_COPY = '*'

export interface SeenStatesDeps extends ReplicaProgressDeps {
  /** Returns a position that covers all that a copy has shown, or null. Never rejects. */
  readonly positionAt: (peerId: string) => Promise<string | null>
  /** The same for the primary. */
  readonly askCommitted: () => Promise<string | null>
  readonly isSuperseded: (position: string) => boolean
  readonly isStarved?: (() => boolean) | undefined
  readonly clock: Clock
}

export class SeenStates {
  readonly #deps: SeenStatesDeps
  /** Apart from the router's, for which a miss here is no reason to avoid a replica. */
  readonly #progress: ReplicaProgress
  readonly #unasked = new Map<string, SeenState>()
  #timer: Timer | null = null
  #nextMs = -Infinity
  #beforeRestart: SeenState | null = null
  /** While false, peers are not asked in advance, because no read needs their answers. */
  asksAhead = true

  constructor(deps: SeenStatesDeps) {
    this.#deps = deps
    this.#progress = new ReplicaProgress(deps)
  }

  /** Call it when a peer has answered a read, before the client hears of it. */
  handleRead(client: ClientRecord, peerId: string): void {
    const state = this.#unasked.get(peerId) ?? this.#add(peerId)
    if (this.asksAhead) this.#askSoon()
    if (client.seen.includes(state)) return
    client.seen = [...client.seen.filter((one) => one.peerId !== peerId), state].slice(-COPIES_MAX)
  }

  /** Asks the primary for a position that covers all reads from before this node's restart. */
  handleRestart(): void {
    this.#beforeRestart = { peerId: ANY_COPY, reachedBy: new Set(), position: this.#ask(ANY_COPY) }
  }

  /** Adds those reads to the record of a client that may be older than this process. */
  inherit(client: ClientRecord): void {
    const state = this.#beforeRestart
    if (state !== null && !client.seen.includes(state)) client.seen = [state, ...client.seen]
  }

  /** Whether a copy is known to have all that the client has read. */
  isKnownAt({ seen }: ClientRecord, peerId: string): boolean {
    return seen.every(({ reachedBy }) => reachedBy.has(peerId))
  }

  /** Whether a copy may lack what the client has read, even after a moment's wait. */
  async isMissingAt(client: ClientRecord, peerId: string): Promise<boolean> {
    const answers = await Promise.all(client.seen.map((one) => this.#reaches(peerId, one)))
    return answers.includes(false)
  }

  forget(peerId: string): void {
    this.#progress.forget(peerId)
  }

  stop(): void {
    this.#timer?.cancel()
  }

  async #reaches(peerId: string, state: SeenState): Promise<boolean> {
    if (state.reachedBy.has(peerId)) return true
    const position = await this.#positionOf(state)
    // Some servers have no positions, and would be doubted for ever after a restart.
    const isUnanswered = position === null && state.peerId === ANY_COPY
    if (isUnanswered && (await this.#deps.positionAt(peerId)) === null) {
      state.reachedBy.add(peerId)
      return true
    }
    if (position === null) {
      if (state.isAskedAgain !== true) background(this.#askAgain(state))
      return false
    }
    const progress = this.#progress
    // Commits that a failover has lost no longer exist.
    const isReached =
      this.#deps.isSuperseded(position) ||
      (await (progress.isLagging(peerId)
        ? progress.glance(peerId, position)
        : progress.reaches(peerId, position)))
    if (isReached) state.reachedBy.add(peerId)
    return isReached
  }

  #add(peerId: string): SeenState {
    const state = { peerId, reachedBy: new Set([peerId]) }
    this.#unasked.set(peerId, state)
    return state
  }

  #askSoon(): void {
    const { clock, isStarved } = this.#deps
    this.#timer ??= clock.setTimer(Math.max(0, this.#nextMs - clock.nowMs()), () => {
      this.#timer = null
      this.#nextMs = clock.nowMs() + (isStarved?.() ? ASK_EVERY_IF_STARVED_MS : ASK_EVERY_MS)
      for (const one of this.#unasked.values()) background(this.#positionOf(one))
    })
  }

  #positionOf(state: SeenState): Promise<string | null> {
    if (state.position === undefined) this.#unasked.delete(state.peerId)
    return (state.position ??= this.#ask(state.peerId))
  }

  async #askAgain(state: SeenState): Promise<void> {
    state.isAskedAgain = true
    state.position = Promise.resolve(await this.#ask(state.peerId))
    state.isAskedAgain = false
  }

  /** The primary answers for a replica that cannot, or that still reports an old timeline. */
  async #ask(peerId: string): Promise<string | null> {
    const { positionAt, askCommitted, isSuperseded } = this.#deps
    const shown = peerId === ANY_COPY ? null : await this.#inTime(positionAt(peerId))
    if (shown !== null && !isSuperseded(shown)) return shown
    return (await this.#inTime(askCommitted())) ?? shown
  }

  async #inTime(question: Promise<string | null>): Promise<string | null> {
    let position: string | null = null
    const answered = question.then((answer) => (position = answer))
    await waitAtMost(this.#deps.clock, ANSWER_MS, answered)
    return position
  }
}
