/**
 * A state of a database: its files as lists of block hashes, and a version that places it in the
 * history of the database. Folders and DuckDB files are copied alike.
 */

/** How far a DuckDB file has got, as its own bytes say. Files and messages call it `mark`. */
export interface WalPosition {
  readonly checkpoints: number
  readonly logBytes: number
}

/** Its field in files and messages is `stamp`. */
export interface StateVersion {
  /** A random number of up to 20 digits, chosen when the database is first followed. */
  readonly identity: string
  /** Rises by one when the writes move to another node. */
  readonly epoch: number
  /** Rises with each state, across epochs. */
  readonly sequence: number
  /** A random name for the time from one start of the source to the next. */
  readonly run: string
  /** Null for a database that the source only reads. */
  readonly mark: WalPosition | null
}

export interface FileEntry {
  readonly size: number
  /** SHA-256 of each block, in Base64. */
  readonly hashes: readonly string[]
}

/** By path from the folder that holds `Description.root`, with `/` between its names. */
export type Files = ReadonlyMap<string, FileEntry>

/** The facts that a follower needs, apart from the files, to answer as the source does. */
export interface Description {
  /** `file` is a single data file. */
  readonly kind: 'duckdb' | 'folder' | 'file'
  /** The name of the file or folder. Names of tables and catalogues depend on it. */
  readonly root: string
  /** The settings of tables, which only the engine reads. */
  readonly tables: Readonly<Record<string, object>>
  readonly strict: boolean
  /** The source's version of DuckDB. */
  readonly duckdb: string
  /** A follower that takes the writes goes on archiving there. */
  readonly archive?: ArchiveSettings | undefined
}

export interface ArchiveSettings {
  /** An absolute path, or `s3://bucket/prefix`. */
  readonly url: string
  readonly keepMs: number
}

export interface State {
  readonly stamp: StateVersion
  readonly description: Description
  readonly files: Files
  /** Equal digests mean equal files. */
  readonly digest: string
}

export interface BlockPlace {
  readonly file: string
  readonly index: number
}

export const NO_FILES: Files = new Map()

export function logNameOf({ root }: Pick<Description, 'root'>): string {
  return `${root}.wal`
}

/** How far the log has grown between two states. Null unless they share a checkpoint. */
export function addedLogBytes(before: StateVersion | null, after: StateVersion): number | null {
  if (before?.run !== after.run || before.mark === null) return null
  if (before.mark.checkpoints !== after.mark?.checkpoints) return null
  return after.mark.logBytes - before.mark.logBytes
}

export function bytesOf(files: Files): number {
  let bytes = 0
  for (const { size } of files.values()) bytes += size
  return bytes
}

export function* placesOf(files: Files): Generator<BlockPlace> {
  for (const [file, { hashes }] of files) for (const index of hashes.keys()) yield { file, index }
}

export function isSameEntry(a: FileEntry | undefined, b: FileEntry | undefined): boolean {
  if (a === b) return true
  if (a === undefined || a.size !== b?.size) return false
  return a.hashes.every((hash, index) => hash === b.hashes[index])
}
