/**
 * Decides whether a copy has the write at a position. After a failover the new timeline contains
 * the old one up to the fork, and nothing that was written on the old one after that.
 */
import type { Position } from '../../../query-protocol/core/position.ts'

/** A copy's role, timeline and replay position. */
export interface CopyHistory {
  readonly isPrimary: boolean
  /** Null if the copy does not report it, or if another copy has replaced it as the primary. */
  readonly lineage: Pick<Position, 'system' | 'timeline'> | null
  /** The newest timeline that the copy knows of. It may not follow that timeline yet. */
  readonly newestTimeline: number
  /** The copy has everything up to here, on its own timeline. Ignored for a primary. */
  readonly replayed: bigint
  /** End positions of earlier timelines, by timeline number. */
  readonly ends: ReadonlyMap<number, bigint>
  /** Upper bound for the end of a timeline that is missing from `ends`; null if unknown. */
  readonly endsBy: bigint | null
}

/**
 * - `has`: a read here sees the write.
 * - `behind`: the copy may have it soon.
 * - `unable`: the copy cannot decide, or follows another timeline. The primary can decide.
 * - `lost`: no copy that follows this one's history will ever have it.
 */
export type Coverage = 'has' | 'behind' | 'unable' | 'lost'

export function coverageOf(
  { system, timeline, lsn }: Position,
  { isPrimary, lineage, newestTimeline, replayed, ends, endsBy }: CopyHistory,
): Coverage {
  // No copy is more current than a primary, so it serves the read when nothing can be compared.
  const unknown = isPrimary ? 'has' : 'unable'
  if (lineage === null || lineage.system !== system) return unknown
  if (lineage.timeline < timeline) return 'unable'
  const hasReplayed = isPrimary || replayed >= lsn
  if (Math.max(lineage.timeline, newestTimeline) === timeline) return hasReplayed ? 'has' : 'behind'
  const end = ends.get(timeline)
  if (end === undefined) return endsBy !== null && lsn > endsBy ? 'lost' : unknown
  if (lsn > end) return 'lost'
  return hasReplayed ? 'has' : 'behind'
}
