/**
 * What a read must see, where the copies of a database follow a primary.
 *
 * - `strong`: everything that the primary had committed when the read arrived.
 * - `node`: everything that was committed through the node that the client asks, and everything
 *   that the copy at that node has.
 * - `eventual`: whatever the copy that runs the read has.
 */
export const CONSISTENCIES = ['strong', 'node', 'eventual'] as const

export type Consistency = (typeof CONSISTENCIES)[number]

/**
 * `latest` is the default: `strong` while the primary is up, and then what a failover would keep.
 */
export type ReadLevel = Consistency | 'latest'

/** Returns the name under which users know a level. */
export function shownLevel(level: ReadLevel): Consistency {
  return level === 'latest' ? 'strong' : level
}

/** Null if the text names none. */
export function readConsistency(text: string | null): Consistency | null {
  return CONSISTENCIES.find((name) => name === text) ?? null
}
