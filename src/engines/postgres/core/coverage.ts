/**
 * Judges whether a copy has the write at a position. After a failover the new timeline has what the
 * old one had up to the place where it forked, and nothing written on the old one after that.
 */
import type { Position } from '../../../query-protocol/core/position.ts'

/** What a copy knows of itself. */
export interface CopyHistory {
  readonly isPrimary: boolean
  /** Null if the copy does not tell, and if another copy has replaced it as the primary. */
  readonly line: Pick<Position, 'system' | 'timeline'> | null
  /** The newest timeline that the copy has heard of. It may not follow that yet. */
  readonly newestTimeline: number
  /** The copy has everything up to here, on its own timeline. Ignored for a primary. */
  readonly replayed: bigint
  /**
   * Where earlier timelines ended, by their number. The end of one that is missing here is at most
   * `endsBy`.
   */
  readonly ends: ReadonlyMap<number, bigint>
  /** Null if unknown. */
  readonly endsBy: bigint | null
}

/**
 * - `has`: a read here sees the write.
 * - `behind`: the copy may have it soon.
 * - `unable`: the copy cannot tell, or follows another line of history. The primary can tell.
 * - `lost`: no copy that follows this one's history will ever have it.
 */
export type Coverage = 'has' | 'behind' | 'unable' | 'lost'

export function coverageOf(
  { system, timeline, lsn }: Position,
  { isPrimary, line, newestTimeline, replayed, ends, endsBy }: CopyHistory,
): Coverage {
  // A primary is the best there is, so it answers when there is nothing to compare.
  const unknown = isPrimary ? 'has' : 'unable'
  if (line === null || line.system !== system) return unknown
  if (line.timeline < timeline) return 'unable'
  const hasReplayed = isPrimary || replayed >= lsn
  if (Math.max(line.timeline, newestTimeline) === timeline) return hasReplayed ? 'has' : 'behind'
  const end = ends.get(timeline)
  if (end === undefined) return endsBy !== null && lsn > endsBy ? 'lost' : unknown
  if (lsn > end) return 'lost'
  return hasReplayed ? 'has' : 'behind'
}
