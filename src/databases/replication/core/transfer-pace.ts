/** Keeps fetching within a bandwidth limit, and finds out whether compression pays. */

/** Above this rate, compressing takes longer than the bytes that it saves. */
const FAST_BYTES_A_SECOND = 40e6
const MEASURED_BYTES = 2 * 2 ** 20
/** A verdict of slow needs this much time, so that a cold start or a hiccup does not decide. */
const SLOW_AFTER_MS = 500
/** Compression hides how fast the link is. A near one is measured again after this many bytes. */
const COMPRESSED_BYTES_MAX = 128 * 2 ** 20
/** A link with this round trip is taken for slow until it is measured. */
const FAR_MS = 5
/** A block may follow a pause without waiting. */
const BURST_MS = 100

export class TransferPace {
  readonly #limitBytes: number | null
  #freeAtMs = -Infinity
  #isSlow: boolean | null = null
  #compressedBytes = 0
  #open = 0
  #busySinceMs = 0
  #measured = { ms: 0, bytes: 0 }

  /** @param limitBytes a second */
  constructor(limitBytes: number | null) {
    this.#limitBytes = limitBytes
  }

  mayCompress(roundTripMs: number | null): boolean {
    if (this.#limitBytes !== null && this.#limitBytes < FAST_BYTES_A_SECOND) return true
    return this.#isSlow ?? (roundTripMs ?? 0) > FAR_MS
  }

  /** How long a request must wait. At 0 or less, call `handleRequest` and send it. */
  delayMs(nowMs: number): number {
    return this.#freeAtMs - nowMs
  }

  handleRequest(nowMs: number, bytes: number): void {
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs - BURST_MS) + this.#costMs(bytes)
    if (this.#open++ === 0) this.#busySinceMs = nowMs
  }

  /** Call it once for each request. `wireBytes` is 0 without a block. */
  handleAnswer(nowMs: number, bytes: number, wireBytes: number): void {
    this.#freeAtMs -= this.#costMs(bytes - wireBytes)
    this.#open--
    // Small blocks measure the disks, and not the link.
    if (wireBytes === bytes && bytes > MEASURED_BYTES / 16) {
      this.#measured.ms += nowMs - this.#busySinceMs
      this.#measured.bytes += bytes
    }
    this.#busySinceMs = nowMs
    if (wireBytes > 0 && wireBytes < bytes) this.#compressedBytes += bytes
    if (this.#compressedBytes >= COMPRESSED_BYTES_MAX) {
      this.#compressedBytes = 0
      this.#isSlow = null
    }
    if (this.#measured.bytes < MEASURED_BYTES * (this.#isSlow === null ? 1 : 16)) return
    const isSlow = this.#measured.bytes < (FAST_BYTES_A_SECOND * this.#measured.ms) / 1000
    if (isSlow && this.#measured.ms < SLOW_AFTER_MS) return
    this.#isSlow = isSlow
    this.#measured = { ms: 0, bytes: 0 }
  }

  #costMs(bytes: number): number {
    return this.#limitBytes === null ? 0 : (1000 * bytes) / this.#limitBytes
  }
}
