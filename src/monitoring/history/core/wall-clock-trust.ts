/**
 * Decides whether the wall clock may be trusted to delete files for their age. A clock that is set
 * ten days ahead by mistake makes every file ten days older, and setting it back restores nothing.
 * The monotonic clock cannot be set, so while both advance alike, the wall clock was not touched.
 * After a step it is not trusted for a day, in which an operator may correct it, which is a step
 * again.
 *
 * Sleep of the host counts as a step too, which only keeps files longer.
 */
import { DAY_MS, dayOf } from './retention.ts'

export const CLOCK_STEP_MS = 3_600_000
export const CLOCK_DOUBT_MS = DAY_MS
/** The clock is doubted if the newest file of an earlier run is more days old than this. */
const DAYS_AWAY_MAX = 2

export type ClockEffect = { readonly kind: 'clock-doubted'; readonly stepMs: number }

export class WallClockTrust {
  /** Wall time minus monotonic time at the last step, so that many small steps add up. */
  #offsetMs: number | null = null
  #doubtedUntilMs = -Infinity

  isTrusted(nowMs: number): boolean {
    return nowMs >= this.#doubtedUntilMs
  }

  handleWallTime(nowMs: number, wallMs: number): ClockEffect[] {
    const before = this.#offsetMs
    this.#offsetMs ??= wallMs - nowMs
    if (before === null || Math.abs(wallMs - nowMs - before) <= CLOCK_STEP_MS) return []
    this.#offsetMs = wallMs - nowMs
    return this.#doubt(nowMs, wallMs - nowMs - before)
  }

  /** Checks the files of earlier runs: a long gap may mean that the clock was set meanwhile. */
  handleFilesFound(
    nowMs: number,
    { wallMs, days }: { readonly wallMs: number; readonly days: readonly number[] },
  ): ClockEffect[] {
    const today = dayOf(wallMs)
    const newest = days.reduce(
      (newer, day) => (day <= today ? Math.max(newer, day) : newer),
      -Infinity,
    )
    return newest === -Infinity || today - newest <= DAYS_AWAY_MAX
      ? []
      : this.#doubt(nowMs, (today - newest) * DAY_MS)
  }

  #doubt(nowMs: number, stepMs: number): ClockEffect[] {
    this.#doubtedUntilMs = nowMs + CLOCK_DOUBT_MS
    return [{ kind: 'clock-doubted', stepMs }]
  }
}
