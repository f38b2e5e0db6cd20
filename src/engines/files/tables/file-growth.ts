/**
 * Checks whether the only file of a table has just grown, so that its new lines can be appended.
 */
import { isDeepStrictEqual } from 'node:util'
import { type ContentSums, hasContent, sumContent, wholeBlocks } from '../cache/content-sums.ts'
import type { LiveTable } from './live-table.ts'
import type { FileStats } from './settled-files.ts'
import { type Growth, growthOf } from '../cache/table-record.ts'

/** The running comparison of a grown file with what was read of it. */
export interface Growing {
  readonly stats: FileStats
  readonly isSame: Promise<boolean>
}

/** Starts the comparison early, to overlap with other waits. Null when the file has not grown. */
export function compareGrowing(table: LiveTable): Growing | null {
  const stats = table.stats()
  const growth = growthOf(table.record, stats)
  const [path] = table.paths
  return growth === null || path === undefined
    ? null
    : { stats, isSame: markHandled(hasContent(path, growth.bytes, growth.content, 'quick')) }
}

/** A file that has grown. The promises are awaited before its new lines are committed. */
export interface GrownFile {
  readonly growth: Growth
  readonly path: string
  readonly isSame: Promise<boolean>
  readonly content: Promise<ContentSums>
}

/** Returns null when the table must be read in full. */
export function grownFile(
  table: LiveTable,
  stats: FileStats,
  growing: Growing | null,
): GrownFile | null {
  const growth = growthOf(table.record, stats)
  const [path] = table.paths
  if (growth === null || path === undefined) return null
  const isSame =
    growing !== null && isDeepStrictEqual(growing.stats, stats)
      ? growing.isSame
      : markHandled(hasContent(path, growth.bytes, growth.content, 'quick'))
  const known = wholeBlocks(growth.content, growth.bytes)
  const content = markHandled(sumContent(path, stats[0]?.size ?? 0, known))
  return { growth, path, isSame, content }
}

/** Whether only the timestamps of a table's only file changed, as after a copy or a backup. */
export async function isOnlyTouched(table: LiveTable, stats: FileStats): Promise<boolean> {
  const { record } = table
  const [file] = record?.files ?? []
  const [path] = table.paths
  if (record === null || record.isEvicted === true || record.content === null) return false
  if (file === undefined || path === undefined || stats.length + record.files.length > 2)
    return false
  if (table.files?.files[0]?.name !== file.name || stats[0]?.size !== file.look.size) return false
  return await hasContent(path, file.look.size, record.content, 'whole')
}

/** Prevents an unhandled rejection when a read fails before it awaits the promise. */
function markHandled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined)
  return promise
}
