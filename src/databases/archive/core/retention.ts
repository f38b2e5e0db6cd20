/** Chooses the archived states that stay. */
import { GAP_SHARE, statesToDrop } from '../../replication/core/kept-states.ts'

/** Every state stays for this long. Older ones are thinned out. */
export const UNTHINNED_MS = 24 * 3_600_000

export interface TimedState {
  readonly number: number
  readonly wallMs: number
  /** Present if nothing is known of the database from then until `wallMs`. */
  readonly gapSinceMs?: number | undefined
}

/** Whether a sweep may have removed the states between two others. If not, they are lost. */
export function mayBeThinned(before: TimedState, after: TimedState, nowMs: number): boolean {
  // The last sweep may have run a little after the last time that the archive knows.
  const ageMs = nowMs + 60_000 - after.wallMs
  return ageMs >= UNTHINNED_MS && after.wallMs - before.wallMs < ageMs * GAP_SHARE
}

/**
 * Returns the numbers of the states to keep, always with the last. A time in the future, or before
 * that of an earlier state, comes from a wrong clock. Such a state stays until the next state with
 * a plausible time is older than `keepMs`.
 */
export function statesToKeep(
  states: readonly TimedState[],
  nowMs: number,
  keepMs: number,
): number[] {
  const plausible: TimedState[] = []
  let doubtful: number[] = []
  for (const state of states) {
    const { number, wallMs } = state
    if (wallMs > nowMs || wallMs < (plausible.at(-1)?.wallMs ?? 0)) doubtful.push(number)
    else {
      plausible.push(state)
      if (nowMs - wallMs > keepMs) doubtful = []
    }
  }
  return [...thin(plausible, nowMs, keepMs), ...doubtful].sort((one, other) => one - other)
}

/** Both ends of a gap stay until they expire, so that a restore can tell a gap from thinning. */
function thin(states: readonly TimedState[], nowMs: number, keepMs: number): number[] {
  const dropped = new Set(
    statesToDrop(
      states.map(({ wallMs }) => wallMs),
      nowMs,
      keepMs,
    ),
  )
  return states
    .filter(({ gapSinceMs }, index) => {
      const next = states[index + 1]
      if (next === undefined || !dropped.has(index)) return true
      const ageMs = nowMs - next.wallMs
      const isAtGap = (gapSinceMs ?? next.gapSinceMs) !== undefined
      return ageMs <= keepMs && (isAtGap || ageMs < UNTHINNED_MS)
    })
    .map(({ number }) => number)
}
