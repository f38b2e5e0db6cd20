/**
 * What the cache knows of a table. It is kept as the comment of the table in DuckDB, so that it is
 * committed with the rows.
 */
import type { ReadTable } from '../types.ts'
import type { TableSettings } from '../../file-tables.ts'
import type { ContentSums } from './content-sums.ts'
import { type FileLook, isSameLook } from '../tables/file-look.ts'
import type { TableFile } from '../tables/table-files.ts'

export interface SeenFile {
  readonly name: string
  readonly look: FileLook
}

export interface TableRecord extends ReadTable {
  readonly rules: number
  readonly settings: TableSettings
  /** The files as they were when they were read. */
  readonly files: readonly SeenFile[]
  /** Of the one file that new lines may be read from; null when there is none. */
  readonly content: ContentSums | null
  /** Sum of the hashes of all rows; null when it is unknown. */
  readonly hashSum: string | null
  readonly readAtMs: number
  /** The table had to make room for others: it has its columns, and no rows. */
  readonly isEvicted?: true
}

/** Raise it when a reader makes another table of the same file, so that caches are built anew. */
export const READ_RULES = 2

/** Null for a comment that is not a record of today's rules. */
export function parseRecord(comment: string): TableRecord | null {
  try {
    const record = JSON.parse(comment) as TableRecord | null
    return record?.rules === READ_RULES ? record : null
  } catch {
    return null // Written by a person or by another version.
  }
}

export function isCurrent(
  record: TableRecord,
  files: readonly TableFile[],
  looks: ReadonlyArray<FileLook | null>,
): boolean {
  return (
    record.files.length === files.length &&
    record.files.every(
      ({ name, look }, index) =>
        name === files[index]?.name && isSameLook(look, looks[index] ?? null),
    )
  )
}

export interface Growth {
  readonly record: TableRecord
  readonly content: ContentSums
  readonly bytes: number
}

/** Tells a table whose one file got longer, as far as times and sizes say. Null for others. */
export function growthOf(
  record: TableRecord | null,
  looks: ReadonlyArray<FileLook | null>,
): Growth | null {
  const [look = null, ...otherLooks] = looks
  const [file, ...otherFiles] = record?.files ?? []
  if (record === null || record.isEvicted === true || record.content === null) return null
  if (file === undefined || look === null || otherFiles.length + otherLooks.length > 0) return null
  return file.look.ino === look.ino && look.size > file.look.size
    ? { record, content: record.content, bytes: file.look.size }
    : null
}
