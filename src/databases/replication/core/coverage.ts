/** Decides which kept state stands for a moment. All times are Unix milliseconds. */

export interface Coverage {
  /** The state has every commit until this time. */
  readonly currentMs: number
  /** The last moment that the state stands for. A gap follows unless the next begins then. */
  readonly coveredMs: number
}

/** Releases up to 0.4 recorded no coverage. */
export interface KeptState extends Partial<Coverage> {
  readonly sequence: number
  /** The state has no commit after this time. */
  readonly wallMs: number
}

/** A recovery warns if its state may lack more than this much time before the wanted moment. */
const EXACT_WITHIN_MS = 2_000

/**
 * Returns the state that covers a moment, or else the nearest moments that are covered.
 * @param states the oldest first
 */
export function stateAt(
  states: readonly KeptState[],
  wallMs: number,
): KeptState | { readonly nearestMs: readonly number[] } {
  const before = states.findLast((state) => state.wallMs <= wallMs)
  if (before !== undefined && wallMs <= (before.coveredMs ?? Infinity)) return before
  const after = states.find((state) => state.wallMs > wallMs)
  return { nearestMs: [before?.coveredMs, after?.wallMs].filter((ms) => ms !== undefined) }
}

/** Returns the time from which a state may lack commits of a moment; null if it is exact. */
export function mayLackSinceMs(state: KeptState, wallMs: number): number | null {
  const currentMs = state.currentMs ?? state.wallMs
  return wallMs - currentMs > EXACT_WITHIN_MS ? currentMs : null
}

/** Gives the moments of each dropped state to the one before it, unless a gap lies between. */
export function withoutStates(
  states: readonly KeptState[],
  dropped: ReadonlySet<KeptState>,
): KeptState[] {
  const left: KeptState[] = []
  for (const state of states) {
    const before = left.at(-1)
    if (!dropped.has(state)) left.push(state)
    else if (before !== undefined && (before.coveredMs ?? -Infinity) >= state.wallMs)
      left[left.length - 1] = { ...before, coveredMs: state.coveredMs ?? state.wallMs }
  }
  return left
}
