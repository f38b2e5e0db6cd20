/**
 * Sizes the flow-control window of a result on a shared libp2p connection. Pings and small queries
 * wait behind the result bytes in transit, and a full-size window would delay them for seconds on a
 * slow link. So the window is the number of bytes that recently arrived in two round trips plus 30
 * ms. It grows while the link has spare capacity, and several results together queue no more data
 * than one does.
 */
import { FRAGMENT_BYTES_MIN } from '../limits.ts'

const FIRST_BYTES = 64 << 10
const SLACK_MS = 30

export class PacedWindow {
  readonly #spanMs: number
  /** Moving average of the bytes received per `#spanMs` (two round trips plus some slack). */
  #bytes = FIRST_BYTES
  #lastMs: number

  constructor(nowMs: number, roundTripMs: number) {
    this.#spanMs = 2 * roundTripMs + SLACK_MS
    this.#lastMs = nowMs
  }

  get bytes(): number {
    return Math.max(FRAGMENT_BYTES_MIN, Math.round(this.#bytes))
  }

  handleBytes(nowMs: number, bytes: number): void {
    const spans = Math.max(1e-6, (nowMs - this.#lastMs) / this.#spanMs)
    this.#bytes += (1 - Math.exp(-spans)) * (bytes / spans - this.#bytes)
    this.#lastMs = nowMs
  }
}
