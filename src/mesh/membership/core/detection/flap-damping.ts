/**
 * Damps members that fail and return repeatedly (after route flap damping, RFC 2439 §4; for members
 * an extension). Each failure adds 1 to a penalty that halves in HALF_LIFE_MS; a graceful leave
 * costs nothing. From SUPPRESS_AT on the member is shown as flapping, and even a restart does not
 * spare it probation, until the penalty has sunk to REUSE_AT.
 *
 * Three failures within about a minute make a member flapping, as does the fourth of one that fails
 * once a minute; a member that fails every two minutes never is.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'

export const HALF_LIFE_MS = 120_000
export const SUPPRESS_AT = 2.5
export const REUSE_AT = 0.75
/** Bounds the time to settle: three half-lives from here to REUSE_AT. */
export const PENALTY_MAX = 6
/** A penalty below this is dropped. */
const NEGLIGIBLE = 0.05
const MEMBERS_MAX = 10_000

export const PROBATION_MIN_MS = 5_000
export const PROBATION_BASE_MAX_MS = 60_000
export const PROBATION_MAX_MS = 300_000

/**
 * Time for which a returned member must be healthy before it is readmitted: twice its absence, from
 * 5 s to 60 s, times `penalty` where that exceeds 1, at most 5 min. A member that is down half of
 * the time is thus never readmitted. Pass a penalty only for a member that is flapping.
 */
export function probationMs({
  awayMs,
  penalty,
}: {
  readonly awayMs: number
  readonly penalty: number
}): number {
  const baseMs = Math.min(PROBATION_BASE_MAX_MS, Math.max(PROBATION_MIN_MS, 2 * awayMs))
  return Math.min(PROBATION_MAX_MS, baseMs * Math.max(1, penalty))
}

interface Score {
  readonly penalty: number
  readonly atMs: number
  readonly isFlapping: boolean
}

export class FlapDamping {
  readonly #scores = new RecentMap<string, Score>(MEMBERS_MAX)

  get size(): number {
    return this.#scores.size
  }

  /** Counts a failure. Returns 'flapping' when this one makes the member flapping. */
  note(nowMs: number, peerId: string): 'flapping' | null {
    const penalty = Math.min(PENALTY_MAX, this.penalty(nowMs, peerId) + 1)
    // A member whose time to settle has passed has settled, even if nobody called `settle`.
    const wasFlapping = this.isFlapping(peerId) && nowMs < this.settledAtMs(peerId)
    const isFlapping = wasFlapping || penalty >= SUPPRESS_AT
    this.#scores.set(peerId, { penalty, atMs: nowMs, isFlapping })
    for (const oldest of this.#scores.keys()) {
      if (this.penalty(nowMs, oldest) > NEGLIGIBLE) break
      this.#scores.delete(oldest)
    }
    return isFlapping && !wasFlapping ? 'flapping' : null
  }

  penalty(nowMs: number, peerId: string): number {
    const score = this.#scores.get(peerId)
    return score === undefined ? 0 : score.penalty * 2 ** (-(nowMs - score.atMs) / HALF_LIFE_MS)
  }

  /** True until `settle` succeeds, however long ago that would have been possible. */
  isFlapping(peerId: string): boolean {
    return this.#scores.get(peerId)?.isFlapping ?? false
  }

  /** The time at which the penalty sinks to REUSE_AT. */
  settledAtMs(peerId: string): number {
    const score = this.#scores.get(peerId)
    return score === undefined
      ? 0
      : score.atMs + Math.max(0, HALF_LIFE_MS * Math.log2(score.penalty / REUSE_AT))
  }

  /** Forgets the member's penalty and returns true, if it has settled. */
  settle(nowMs: number, peerId: string): boolean {
    if (nowMs < this.settledAtMs(peerId)) return false
    this.#scores.delete(peerId)
    return true
  }
}
