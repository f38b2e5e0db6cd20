/** Chooses the archived states that stay. */
import { statesToDrop } from '../../replication/core/kept-states.ts'

/** Every state stays for this long. Older ones are thinned out. */
export const UNTHINNED_MS = 24 * 3_600_000

export interface TimedState {
  readonly number: number
  readonly wallMs: number
  /** Present if nothing is known of the database from then until `wallMs`. */
  readonly gapSinceMs?: number | undefined
}

/**
 * Returns the numbers of the states to keep, always with the last. Both ends of a gap stay until
 * they expire, so that a restore can tell a gap from thinning.
 */
export function statesToKeep(
  states: readonly TimedState[],
  nowMs: number,
  keepMs: number,
): number[] {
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
