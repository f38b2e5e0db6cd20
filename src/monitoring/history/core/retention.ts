/**
 * Decides which files of the history to delete. A file is deleted when its youngest possible sample
 * is too old, so that samples are kept at least as long as configured, and at most a day longer. If
 * all files together are too large, the oldest day goes first, and within a day samples before
 * aggregates. While the clock is in doubt, no file is deleted for its age, and never more than two
 * days at once: deleted files do not come back.
 */

export const DAY_MS = 86_400_000
/** Share of `bytesMax` at which an open file is closed, so that it can never take all the room. */
const PART_SHARE = 1 / 8
const PART_BYTES_MIN = 64 * 1024
/** Maximum size of a part, which the engine sorts in memory to pack it. */
const PART_BYTES_MAX = 64 * 1024 * 1024
/** Maximum number of days deleted at once for their age. */
const EXPIRED_DAYS_MAX = 2

export type TableResolution = 'raw' | '1m'

export interface HistoryFile {
  readonly name: string
  readonly resolution: TableResolution
  /** Days since 1970, UTC. */
  readonly day: number
  readonly bytes: number
  /** The file is being written and must stay. */
  readonly isOpen: boolean
}

export interface RetentionLimits {
  readonly rawRetentionMs: number
  readonly aggregateRetentionMs: number
  /** Maximum size of the whole history. */
  readonly bytesMax: number
}

export function dayOf(wallMs: number): number {
  return Math.floor(wallMs / DAY_MS)
}

export function isPartFull(
  bytes: number,
  { bytesMax }: Pick<RetentionLimits, 'bytesMax'>,
): boolean {
  return bytes >= Math.min(PART_BYTES_MAX, Math.max(PART_BYTES_MIN, bytesMax * PART_SHARE))
}

/**
 * `bytesElsewhere`: size of the recorded files that are not in `files`. `isClockTrusted`: see
 * WallClockTrust.
 */
export function filesToDrop(
  wallMs: number,
  files: readonly HistoryFile[],
  {
    rawRetentionMs,
    aggregateRetentionMs,
    bytesMax,
    bytesElsewhere,
    isClockTrusted,
  }: RetentionLimits & { readonly bytesElsewhere: number; readonly isClockTrusted: boolean },
): HistoryFile[] {
  const isExpired = ({ resolution, day }: HistoryFile): boolean =>
    wallMs - (day + 1) * DAY_MS >= (resolution === 'raw' ? rawRetentionMs : aggregateRetentionMs)
  const closed = files.filter(({ isOpen }) => !isOpen)
  const expired = isClockTrusted ? closed.filter(isExpired) : []
  const days = [...new Set(expired.map(({ day }) => day))]
    .sort((a, b) => a - b)
    .slice(0, EXPIRED_DAYS_MAX)
  const dropped = expired.filter(({ day }) => days.includes(day))
  let bytes =
    bytesElsewhere +
    files.reduce((sum, file) => sum + file.bytes, 0) -
    dropped.reduce((sum, file) => sum + file.bytes, 0)
  const rest = closed
    .filter((file) => !dropped.includes(file))
    .sort((a, b) => a.day - b.day || rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1))
  for (const file of rest) {
    if (bytes <= bytesMax) break
    dropped.push(file)
    bytes -= file.bytes
  }
  return dropped
}

function rankOf({ resolution }: HistoryFile): number {
  return resolution === 'raw' ? 0 : 1
}
