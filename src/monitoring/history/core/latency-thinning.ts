/**
 * Decides which round trips become rows of the history. Each ping does, because there is only one
 * per peer and interval. Acks of datagrams arrive about once a second, in a mesh of two all from
 * one peer; one ack and one lost datagram per peer and ten seconds are enough.
 */
import type { LatencySource } from '../../../mesh/latency/core/latency-window.ts'

const ACK_SPACING_MS = 10_000

export class LatencyThinning {
  readonly #lastAckMs = new Map<string, number>()
  readonly #lastLossMs = new Map<string, number>()

  /** Peers in memory. */
  get size(): number {
    return Math.max(this.#lastAckMs.size, this.#lastLossMs.size)
  }

  /** True if the round trip becomes a row. */
  handleRtt(nowMs: number, peerId: string, source: LatencySource): boolean {
    return source === 'ping' || isDue(this.#lastAckMs, nowMs, peerId)
  }

  /** True if the loss becomes a row. */
  handleLost(nowMs: number, peerId: string, source: LatencySource): boolean {
    return source === 'ping' || isDue(this.#lastLossMs, nowMs, peerId)
  }
}

/** The map is ordered by time, so expired entries are in front. */
function isDue(lastMs: Map<string, number>, nowMs: number, peerId: string): boolean {
  for (const [oldest, atMs] of lastMs) {
    if (nowMs - atMs < ACK_SPACING_MS) break
    lastMs.delete(oldest)
  }
  if (lastMs.has(peerId)) return false
  lastMs.set(peerId, nowMs)
  return true
}
