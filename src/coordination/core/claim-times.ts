/**
 * Decides when claims expire. Only the leader does so, in its own monotonic time and in memory.
 *
 * A claim never expires before `ttlMs` has passed since its last renewal that a quorum confirmed:
 * - the time of a renewal starts at its arrival, which is later than its sending;
 * - each claim gets its full time when a leader takes over, which is later than every renewal that
 *   an earlier leader had confirmed;
 * - an expired claim cannot be renewed, even while its removal is under way.
 */
import type { Claim } from '../leases/core/types.ts'

/**
 * Delay after which a leader counts as stalled, because it was suspended or busy. It has not read
 * the renewals that arrived meanwhile, so it gives overdue claims their full time once more.
 */
const LATE_MS_MAX = 500

interface ClaimTime {
  readonly ttlMs: number
  endsMs: number
  /** True if the claim got more time because the leader stalled. */
  isExtended: boolean
  /** True while the removal of the claim is under way, or until it is tried again at `endsMs`. */
  isEnding: boolean
  isRemovalRefused: boolean
}

export class ClaimTimes {
  readonly #times = new Map<string, ClaimTime>()
  /** Lower bound for the end of any claim. Renewals do not change it, which keeps them cheap. */
  #nextMs = Infinity

  constructor(nowMs: number, claims: Iterable<Claim>) {
    for (const claim of claims) this.add(nowMs, claim)
  }

  add(nowMs: number, { id, ttlMs }: Claim): void {
    const endsMs = nowMs + ttlMs
    this.#times.set(id, {
      ttlMs,
      endsMs,
      isExtended: false,
      isEnding: false,
      isRemovalRefused: false,
    })
    this.#nextMs = Math.min(this.#nextMs, endsMs)
  }

  remove(claimId: string): void {
    this.#times.delete(claimId)
  }

  /** Renews a claim. Returns false if the claim is unknown or has expired. */
  renew(nowMs: number, claimId: string): boolean {
    const time = this.#times.get(claimId)
    if (time === undefined || time.isEnding) return false
    time.endsMs = nowMs + time.ttlMs
    time.isExtended = false
    return true
  }

  isEnding(claimId: string): boolean {
    return this.#times.get(claimId)?.isEnding === true
  }

  /** Schedules claims whose removal was refused: `takeEnded` returns them again after `retryMs`. */
  retry(nowMs: number, retryMs: number, claimIds: readonly string[]): void {
    for (const id of claimIds) {
      const time = this.#times.get(id)
      if (time === undefined) continue
      time.isRemovalRefused = true
      time.endsMs = nowMs + retryMs
      this.#nextMs = Math.min(this.#nextMs, time.endsMs)
    }
  }

  nextDeadlineMs(): number | null {
    return this.#nextMs === Infinity ? null : this.#nextMs
  }

  /** Returns up to `max` expired claims, which the caller must remove. */
  takeEnded(nowMs: number, max: number): string[] {
    if (nowMs < this.#nextMs) return []
    const ended: string[] = []
    let nextMs = Infinity
    for (const [id, time] of this.#times) {
      if (time.isEnding && !time.isRemovalRefused) continue
      const isOverdue = !time.isEnding && !time.isExtended && nowMs - time.endsMs > LATE_MS_MAX
      if (isOverdue) {
        time.isExtended = true
        time.endsMs = nowMs + time.ttlMs
      }
      if (time.endsMs <= nowMs && ended.length < max) {
        time.isEnding = true
        time.isRemovalRefused = false
        ended.push(id)
      } else nextMs = Math.min(nextMs, time.endsMs)
    }
    this.#nextMs = nextMs
    return ended
  }
}
