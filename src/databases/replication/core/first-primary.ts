/**
 * Decides which of two DuckDB primaries of one database keeps the writes, if at least one of them
 * has never had a follower. Such a primary has no history to compare with the other's.
 */

/** An established primary waits this long for a newly joined primary to give up its writes. */
export const RIVALRY_MS = 3_000

export interface Claimant {
  readonly peerId: string
  /** The start of the node's process, in Unix milliseconds. */
  readonly startedMs: number
  /** Whether the primary has a history for followers. */
  readonly isSource: boolean
}

/**
 * Returns the rival that keeps the writes, or null if the local primary keeps them for now.
 *
 * @param isNew whether the local primary has just joined the mesh or has just been registered
 * @param rivalryMs how long the local primary has known of a rival
 */
export function keeperAmong<Rival extends Claimant>(
  own: Omit<Claimant, 'isSource'>,
  rivals: readonly Rival[],
  { isNew, rivalryMs }: { readonly isNew: boolean; readonly rivalryMs: number },
): Rival | null {
  const [first] = rivals.toSorted(
    (one, other) => +other.isSource - +one.isSource || byStart(one, other),
  )
  if (first === undefined) return null
  if (isNew) return first
  // Two primaries that have both taken writes meet, as after a partition.
  return rivalryMs >= RIVALRY_MS && (first.isSource || byStart(first, own) < 0) ? first : null
}

function byStart(one: Omit<Claimant, 'isSource'>, other: Omit<Claimant, 'isSource'>): number {
  return one.startedMs - other.startedMs || (one.peerId < other.peerId ? -1 : 1)
}
