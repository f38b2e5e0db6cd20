/** Detects when a libp2p query stream carries enough traffic to justify a direct TLS connection. */
import { HEAVY_BYTES, HEAVY_FRAMES } from '../limits.ts'

export class HeavyTraffic {
  #untilMs = -Infinity
  #frames = 0
  #bytes = 0

  /**
   * Counts a frame. Returns true, and resets the counts, if frames or bytes reach their limit per
   * second.
   */
  handleFrame(nowMs: number, bytes: number): boolean {
    if (nowMs >= this.#untilMs) {
      this.#untilMs = nowMs + 1_000
      this.#frames = this.#bytes = 0
    }
    this.#bytes += bytes
    if (++this.#frames < HEAVY_FRAMES && this.#bytes < HEAVY_BYTES) return false
    this.#untilMs = -Infinity
    return true
  }
}
