/**
 * Keeps cheap copies from being driven into overload. Every node sees the same prices, so all would
 * send to the same peer. Each therefore has a window of queries in flight there, beyond which it
 * moves no read for its price. The window grows while the peer's CPU is below a target, and shrinks
 * while it is above. A window below 1 is the chance that a read moves.
 *
 *     window ← window × e^(GAIN × seconds × (target − CPU) / target)
 *
 * CPU reports are two seconds late, so the window starts small and changes slowly. A bound on the
 * peer's own queries in flight stops many nodes that begin at once.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { warmthOf } from '../strategies/figures.ts'
import type { PeerView } from '../types.ts'

/** The target as a part of the CPU threshold: 64 % of 80 %, because readings scatter. */
const TARGET_RATIO = 0.8
const GAIN_PER_SECOND = 0.15
const WINDOW_MIN = 0.02
/** A peer of capacity 1 may run this many queries of other nodes more than the relieved copy. */
const IN_FLIGHT_MORE_MAX = 8
const PEERS_MAX = 1_000

export class Room {
  readonly #windows = new RecentMap<string, { window: number; atMs: number }>(PEERS_MAX)

  /** Returns the chance, 0–1, that a read may move to a peer for its price. */
  chanceAt(
    nowMs: number,
    peer: PeerView,
    relieved: { readonly inFlight: number; readonly cpuThresholdPercent: number },
  ): number {
    const { overloaded, inFlightFromHere, capacity } = peer
    const ofOthers = peer.inFlightThere - inFlightFromHere
    const isBusy = ofOthers >= relieved.inFlight + IN_FLIGHT_MORE_MAX * capacity
    if (overloaded || isBusy || peer.expected?.overloaded === true) return 0
    const window = this.#windowAt(nowMs, peer, relieved.cpuThresholdPercent)
    return Math.max(0, Math.min(1, window - inFlightFromHere)) * warmthOf(peer)
  }

  /** Lets the windows follow the load of their peers. Call it for each priced read. */
  handleLoads(nowMs: number, peers: readonly PeerView[], cpuThresholdPercent: number): void {
    for (const peer of peers) {
      if (peer.cpuPercent === null && !this.#windows.has(peer.peerId)) continue
      const window = this.#windowAt(nowMs, peer, cpuThresholdPercent)
      this.#windows.set(peer.peerId, { window, atMs: nowMs })
    }
  }

  #windowAt(nowMs: number, peer: PeerView, cpuThresholdPercent: number): number {
    const { peerId, overloaded, inFlightFromHere, capacity } = peer
    const targetPercent = TARGET_RATIO * cpuThresholdPercent
    // An overloaded peer is idle while it is left alone, which must not widen its window.
    const error = overloaded ? -0.5 : (targetPercent - (peer.cpuPercent ?? 100)) / targetPercent
    const start = Math.max(1, capacity)
    const last = this.#windows.get(peerId) ?? { window: error > 0 ? start : 0, atMs: nowMs }
    const seconds = Math.min(60, (nowMs - last.atMs) / 1000)
    const grown = last.window * Math.exp(GAIN_PER_SECOND * seconds * error)
    // A window that is not used does not grow.
    const ceiling = Math.max(last.window, start, 2 * inFlightFromHere + 1)
    return Math.max(WINDOW_MIN, Math.min(grown, ceiling))
  }
}
