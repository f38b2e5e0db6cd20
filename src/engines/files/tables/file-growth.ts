/**
 * Checks whether the only file of a table has just grown, so that its new lines can be appended.
 */
import { hasContent } from '../cache/content-sums.ts'
import type { LiveTable } from './live-table.ts'
import type { FileStats } from './settled-files.ts'
import { growthOf } from '../cache/table-record.ts'

/** Compares all of the old part of a file. Returns null unless the table's only file has grown. */
export async function isAppendedTo(table: LiveTable, stats: FileStats): Promise<boolean | null> {
  const growth = growthOf(table.record, stats)
  const [path] = table.paths
  if (growth === null || path === undefined) return null
  return await hasContent(path, growth.bytes, growth.content)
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
  return await hasContent(path, file.look.size, record.content)
}
