/**
 * The tables of a DuckDB file. Their columns come from its catalogue. Their rows are counted and
 * hashed in the background on request, once after each write. A report waits at most a second for
 * that. In files above 256 MiB, rows are only counted.
 */
import { systemClock } from '../../../base/time/system-clock.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import duckdb from '@duckdb/node-bindings'
import type { TableColumn, TableDigest, TableReport } from '../../file-tables.ts'
import { background } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import { engineThreads } from '../../duckdb/connections/engine-threads.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { DECISIONS_SCHEMA, TEMPORARY_PATTERN } from '../../../sql/hidden-schemas.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { HASHED_BYTES_MAX, sumOfHashes, tableDigest } from './table-digest.ts'

/** Time without a write before new digests are computed for the mesh. */
const QUIET_MS = 10_000
const WAIT_MS_MAX = 1_000

const CATALOGUE = `SELECT schema_name, table_name, column_name, data_type,
    table_oid IN (SELECT table_oid FROM duckdb_tables()) AS has_rows,
    coalesce(definition, '')
  FROM duckdb_columns() LEFT JOIN (
    SELECT view_oid AS table_oid, md5(sql) AS definition FROM duckdb_views()
    WHERE NOT internal AND database_name = current_database()) USING (table_oid)
  WHERE NOT internal AND database_name = current_database()
    AND schema_name <> '${DECISIONS_SCHEMA}'
    AND NOT regexp_full_match(schema_name, '${TEMPORARY_PATTERN}')
  ORDER BY schema_name <> 'main', schema_name, table_name, column_index`

const SIZE = `SELECT (used_blocks * block_size)::VARCHAR FROM pragma_database_size()
  WHERE database_name = current_database()`

export interface DatabaseTablesDeps {
  readonly database: string
  readonly instance: duckdb.Database
  /** Returns the number of finished writes. */
  readonly writes: () => number
  readonly log: Log
}

interface StoredTable {
  readonly name: string
  /** The quoted name with its schema, for SQL. */
  readonly source: string
  /** False for a view. */
  readonly hasRows: boolean
  /** A hash of a view's SQL; empty for a table. */
  readonly definition: string
  readonly columns: TableColumn[]
  rows: number | null
  hashSum: string | null
}

/** The tables as they are until the next write. */
interface State {
  readonly writes: number
  readonly sinceMs: number
  /** Listed when first needed, which for digests is only after the writes have paused. */
  tables: Promise<readonly StoredTable[]> | null
  /** Counts and hashes the rows. Never rejects. */
  reading: Promise<void> | null
  isRead: boolean
}

export class DatabaseTables {
  readonly #deps: DatabaseTablesDeps
  readonly #closing = new AbortController()
  #state: State | null = null
  /** The tail of the queue of reads, which run one after the other. */
  #readings: Promise<void> = Promise.resolve()
  /** When each running query began. */
  readonly #queries = new Map<duckdb.Connection, number>()

  constructor(deps: DatabaseTablesDeps) {
    this.#deps = deps
  }

  /** The number of running queries. Like a client's read, each can prevent a checkpoint. */
  get queries(): number {
    return this.#queries.size
  }

  /** When the oldest running query began; Infinity without one. */
  get busySinceMs(): number {
    return Math.min(...this.#queries.values())
  }

  async reports(): Promise<TableReport[]> {
    const state = this.#current()
    const tables = await this.#tablesOf(state)
    await waitAtMost(systemClock, WAIT_MS_MAX, this.#read(state))
    return tables.map((table) => ({
      name: table.name,
      state: 'ready',
      progress: 1,
      columns: table.columns,
      rows: table.rows,
      files: [],
      encodings: [],
      notices: [],
      error: null,
      digest: digestOf(table),
    }))
  }

  /** Returns null until the rows have been read after the last write. */
  async digests(): Promise<TableDigest[] | null> {
    const state = this.#current()
    if (state.writes === 0 || Date.now() - state.sinceMs >= QUIET_MS) background(this.#read(state))
    if (!state.isRead) return null
    return (await this.#tablesOf(state)).map((table) => ({
      name: table.name,
      digest: digestOf(table) ?? outlineOf(table),
    }))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#state?.tables?.catch(() => undefined)
    await this.#readings
  }

  #current(): State {
    const writes = this.#deps.writes()
    if (this.#state?.writes !== writes)
      this.#state = { writes, sinceMs: Date.now(), tables: null, reading: null, isRead: false }
    return this.#state
  }

  #tablesOf(state: State): Promise<readonly StoredTable[]> {
    return (state.tables ??= this.#list().catch((error: unknown) => {
      // The next call tries again.
      if (this.#state === state) this.#state = null
      throw error
    }))
  }

  async #list(): Promise<readonly StoredTable[]> {
    const rows = await this.#query(CATALOGUE)
    const tables = new Map<string, StoredTable>()
    for (const [
      schema = '',
      table = '',
      column = '',
      type = '',
      hasRows,
      definition = '',
    ] of rows) {
      const source = `${sqlIdentifier(schema)}.${sqlIdentifier(table)}`
      const known = tables.get(source) ?? {
        name: schema === 'main' ? table : `${schema}.${table}`,
        source,
        hasRows: hasRows === 'true',
        definition,
        columns: [],
        rows: null,
        hashSum: null,
      }
      known.columns.push({ name: column, type })
      tables.set(source, known)
    }
    return [...tables.values()]
  }

  #read(state: State): Promise<void> {
    state.reading ??= this.#readings = this.#readings.then(async () => {
      try {
        await this.#readRows(state)
      } catch (error) {
        const { database, log } = this.#deps
        if (!this.#closing.signal.aborted)
          log.warn({ database, err: error }, `Could not count and hash the rows of ${database}.`)
      }
    })
    return state.reading
  }

  async #readRows(state: State): Promise<void> {
    const [[bytes] = []] = await this.#query(SIZE)
    for (const table of await this.#tablesOf(state)) {
      if (state !== this.#state) return
      if (!table.hasRows) continue
      const [[count] = []] = await this.#query(`SELECT count(*) FROM ${table.source}`)
      table.rows = Number(count)
      if (Number(bytes) > HASHED_BYTES_MAX) continue
      const [[sum = '0'] = []] = await this.#query(sumOfHashes(table.source, table.columns))
      table.hashSum = sum
    }
    state.isRead = true
  }

  async #query(sql: string): Promise<string[][]> {
    const { signal } = this.#closing
    return await engineThreads.run(signal, async () => {
      const connection = await duckdb.connect(this.#deps.instance)
      this.#queries.set(connection, performance.now())
      try {
        return await interruptible(connection, signal, async () =>
          strings(await duckdb.query(connection, sql)),
        )
      } finally {
        duckdb.disconnect_sync(connection)
        this.#queries.delete(connection)
      }
    })
  }
}

function digestOf({ columns, rows, hashSum }: StoredTable): string | null {
  return rows === null ? null : tableDigest({ columns, rows, hashSum })
}

/** Stands in for rows that are not hashed. Its first sign keeps it apart from other digests. */
function outlineOf({ hasRows, definition, columns, rows }: StoredTable): string {
  return hasRows ? `#${tableDigest({ columns, rows: rows ?? 0, hashSum: '' })}` : `=${definition}`
}
