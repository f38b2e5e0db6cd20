/**
 * Lists the blocks that DuckDB has written to a file, so that its followers cost only what has
 * changed. The list comes from DuckDB's logging of file operations, which is off until the first
 * call. A block's own checksum cannot replace it: that is blind to the order of values.
 */
import { randomUUID } from 'node:crypto'
import { basename } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { WrittenRange, WrittenSince } from '../duckdb-options.ts'
import { strings } from '../raw-database.ts'
import type { FileWatch } from './file-watch.ts'

/** The sandbox must leave this setting open. */
export const LOGGING_SETTING = 'enable_logging'

/** Reads are logged, too. The entries are dropped from this number on, while nothing writes. */
const ENTRIES_KEPT = 1_000
/** From this number on they are dropped in any case, and the list is lost. */
const ENTRIES_MAX = 200_000

/**
 * Attaches the file of an instance again, because DuckDB can log only the files that it has opened
 * while logging was on. The name stays, and so does the default database of new connections.
 */
export async function makeLoggable(connection: duckdb.Connection, path: string): Promise<void> {
  const [[name = ''] = []] = await strings(
    await duckdb.query(connection, 'SELECT current_database()'),
  )
  const [own, other] = [sqlIdentifier(name), sqlIdentifier(`${name} reopens`)]
  await duckdb.query(
    connection,
    `ATTACH ':memory:' AS ${other}; USE ${other}; DETACH ${own};
    CALL enable_logging('FileSystem', storage = 'memory');
    ATTACH ${sqlString(path)} AS ${own} (TYPE duckdb); USE ${own}; DETACH ${other};
    SET GLOBAL ${LOGGING_SETTING} = false; CALL truncate_duckdb_logs()`,
  )
}

/** Calls must not overlap. They throw the engine's own errors. */
export class WrittenBlocks {
  readonly #connection: duckdb.Connection
  readonly #watch: FileWatch
  readonly #session = randomUUID()
  /** How often each range stands in DuckDB's entries. */
  readonly #counts = new Map<string, string>()
  /** The ranges that were not reported yet; null if some are unknown. */
  #written: Map<string, WrittenRange> | null = null
  #turn = 0

  constructor(connection: duckdb.Connection, watch: FileWatch) {
    this.#connection = connection
    this.#watch = watch
  }

  get isOn(): boolean {
    return this.#turn > 0
  }

  async take(): Promise<WrittenSince> {
    await this.collect()
    if (!this.isOn) await duckdb.query(this.#connection, `SET GLOBAL ${LOGGING_SETTING} = true`)
    const ranges = this.#written === null ? null : [...this.#written.values()]
    this.#written = new Map()
    return { session: this.#session, turn: ++this.#turn, ranges }
  }

  /** Reads DuckDB's entries, and drops them if they are many. */
  async collect(): Promise<void> {
    // The open file goes on logging while the setting is off.
    if (!this.isOn) return await this.#drop()
    const entries = await this.#read()
    if (entries < ENTRIES_KEPT) return
    // A write between reading and dropping would be missed.
    const isDropped = await this.#watch.whileUnwritten(async () => {
      await this.#read()
      await this.#drop()
    })
    if (isDropped || entries < ENTRIES_MAX) return
    this.#written = null
    await this.#drop()
  }

  /** Returns the number of entries of all kinds. */
  async #read(): Promise<number> {
    const ownWrite = sqlString(`${basename(this.#watch.realPath)}","op":"WRITE"`)
    const sql = `SELECT CASE WHEN contains(message, ${ownWrite}) THEN message END, count(*)::INTEGER
      FROM duckdb_logs() GROUP BY 1`
    const rows = await strings(await duckdb.query(this.#connection, sql))
    let entries = 0
    for (const [message = '', count = ''] of rows) {
      entries += Number(count)
      const [range, length, offset] = /"bytes":"(\d+)","pos":"(\d+)"}$/.exec(message) ?? []
      if (range === undefined || this.#counts.get(message) === count) continue
      this.#counts.set(message, count)
      this.#written?.set(range, { offset: Number(offset), length: Number(length) })
    }
    return entries
  }

  async #drop(): Promise<void> {
    this.#counts.clear()
    await duckdb.query(this.#connection, 'CALL truncate_duckdb_logs()')
  }
}
