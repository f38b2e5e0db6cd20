/** Adds the lines that the one file of a table has got, if its old part is what was read. */
import { isDeepStrictEqual } from 'node:util'
import { type ContentSums, hasContent, sumContent, wholeBlocks } from '../cache/content-sums.ts'
import type { LiveTable } from './live-table.ts'
import type { Looks } from './settled-files.ts'
import { type Growth, growthOf } from '../cache/table-record.ts'

/** The comparison of a file that got longer with what was read of it. */
export interface Growing {
  readonly looks: Looks
  readonly isSame: Promise<boolean>
}

/** Begins early, so that it costs no time of its own. Null when no file has just got longer. */
export function compareGrowing(table: LiveTable): Growing | null {
  const looks = table.looks()
  const growth = growthOf(table.record, looks)
  const [path] = table.paths
  return growth === null || path === undefined
    ? null
    : { looks, isSame: awaitedOrNot(hasContent(path, growth.bytes, growth.content, 'quick')) }
}

/** What is known of a file that has got longer, by the time its new lines are committed. */
export interface GrownFile {
  readonly growth: Growth
  readonly path: string
  readonly isSame: Promise<boolean>
  readonly content: Promise<ContentSums>
}

/** Null when the table must be read as a whole. */
export function grownFile(
  table: LiveTable,
  looks: Looks,
  growing: Growing | null,
): GrownFile | null {
  const growth = growthOf(table.record, looks)
  const [path] = table.paths
  if (growth === null || path === undefined) return null
  const isSame =
    growing !== null && isDeepStrictEqual(growing.looks, looks)
      ? growing.isSame
      : awaitedOrNot(hasContent(path, growth.bytes, growth.content, 'quick'))
  const known = wholeBlocks(growth.content, growth.bytes)
  const content = awaitedOrNot(sumContent(path, looks[0]?.size ?? 0, known))
  return { growth, path, isSame, content }
}

/** Whether the one file of a table has other times only, as after a copy or a backup. */
export async function isOnlyTouched(table: LiveTable, looks: Looks): Promise<boolean> {
  const { record } = table
  const [file] = record?.files ?? []
  const [path] = table.paths
  if (record === null || record.isEvicted === true || record.content === null) return false
  if (file === undefined || path === undefined || looks.length + record.files.length > 2)
    return false
  if (table.files?.files[0]?.name !== file.name || looks[0]?.size !== file.look.size) return false
  return await hasContent(path, file.look.size, record.content, 'whole')
}

/** A read that fails before it needs the promise must not leave a failure to nobody. */
function awaitedOrNot<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined)
  return promise
}
