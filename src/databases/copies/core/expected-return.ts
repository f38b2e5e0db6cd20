/** Decides for how long queries wait for a member that left in order to restart. */

/** Longest time for which a member is expected, whatever it announced. */
const EXPECTED_MS_MAX = 300_000
/** Time after a member's return until this node knows that its databases answer. */
const SETTLE_MS = 3_000

export class ExpectedReturn {
  readonly #epoch: number
  #untilMs: number
  #hasReturned = false

  /** `epoch`: the start time of the process that is ending. */
  constructor(nowMs: number, epoch: number, withinMs: number) {
    this.#epoch = epoch
    this.#untilMs = nowMs + Math.min(withinMs, EXPECTED_MS_MAX)
  }

  /** `epoch`: the start time in the member's present record. */
  isAwaited(nowMs: number, epoch: number): boolean {
    if (epoch !== this.#epoch && !this.#hasReturned) {
      this.#hasReturned = true
      this.#untilMs = Math.min(this.#untilMs, nowMs + SETTLE_MS)
    }
    return nowMs < this.#untilMs
  }
}
