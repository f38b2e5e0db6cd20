/**
 * The engine for one checkpoint of a followed file, and so for one schema. It shows later commits
 * by attaching the file anew, which keeps its classifier and connections but empties its cache of
 * blocks. So it attaches only for a read that those commits may change.
 *
 * A running read of tables keeps its state across that. A read of the catalog would fail, so
 * nothing is attached beside one, nor beside a transaction.
 */
import duckdb from '@duckdb/node-bindings'
import { DatabaseTables } from '../../files/tables/database-tables.ts'
import type { Statement } from '../../engine.ts'
import { Engine } from '../duckdb-engine.ts'
import type { DuckDbOptions } from '../duckdb-options.ts'
import { logPathOf } from '../file/log-file.ts'
import { StatementClassifier } from '../statements/classifier.ts'
import { macroLookup } from '../statements/function-lookup.ts'
import type { Attachment } from './attachment.ts'
import type { Attachments } from './attachments.ts'
import { FollowedLog } from './followed-log.ts'
import { strings } from '../raw-database.ts'
import type { Query, SchemaVersion } from '../schema-version.ts'
import { tablesRead } from '../statements/read-tables.ts'

interface Opened {
  readonly options: DuckDbOptions
  readonly path: string
  readonly attachments: Attachments
  readonly attachment: Attachment
  readonly classifier: StatementClassifier
  readonly schema: SchemaVersion
  /** Null if later states need another instance. */
  readonly log: FollowedLog | null
}

/** Leaves its DuckDB instance open for a later checkpoint. */
class BorrowingEngine extends Engine {
  protected override readonly ownsInstance = false
}

export class FollowedInstance {
  readonly engine: Engine
  readonly #opened: Opened
  /** Calls that have not returned yet, each with its statement if it has one. */
  readonly #calls = new Map<Promise<unknown>, Statement | null>()
  #tables: DatabaseTables | null = null
  /** Queries see at least this much of the log. */
  #shownBytes: number

  private constructor(opened: Opened) {
    const { options, attachment, classifier, log } = opened
    this.#opened = opened
    this.#shownBytes = log?.bytes ?? 0
    this.engine = new BorrowingEngine(
      options,
      attachment.instance,
      classifier,
      null,
      'ERR_NOT_PRIMARY',
    )
  }

  /** @throws the engine's own error */
  static async open(
    options: DuckDbOptions,
    path: string,
    attachments: Attachments,
    schema: SchemaVersion,
  ): Promise<FollowedInstance> {
    const found = new FollowedLog(logPathOf(path))
    const log = found.readOn() ? found : null
    const attachment = await attachments.take(path, log)
    const { instance } = attachment
    const lookup = macroLookup(await duckdb.connect(instance))
    const classifier = await StatementClassifier.create(await duckdb.connect(instance), lookup)
    const opened = { options, path, attachments, attachment, classifier, log }
    return new FollowedInstance({ ...opened, schema })
  }

  get tables(): DatabaseTables {
    const { instance } = this.#opened.attachment
    const { database, log } = this.#opened.options
    return (this.#tables ??= new DatabaseTables({ database, instance, log, writes: () => 0 }))
  }

  /** Learns of new commits. Returns false if they need another instance. */
  readLog(): boolean {
    return this.#opened.log?.readOn() === true
  }

  /** See `DuckDbEngine.tablesRead`. */
  async tablesRead(sql: string): Promise<readonly string[] | null> {
    const { schema, attachment, classifier } = this.#opened
    const { access, outline, isDescription } = await classifier.inspect(sql)
    if (isDescription === true) return []
    const query: Query = async (text) => strings(await duckdb.query(attachment.connection, text))
    return access === 'read' ? await tablesRead(outline, { schema, query, classifier }) : null
  }

  /**
   * Shows the commits that a read needs, or all for null. Returns false if that needs another
   * instance. Start no call meanwhile.
   */
  async catchUp(read: Statement | null): Promise<boolean> {
    const { log, path, attachment } = this.#opened
    if (log === null || log.bytes === this.#shownBytes) return true
    if (read !== null && (await this.#isUnchanged(read, log))) return true
    if (this.engine.hasTransactions) return false
    for (const running of [...this.#calls.values(), ...this.engine.runningStatements])
      if (running === null || (await this.#tablesOf(running)) === null) return false
    await this.#tables?.close()
    this.#tables = null
    if (!(await attachment.attach(path, log))) return false
    this.#shownBytes = log.bytes
    return true
  }

  async track<T>(call: Promise<T>, statement: Statement | null): Promise<T> {
    this.#calls.set(call, statement)
    try {
      return await call
    } finally {
      this.#calls.delete(call)
    }
  }

  /** Closes when the last query and transaction has ended. */
  async retire(): Promise<void> {
    const { attachments, attachment } = this.#opened
    await Promise.allSettled(this.#calls.keys())
    await this.#tables?.close()
    await this.engine.retire()
    await attachments.giveBack(attachment)
  }

  /** Cancels the queries and transactions. */
  async cancel(): Promise<void> {
    await this.#tables?.close()
    await this.engine.close()
  }

  async #isUnchanged(read: Statement, log: FollowedLog): Promise<boolean> {
    const hasChanged = (table: string): boolean => log.hasChanged(table, this.#shownBytes)
    // A table that the statement names needs no look at the schema.
    if (this.engine.tablesOf(read.sql).some(hasChanged)) return false
    return (await this.#tablesOf(read))?.some(hasChanged) === false
  }

  async #tablesOf({ sql }: Statement): Promise<readonly string[] | null> {
    try {
      return await this.tablesRead(sql)
    } catch {
      return null // The statement gets its error when it runs.
    }
  }
}
