/**
 * Keeps cheap copies from being driven into overload. Every node sees the same prices, so all would
 * send to the same peer. Each therefore sends it only a share of the reads that would be cheaper
 * there. The share shrinks while the peer's CPU is above a target, and grows while it is below:
 *
 *     share ← share × e^(GAIN × seconds × (target − CPU) / target)
 *
 * CPU reports are two seconds late, so a share that jumped with them would swing. Until they come,
 * a bound on queries in flight stops a burst.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { warmthOf } from '../strategies/figures.ts'
import type { PeerView } from '../types.ts'

/** The target as a part of the CPU threshold: 64 % of 80 %, because readings scatter. */
const TARGET_RATIO = 0.8
const GAIN_PER_SECOND = 0.25
const SHARE_MIN = 0.02
/** A cheap peer of capacity 1 may run this many more queries than the copy that it relieves. */
const IN_FLIGHT_MORE_MAX = 16
const PEERS_MAX = 1_000

export class Room {
  readonly #shares = new RecentMap<string, { readonly share: number; readonly atMs: number }>(
    PEERS_MAX,
  )

  /** Returns the share, 0–1, of the reads that may move to a healthy peer for its price. */
  shareAt(
    nowMs: number,
    peer: PeerView,
    relieved: { readonly inFlight: number; readonly cpuThresholdPercent: number },
  ): number {
    const targetPercent = TARGET_RATIO * relieved.cpuThresholdPercent
    const error = (targetPercent - (peer.cpuPercent ?? 100)) / targetPercent
    const last = this.#shares.get(peer.peerId) ?? { share: error > 0 ? 1 : 0, atMs: nowMs }
    // A long pause says little about the time between, and must not overflow the exponential.
    const seconds = Math.min(60, (nowMs - last.atMs) / 1000)
    const grown = last.share * Math.exp(GAIN_PER_SECOND * seconds * error)
    const share = Math.min(1, Math.max(SHARE_MIN, grown))
    this.#shares.set(peer.peerId, { share, atMs: nowMs })
    const isBusy = inFlightAt(peer) >= relieved.inFlight + IN_FLIGHT_MORE_MAX * peer.capacity
    return isBusy || peer.expected?.overloaded === true ? 0 : share * warmthOf(peer)
  }
}

/** The peer's report may already contain the queries from this node. */
export function inFlightAt({ inFlightThere, inFlightFromHere }: PeerView): number {
  return Math.max(inFlightThere, inFlightFromHere)
}
