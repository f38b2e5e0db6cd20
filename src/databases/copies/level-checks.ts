/**
 * Lets a peer check the freshness of a read that this node forwards to the peer's replica.
 *
 * A read that leaves the local replica must see all that the local replica has, and all that this
 * node's clients have written or seen at the primary. If this node asked for these log positions,
 * it would have to wake up for each answer, and each wake-up is slow on an overloaded host. So the
 * read is sent at once, and the peer holds it back until the peer's replica is level with the
 * primary. A level replica has everything that the read must see, because no replica is ahead of
 * its primary.
 *
 * Both sides are in this file: `mayDelegate` and `handleRefused` run at the forwarding node, and
 * `whenLevel` runs at the peer.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { SharedQuestion } from '../../base/time/shared-question.ts'
import { isSameTimeline, laterPosition } from '../../query-protocol/core/position.ts'

/**
 * After this time, the peer gives the read back. A shorter time would fail whenever the peer is
 * busy, and the forwarding node's own check would then have to wait for the same peer. After a
 * longer time, the forwarding node would blame the peer's replica for an overdue read.
 */
const CHECK_MS = 400
/** After a peer has given a read back, the forwarding node checks reads itself for this long. */
const OWN_CHECKS_MS = 2_000
const PEERS_MAX = 1_024

export interface LevelChecksDeps {
  /** Asks how far the primary has written its log, which no replica can exceed. Never rejects. */
  readonly askWritten: () => Promise<string | null>
  /** Asks for a position that covers all commits, also the unwritten ones. Never rejects. */
  readonly askCommitted: () => Promise<string | null>
  /** Whether the local replica has a position, or gets it within a moment. Never rejects. */
  readonly reachesHere: (position: string) => Promise<boolean>
  readonly defer?: ((callback: () => void) => void) | undefined
  readonly clock: Clock
}

export class LevelChecks {
  readonly #deps: LevelChecksDeps
  readonly #check: SharedQuestion<string>
  /** For each peer, the time when it last gave a read back. */
  readonly #refusedAtMs = new RecentMap<string, number>(PEERS_MAX)

  constructor(deps: LevelChecksDeps) {
    const { defer, clock } = deps
    this.#deps = deps
    this.#check = new SharedQuestion({
      ask: () => this.#findLevelPosition(),
      timeoutMs: CHECK_MS,
      defer,
      clock,
    })
  }

  mayDelegate(peerId: string): boolean {
    const refusedAtMs = this.#refusedAtMs.get(peerId)
    return refusedAtMs === undefined || this.#deps.clock.nowMs() - refusedAtMs >= OWN_CHECKS_MS
  }

  /** Records that a peer could not confirm that its replica is level, and gave a read back. */
  handleRefused(peerId: string): void {
    this.#refusedAtMs.set(peerId, this.#deps.clock.nowMs())
  }

  /**
   * Calls `finish` with true if the local replica has all that the primary had at some moment after
   * this call. It may call back at once, with false.
   * @param history the `SYSTEM/TIMELINE` of the primary that the forwarding node uses. During a
   * failover, this node may still ask a different primary, whose answer proves nothing.
   */
  whenLevel(history: string, finish: (isLevel: boolean) => void): void {
    this.#check.whenAnswered((position) => finish(position?.startsWith(`${history}/`) === true))
  }

  /** Returns the primary's current log position if the local replica reaches it; otherwise null. */
  async #findLevelPosition(): Promise<string | null> {
    const { askWritten, askCommitted, reachesHere } = this.#deps
    const [written, committed] = await Promise.all([askWritten(), askCommitted()])
    if (written === null || committed === null || !isSameTimeline(written, committed)) return null
    const position = laterPosition(written, committed)
    return (await reachesHere(position)) ? position : null
  }
}
