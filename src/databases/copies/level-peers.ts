/**
 * A read that leaves a replica's node must see all that the local copy has. On an overloaded host,
 * the local server is the slowest one to ask about that. But no replica has more than its primary
 * has written, so a peer that is level with a near primary needs no such question.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import { isAtOrBefore, laterPosition } from '../../query-protocol/core/position.ts'

/** After this time, or if the peer lags, the local server is asked as usual. */
const ANSWER_MS = 50
const TRY_AGAIN_MS = 500
/** The mean wait covers about `reads` reads. It expires, so that replicas are tried again. */
const WAIT = { reads: 4, holdsMs: 5_000 } as const
const PEERS_MAX = 1_024

export interface LevelPeersDeps {
  /** Asks how far the primary has written its log. Never rejects. */
  readonly askWritten: () => Promise<string | null>
  /** Asks how far a peer's copy has replayed it. Never rejects. */
  readonly askShown: (peerId: string) => Promise<string | null>
  readonly clock: Clock
}

interface Peer {
  readonly question: SharedQuestion<string>
  shown: string
  skipsUntilMs: number
}

export class LevelPeers {
  readonly #deps: LevelPeersDeps
  readonly #ofPrimary: SharedQuestion<string>
  readonly #peers = new RecentMap<string, Peer>(PEERS_MAX)
  #waited = { ms: 0, untilMs: -Infinity }

  constructor(deps: LevelPeersDeps) {
    this.#deps = deps
    this.#ofPrimary = this.#shared(deps.askWritten)
  }

  /** The time that reads have lately waited for these questions, mostly for this node's CPU. */
  get waitMs(): number {
    return this.#deps.clock.nowMs() < this.#waited.untilMs ? this.#waited.ms : 0
  }

  /** Asks how far the primary has written its log; null without an answer in time. */
  written(): Promise<string | null> {
    return this.#ofPrimary.ask()
  }

  /** Returns the primary's present position if the peer has it already; otherwise null. */
  async positionAt(peerId: string): Promise<string | null> {
    const [{ clock }, peer] = [this.#deps, this.#of(peerId)]
    const askedMs = clock.nowMs()
    if (askedMs < peer.skipsUntilMs) return null
    const written = await this.#ofPrimary.ask()
    if (written !== null && !isAtOrBefore(written, peer.shown))
      peer.shown = laterPosition(peer.shown, (await peer.question.ask()) ?? '')
    const [nowMs, meanMs] = [clock.nowMs(), this.waitMs]
    this.#waited = {
      ms: meanMs + (nowMs - askedMs - meanMs) / WAIT.reads,
      untilMs: nowMs + WAIT.holdsMs,
    }
    if (written !== null && isAtOrBefore(written, peer.shown)) return written
    peer.skipsUntilMs = nowMs + TRY_AGAIN_MS
    return null
  }

  /**
   * Call it when a copy may have restarted. Answers that are under way then count for no other
   * read.
   */
  forget(): void {
    this.#peers.clear()
  }

  #of(peerId: string): Peer {
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      const question = this.#shared(() => this.#deps.askShown(peerId))
      this.#peers.set(peerId, (peer = { question, shown: '', skipsUntilMs: -Infinity }))
    }
    return peer
  }

  #shared(ask: () => Promise<string | null>): SharedQuestion<string> {
    return new SharedQuestion({ ask, timeoutMs: ANSWER_MS, clock: this.#deps.clock })
  }
}
