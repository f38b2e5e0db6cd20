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

/** `latest` is the default of a node without a copy: `strong` while the primary is up. */
export type ReadLevel = Consistency | 'latest'

export const DEFAULT_CONSISTENCY: Consistency = 'node'

/** Null if the text names none. */
export function readConsistency(text: string | null): Consistency | null {
  return CONSISTENCIES.find((name) => name === text) ?? null
}
