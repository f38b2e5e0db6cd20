/**
 * Checks whether a peer's replica has caught up with the primary ("is level").
 *
 * A read that a replica's node forwards to a peer must see everything that the local replica has.
 * Normally the node asks the local server for its WAL position, but that is slow on an overloaded
 * host. No replica is ahead of its primary. So if the peer has replayed all that a nearby primary
 * has written, the node need not ask the local server.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import { isAtOrBefore, laterPosition } from '../../query-protocol/core/position.ts'

/**
 * Timeout for the WAL position of the primary or of a peer. After a timeout, the caller falls back
 * to asking the local server. The timeout includes this node's own wait for a CPU, so it is long.
 */
const ANSWER_MS = 250
const TRY_AGAIN_MS = 500
/**
 * The mean wait for WAL positions is averaged over about `reads` reads. It expires after `holdsMs`,
 * so that a long wait in the past does not keep reads away from replicas permanently.
 */
const WAIT = { reads: 4, holdsMs: 5_000 } as const
const PEERS_MAX = 1_024

export interface LevelPeersDeps {
  /** Asks how far the primary has written its log. Never rejects. */
  readonly askWritten: () => Promise<string | null>
  /** Asks how far a peer's copy has replayed the primary's log. Never rejects. */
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

  /**
   * The mean time that reads have recently waited for the WAL positions of the primary and a peer.
   * Most of that time is this node waiting for a CPU.
   */
  get waitMs(): number {
    return this.#deps.clock.nowMs() < this.#waited.untilMs ? this.#waited.ms : 0
  }

  /** Asks how far the primary has written its log; null without an answer in time. */
  written(): Promise<string | null> {
    return this.#ofPrimary.ask()
  }

  /**
   * Returns the primary's current WAL position if the peer has replayed it. Returns null if the
   * peer is behind or a position is unknown, and then skips the check for that peer for 500 ms.
   */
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
   * Forgets the peers' WAL positions. Call it when a copy may have restarted. A response that is
   * still in flight then serves only the reads that already wait for it.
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
