/**
 * Tracks the voters whose node runs without its log, as after a restore. Such a node takes no part
 * in consensus, so it reports itself until a leader has enlisted it again.
 */
import type { Clock, Timer } from '../../base/time/clock.ts'

const REPORT_INTERVAL_MS = 1_000
/** A report counts for this long. */
const REPORTED_MS = 5_000

export interface LostLogsDeps {
  readonly clock: Clock
  readonly selfPeerId: string
  /** Returns whether this node is listed as a voter, and has no log. */
  readonly isOwnLost: () => boolean
  readonly report: () => void
}

export class LostLogs {
  readonly #deps: LostLogsDeps
  readonly #untilMs = new Map<string, number>()
  #timer: Timer | null = null

  constructor(deps: LostLogsDeps) {
    this.#deps = deps
  }

  /** PeerIds of the nodes that have no log. */
  get list(): readonly string[] {
    const { selfPeerId, isOwnLost } = this.#deps
    return [...this.#untilMs.keys(), ...(isOwnLost() ? [selfPeerId] : [])]
  }

  handleReport(peerId: string): void {
    this.#untilMs.set(peerId, this.#deps.clock.nowMs() + REPORTED_MS)
  }

  start(): void {
    const { clock, isOwnLost, report } = this.#deps
    for (const [peerId, untilMs] of this.#untilMs)
      if (untilMs <= clock.nowMs()) this.#untilMs.delete(peerId)
    if (isOwnLost()) report()
    this.#timer = clock.setTimer(REPORT_INTERVAL_MS, () => this.start())
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
