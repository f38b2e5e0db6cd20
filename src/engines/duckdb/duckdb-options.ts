/** Options and interface of the DuckDB engine. */
import type { TableDigest, TableReport, TableSettings } from '../file-tables.ts'
import type { Log } from '../../base/log.ts'
import type { DatabaseRole, QueryEngine } from '../engine.ts'
import type { FileOwners } from './file/file-owners.ts'
import type { MemoryContent, OwnStatement } from './memory-content.ts'

export interface DuckDbOptions {
  readonly database: string
  /** A `.duckdb` file or a folder. */
  readonly path: string
  /** A file is opened for writing only as `primary`; a folder is never written. */
  readonly role: DatabaseRole
  /** Above this limit the engine spills to disk, then refuses queries. */
  readonly memoryLimitBytes: number
  /** Threads of the engine, shared by all queries of this database. */
  readonly threads: number
  /** Parent folder for spill files; null disables spilling. */
  readonly tempDir: string | null
  /** Default 8 GiB. */
  readonly tempBytesMax?: number
  /** Maximum number of running queries, each on its own connection. */
  readonly concurrentQueriesMax: number
  /** Maximum number of queries waiting for a connection; default 4 × `concurrentQueriesMax`. */
  readonly waitingQueriesMax?: number
  /** Maximum number of open transactions, each on an additional connection; default 32. */
  readonly transactionsMax?: number
  /** Cache folder for file tables, used by one process at a time; null: in memory. */
  readonly cacheDir?: string | null
  /** Limit for all databases that share `cacheDir`; null: half of its disk's free space. */
  readonly cacheBytesMax?: number | null
  /** Settings for file tables, by table name. */
  readonly tables?: Readonly<Record<string, TableSettings>>
  /** Maximum staleness of a table that is served while its files reload; null: queries wait. */
  readonly serveStaleMs?: number | null
  /** The node writes the files itself, as it follows another copy. */
  readonly isFollowed?: boolean
  /** Each change of the schema commits as a checkpoint, so that a follower can have it at once. */
  readonly commitsSchemaAlone?: boolean
  /** The path at which a primary records its checkpoints. It opens no file that has others. */
  readonly checkpointRecord?: string | null
  readonly owners?: FileOwners | undefined
  /** Opens a database in memory instead of `path`. */
  readonly memory?: MemoryContent
  readonly log: Log
}

export interface WrittenRange {
  readonly offset: number
  readonly length: number
}

/** The parts of a DuckDB file that were written since the last such answer. */
export interface WrittenSince {
  /** Names the instance that has the file open. */
  readonly session: string
  /** Counts the answers of the instance, so that a lost one is noticed. */
  readonly turn: number
  /** Null if they are unknown. */
  readonly ranges: readonly WrittenRange[] | null
}

export interface DuckDbEngine extends QueryEngine {
  readonly kind: 'duckdb'
  dataVersion(): Promise<string | null>
  /** Empty for a database in memory. */
  tables(): Promise<readonly TableReport[]>
  tableDigests(): Promise<readonly TableDigest[] | null>
  /** Changes the tables of a database in memory; absent for others. */
  define?(statements: readonly OwnStatement[]): Promise<void>
  /**
   * The tables whose rows decide the answer of a read, whatever its parameters. Null if it is not
   * known to depend only on them and on the schema.
   */
  tablesRead?(sql: string): Promise<readonly string[] | null>
  /** Makes later queries see the files as they are now. Only for a followed DuckDB file. */
  advance?(): void
  /** Changes `DuckDbOptions.commitsSchemaAlone`. Only for a DuckDB file that is written. */
  commitSchemaAlone?(isOn: boolean): void
  /** Changes `DuckDbOptions.checkpointRecord`, and records the open file as it is. */
  recordCheckpoints?(path: string | null): Promise<void>
  /**
   * Resolves when no query reads the followed DuckDB file in this folder any more.
   * @param cancels ends those queries and transactions
   */
  untilReleased?(folder: string, cancels?: boolean): Promise<void>
  /**
   * Answers once the engine's own checkpoints have ended. New writes then wait until the next call,
   * for `holdMs` at most. Only for a DuckDB file that is written.
   */
  writtenBlocks?(holdMs: number): Promise<WrittenSince>
  /** Returns whether the log is now in the file. New writes may wait for a moment. */
  checkpoint?(): Promise<boolean>
  /** Queries that hold a connection, and those that wait for one. */
  counts(): { readonly running: number; readonly waiting: number }
}
