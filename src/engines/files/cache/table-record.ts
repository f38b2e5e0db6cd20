/**
 * The cache's metadata for a table. It is stored as the comment of the table in DuckDB, so that it
 * is committed with the rows.
 */
import { parseJson } from '../../../base/json-fields.ts'
import type { ReadTable } from '../types.ts'
import type { TableSettings } from '../../file-tables.ts'
import type { ContentSums } from './content-sums.ts'
import { type FileStat, isSameStat } from '../tables/file-stat.ts'
import type { TableFile } from '../tables/table-files.ts'

export interface SeenFile {
  readonly name: string
  /** The key keeps this name, because existing caches store it. */
  readonly look: FileStat
}

export interface TableRecord extends ReadTable {
  readonly rules: number
  readonly settings: TableSettings
  /** The files as they were when they were read. */
  readonly files: readonly SeenFile[]
  /** Checksums of the table's only file, if new lines can be appended from it; otherwise null. */
  readonly content: ContentSums | null
  /** Sum of the hashes of all rows; null when it is unknown. */
  readonly hashSum: string | null
  readonly readAtMs: number
  /** The table was evicted to free space: it has its columns, but no rows. */
  readonly isEvicted?: true
}

/** Raise this version when a reader makes a different table of the same file: caches rebuild. */
export const READ_RULES = 13

/** Returns null for a comment that is not a record of the current `READ_RULES`. */
export function parseRecord(comment: string): TableRecord | null {
  const record = parseJson(comment) as TableRecord | null | undefined
  return record?.rules === READ_RULES ? record : null
}

export function isCurrent(
  record: TableRecord,
  files: readonly TableFile[],
  stats: ReadonlyArray<FileStat | null>,
): boolean {
  return (
    record.files.length === files.length &&
    record.files.every(
      ({ name, look }, index) =>
        name === files[index]?.name && isSameStat(look, stats[index] ?? null),
    )
  )
}

export interface Growth {
  readonly record: TableRecord
  readonly content: ContentSums
  readonly bytes: number
}

/** Detects by inode and size that the only file of a table has grown. Returns null otherwise. */
export function growthOf(
  record: TableRecord | null,
  stats: ReadonlyArray<FileStat | null>,
): Growth | null {
  const [stat = null, ...otherStats] = stats
  const [file, ...otherFiles] = record?.files ?? []
  if (record === null || record.isEvicted === true || record.content === null) return null
  if (file === undefined || stat === null || otherFiles.length + otherStats.length > 0) return null
  return file.look.ino === stat.ino && stat.size > file.look.size
    ? { record, content: record.content, bytes: file.look.size }
    : null
}
