/**
 * The credit window of a result on a libp2p connection. Pings and small queries wait behind the
 * bytes that are on their way, and a full window takes seconds on a slow link. So the window is
 * what has lately arrived in two round trips and a little more. It grows while the link has room,
 * and several results together fill the link's queue no more than one does.
 */
import { FRAGMENT_BYTES_MIN } from '../limits.ts'

const FIRST_BYTES = 64 << 10
const SLACK_MS = 30

export class PacedWindow {
  readonly #spanMs: number
  /** Moving average of the bytes that arrive within the span. */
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
