/** What a DuckDB engine is opened with, and what it offers beside queries. */
import type { TableDigest, TableReport, TableSettings } from '../file-tables.ts'
import type { Log } from '../../base/log.ts'
import type { DatabaseRole, QueryEngine } from '../engine.ts'
import type { MemoryContent, OwnStatement } from './memory-content.ts'

export interface DuckDbOptions {
  readonly database: string
  /** A `.duckdb` file or a folder. */
  readonly path: string
  /** A file is opened for writing only as `primary`; a folder is never written. */
  readonly role: DatabaseRole
  /** Beyond it the engine spills to disk, then refuses. */
  readonly memoryLimitBytes: number
  /** Threads of the engine, shared by all queries of this database. */
  readonly threads: number
  /** Spill files go to a subfolder of it; null: no spilling. */
  readonly tempDir: string | null
  /** Default 8 GiB. */
  readonly tempBytesMax?: number
  /** Queries with a connection of their own. */
  readonly concurrentQueriesMax: number
  /** Queries that may wait for one; default 4 × `concurrentQueriesMax`. */
  readonly waitingQueriesMax?: number
  /** Open at once, each with a connection beside those of the queries; default 32. */
  readonly transactionsMax?: number
  /** Where tables of data files are kept; null: in memory. Belongs to one process at a time. */
  readonly cacheDir?: string | null
  /** For all databases with this `cacheDir` together; null: half of the free space of its disk. */
  readonly cacheBytesMax?: number | null
  /** Settings for the tables of data files, by table name. */
  readonly tables?: Readonly<Record<string, TableSettings>>
  /**
   * Age up to which queries get the last state of a table while its changed files are still read;
   * null: they wait.
   */
  readonly serveStaleMs?: number | null
  /** Opens a database in memory instead of `path`. */
  readonly memory?: MemoryContent
  readonly log: Log
}

export interface DuckDbEngine extends QueryEngine {
  readonly kind: 'duckdb'
  dataVersion(): Promise<string | null>
  /** Empty for a database in memory. */
  tables(): Promise<readonly TableReport[]>
  tableDigests(): Promise<readonly TableDigest[] | null>
  /** Changes the tables of a database in memory; absent for others. */
  define?(statements: readonly OwnStatement[]): Promise<void>
  /** Queries that hold a connection, and those that wait for one. */
  counts(): { readonly running: number; readonly waiting: number }
}
