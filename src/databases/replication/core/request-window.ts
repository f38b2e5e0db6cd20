/**
 * Bounds the bytes that are on their way from one peer. TCP alone fills the queue of a slow link,
 * and every query and probe on that link then waits in it. The window doubles with each round trip
 * while answers are quick, and halves while they are late.
 */
import { BLOCK_BYTES } from './blocks.ts'

/** An answer that takes this much longer than a round trip has waited in a queue. */
const QUEUED_MS = 100
const BYTES_MAX = 64 * BLOCK_BYTES

export class RequestWindow {
  #bytes = 2 * BLOCK_BYTES
  #openBytes = 0
  /** The shortest that was measured: later ones may include the queue. */
  #roundTripMs: number | null = null

  /** Returns false if the request must wait for an answer. */
  tryOpen(bytes: number): boolean {
    if (this.#openBytes + bytes > this.#bytes) return false
    this.#openBytes += bytes
    return true
  }

  /** @param tookMs null if the time says nothing about the link */
  handleEnded(bytes: number, tookMs: number | null, roundTripMs: number | null): void {
    this.#openBytes -= bytes
    if (roundTripMs !== null)
      this.#roundTripMs = Math.min(roundTripMs, this.#roundTripMs ?? Infinity)
    if (tookMs === null) return
    const isLate = tookMs > 1.25 * (this.#roundTripMs ?? 0) + QUEUED_MS
    const changed = this.#bytes + (isLate ? -bytes / 2 : bytes)
    this.#bytes = Math.min(BYTES_MAX, Math.max(BLOCK_BYTES, changed))
  }
}
