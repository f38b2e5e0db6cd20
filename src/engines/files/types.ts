/**
 * The contract of the readers, which load whole data files into one table. A table may come from
 * several files, whose columns are matched by name.
 */
import type duckdb from '@duckdb/node-bindings'
import type { TableColumn, TableNotice, TableSettings } from '../file-tables.ts'
import type { RowRange } from './row-ranges.ts'

export interface SourceFile {
  /** An absolute path that DuckDB may read. */
  readonly path: string
  /** The name for messages, relative to the folder of the database. */
  readonly name: string
  /** Values of the `key=value` folders in the file's path. They become columns. */
  readonly partitions: Readonly<Record<string, string>>
  /** The sheet of a workbook. By default the first that has cells. */
  readonly sheet?: string
}

export interface ReadContext {
  /** A connection that may create tables, and read the files and the scratch folder. */
  readonly connection: duckdb.Connection
  /** A folder for converted copies of files. Everything in it is deleted after the read. */
  readonly scratchDir: string
  /** The table to create, as SQL: quoted, with its schema. It does not exist yet. */
  readonly target: string
  readonly settings: TableSettings
  readonly signal: AbortSignal
  /** Whether a program keeps the file open as its log, so that its last line may be incomplete. */
  readonly isLog?: (path: string) => boolean
  /** Reports progress as a fraction from 0 to 1. */
  readonly onProgress: (share: number) => void
}

export interface ReadTable {
  readonly columns: readonly TableColumn[]
  readonly rows: number
  readonly encodings: readonly string[]
  readonly notices: readonly TableNotice[]
  /**
   * JSON that lets an `AppendFile` resume where this read ended. Null when the files can only be
   * read again in full.
   */
  readonly resume: string | null
  /** JSON that lets an `UpdateFiles` keep the rows of unchanged files. */
  readonly parts?: string
  /** JSON with what the cells of the text columns have shown, for the rows that are added later. */
  readonly conversion?: string
  /** Size of the data files, where the given files only list them. */
  readonly dataBytes?: number
}

export interface Reader {
  readonly read: ReadFiles
  /** Null for formats that can only be read again in full. */
  readonly append: AppendFile | null
  /** Absent for formats that read all files again when one changes. */
  readonly update?: UpdateFiles
}

/** @throws MeshError ERR_TABLE_FILE with the file, and where known the line and the column */
export type ReadFiles = (files: readonly SourceFile[], context: ReadContext) => Promise<ReadTable>

/**
 * Appends the lines that were added to a file since `before` was read to the existing table
 * `target`. Returns null, and changes nothing, when the new lines do not fit the types of the table
 * or the old part of the file has changed.
 * @throws MeshError ERR_TABLE_FILE
 */
export type AppendFile = (
  file: SourceFile,
  before: ReadTable,
  context: ReadContext,
) => Promise<ReadTable | null>

export interface UpdatedTable {
  readonly read: ReadTable
  /** The rows to keep, in their new order. The inserted rows follow the old ones. */
  readonly ranges: readonly RowRange[]
}

/**
 * Inserts the rows of new and changed files into the existing table `target`, inside a transaction.
 * Returns null when a full read would give the other rows other columns, types or values.
 * @param unchanged the names of the files that are as `before` read them
 * @throws MeshError ERR_TABLE_FILE
 */
export type UpdateFiles = (
  files: readonly SourceFile[],
  unchanged: ReadonlySet<string>,
  before: ReadTable,
  context: ReadContext,
) => Promise<UpdatedTable | null>
