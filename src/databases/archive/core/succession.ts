/** Compares a primary's file with the newest state of each archived history of its database. */
import {
  areCopies,
  exportTagIn,
  type History as Lineage,
  isBehind,
  type Origin,
  relationTo,
} from '../../replication/core/lineage.ts'
import type { StateVersion } from '../../replication/core/state.ts'

export interface HistoryEnd {
  readonly currentMs: number
  readonly stamp: StateVersion
  readonly origin?: Pick<Origin, 'inode' | 'databaseId'> | undefined
  /** A file that is restored from this state has an export tag that begins with this text. */
  readonly tagStart: string
}

export interface Succession<End> {
  /** Absent for a database that was replaced, restored or made anew. */
  readonly continued: End | undefined
  /** The history that may have commits that the file lacks. */
  readonly newer: End | undefined
}

/** @param lineage with the file as it was when this run began: new commits hide lost ones */
export function successionOf<End extends HistoryEnd>(
  lineage: Lineage,
  unsorted: readonly End[],
): Succession<End> {
  const ends = unsorted.toSorted((one, other) => other.currentMs - one.currentMs)
  const own = ends.filter(({ stamp }) => stamp.identity === lineage.identity)
  const isLeftBehind = ({ stamp: { epoch }, currentMs }: End): boolean =>
    epoch < lineage.epoch &&
    own.some((other) => other.stamp.epoch > epoch && other.currentMs >= currentMs)
  const continued = own.find((end) => !isLeftBehind(end) && continues(lineage, end))
  if (continued !== undefined)
    return { continued, newer: isBeyondTakeover(lineage, continued.stamp) ? continued : undefined }
  return { continued, newer: hasAllCommits(lineage, ends) ? undefined : ends[0] }
}

function continues(lineage: Lineage, { stamp, origin }: HistoryEnd): boolean {
  // A takeover continues the history even if it has lost the last commits. A new primary knows
  // only its predecessor's run, so after several takeovers the files' ids are compared instead.
  if (stamp.epoch < lineage.epoch)
    return lineage.ended.some(({ run }) => run === stamp.run) || areCopies(origin, lineage.origin)
  // A copy of the data folder has the same lineage, but its original may still be running.
  return origin?.inode === lineage.origin?.inode && relationTo(stamp, lineage) === 'follows'
}

/** Whether the archive has a later state than the one with which this primary took the writes. */
function isBeyondTakeover(lineage: Lineage, stamp: StateVersion): boolean {
  const relation = relationTo(stamp, lineage)
  if (relation !== 'replaced') return relation !== 'follows'
  return stamp.sequence > (lineage.ended[0]?.sequence ?? 0)
}

/** Whether a file that begins a new history has the commits of the latest. In doubt it has not. */
function hasAllCommits(lineage: Lineage, ends: readonly HistoryEnd[]): boolean {
  const [latest] = ends
  if (latest === undefined) return true
  const relation = relationTo(latest.stamp, lineage)
  const [{ origin }, { mark }] = [lineage, latest.stamp]
  if (relation === 'follows') return true
  if (origin === null || mark === null) return false
  const tag = exportTagIn(origin)
  if (tag !== exportTagIn(latest.origin))
    return ends.some(({ tagStart }) => tag.startsWith(tagStart))
  if (origin.databaseId !== latest.origin?.databaseId || isBehind(origin.mark, mark)) return false
  // A file that has gone back may have passed the archive's position with other commits since.
  const hasGoneBack = relation === 'rewound' || relation === 'older-epoch'
  return !hasGoneBack || !isBehind(mark, origin.mark)
}
