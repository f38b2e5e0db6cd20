/**
 * One DuckDB instance for one checkpoint of a followed file, and so for one schema. It shows later
 * commits by attaching the file anew, which keeps its classifier and connections but empties its
 * cache of blocks. So it attaches only for a read that those commits may change.
 *
 * A running read of tables keeps its state across that. A read of the catalog would fail, so
 * nothing is attached beside one, nor beside a transaction.
 */
import { linkSync, mkdirSync, rmSync, unlinkSync, writeFileSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { LruMap } from '../../../base/core/lru-map.ts'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { DatabaseTables } from '../../files/tables/database-tables.ts'
import { type Statement, withValues } from '../conflicts/statement-plan.ts'
import { Engine } from '../duckdb-engine.ts'
import type { DuckDbOptions } from '../duckdb-options.ts'
import { logPathOf } from '../file/log-file.ts'
import { applySandbox, configuration } from '../instance.ts'
import { openDatabase, runStatement, strings } from '../raw-database.ts'
import { StatementClassifier } from '../statements/classifier.ts'
import { macroLookup } from '../statements/function-lookup.ts'
import { FollowedLog } from './followed-log.ts'
import type { HiddenReads } from './hidden-reads.ts'

const PLANS_MAX = 1_024
const PLANNED_CHARACTERS_MAX = 2 ** 20
/** After this many new plans for one state, attaching it is cheaper than planning more reads. */
const PLANS_A_STATE_MAX = 8

interface Opened {
  readonly options: DuckDbOptions
  readonly path: string
  /** Empty if there is none. */
  readonly spillDir: string
  readonly instance: duckdb.Database
  readonly classifier: StatementClassifier
  /** The connection that attaches. */
  readonly connection: duckdb.Connection
  readonly catalog: string
  readonly hiddenReads: HiddenReads
  /** Null if later states need another instance. */
  readonly log: FollowedLog | null
}

/** Removes the links that a kill during an attach has left in a database's spill folder. */
export async function removeLeftLinks(folder: string): Promise<void> {
  for (const name of (await readdir(folder, { recursive: true }).catch(ignoreMissing)) ?? [])
    if (/^state-\d+.\d+\.duckdb(?:\.wal)?$/.test(name))
      await rm(join(folder, name), { force: true })
}

export class FollowedInstance {
  readonly engine: Engine
  readonly #opened: Opened
  readonly #plans = new LruMap<readonly string[] | null>(PLANS_MAX, PLANNED_CHARACTERS_MAX)
  /** Calls that have not returned yet, each with its statement if it has one. */
  readonly #calls = new Map<Promise<unknown>, Statement | null>()
  #tables: DatabaseTables | null = null
  /** Queries see at least this much of the log. */
  #shownBytes: number
  #newPlans = 0

  private constructor(opened: Opened) {
    const { options, instance, classifier, log } = opened
    this.#opened = opened
    this.#shownBytes = log?.bytes ?? 0
    this.engine = new Engine(options, instance, classifier, null, 'ERR_NOT_PRIMARY')
  }

  /** @throws the engine's own error */
  static async open(
    options: DuckDbOptions,
    path: string,
    spillDir: string,
    hiddenReads: HiddenReads,
  ): Promise<FollowedInstance> {
    const found = new FollowedLog(logPathOf(path))
    const log = found.readOn() ? found : null
    const instance = await openDatabase(path, {
      ...configuration(options, spillDir),
      access_mode: 'READ_ONLY',
      // Otherwise ATTACH uses the database that it replaces, and fails.
      immediate_transaction_mode: false,
    })
    const connection = await duckdb.connect(instance)
    const named = await duckdb.query(connection, 'SELECT system.main.current_database()')
    const [[catalog = ''] = []] = await strings(named)
    await applySandbox(connection, [], [])
    const lookup = macroLookup(await duckdb.connect(instance))
    const classifier = await StatementClassifier.create(await duckdb.connect(instance), lookup)
    const opened = { options, path, spillDir, instance, classifier, connection, catalog, log }
    return new FollowedInstance({ ...opened, hiddenReads })
  }

  get tables(): DatabaseTables {
    const { options, instance } = this.#opened
    const { database, log } = options
    return (this.#tables ??= new DatabaseTables({ database, instance, log, writes: () => 0 }))
  }

  /** Learns of new commits. Returns false if they need another instance. */
  readLog(): boolean {
    this.#newPlans = 0
    return this.#opened.log?.readOn() === true
  }

  /** See `DuckDbEngine.tablesRead`. */
  async tablesRead(sql: string): Promise<readonly string[] | null> {
    const known = this.#plans.get(sql)
    if (known !== undefined) return known
    this.#newPlans++
    const { hiddenReads, connection } = this.#opened
    const planned = await this.engine.tablesRead(sql)
    const named = this.engine.tablesOf(sql)
    const isHiding =
      planned !== null && (await hiddenReads.mayBeIn({ sql, named, planned }, connection))
    const tables = isHiding ? null : planned
    this.#plans.set(sql, tables)
    return tables
  }

  /**
   * Shows the commits that a read needs, or all for null. Returns false if that needs another
   * instance. Start no call meanwhile.
   */
  async catchUp(read: Statement | null): Promise<boolean> {
    const { log, spillDir, options } = this.#opened
    if (log === null || log.bytes === this.#shownBytes) return true
    if (read !== null && (await this.#isUnchanged(read, log))) return true
    if (spillDir === '' || this.engine.hasTransactions) return false
    for (const running of [...this.#calls.values(), ...this.engine.runningStatements])
      if (running === null || (await this.#tablesOf(running)) === null) return false
    try {
      await this.#attach(log)
      return true
    } catch (error) {
      // The file system may have no links. The new instance reports a fault of the file.
      options.log.debug({ database: options.database, err: error }, 'a state was not attached')
      return false
    }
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
    const { connection, spillDir } = this.#opened
    duckdb.disconnect_sync(connection)
    await Promise.allSettled(this.#calls.keys())
    await this.#tables?.close()
    await this.engine.retire()
    if (spillDir !== '') await rm(spillDir, { recursive: true, force: true })
  }

  /** Cancels the queries and transactions. */
  async cancel(): Promise<void> {
    await this.#tables?.close()
    await this.engine.close()
  }

  async #isUnchanged(read: Statement, log: FollowedLog): Promise<boolean> {
    const hasChanged = (table: string): boolean => log.hasChanged(table, this.#shownBytes)
    // A table that the statement names needs no plan.
    if (this.engine.tablesOf(read.sql).some(hasChanged)) return false
    if (this.#newPlans >= PLANS_A_STATE_MAX) return false
    return (await this.#tablesOf(read))?.some(hasChanged) === false
  }

  /** A plan that DuckDB can make without the values of the parameters holds for all values. */
  async #tablesOf({ sql, parameters }: Statement): Promise<readonly string[] | null> {
    try {
      return (await this.tablesRead(sql)) ?? (await this.tablesRead(withValues(sql, parameters)))
    } catch {
      return null // The statement gets its error when it runs.
    }
  }

  /** DuckDB replaces a database only from another path, and its sandbox allows the spill folder. */
  async #attach(log: FollowedLog): Promise<void> {
    const { path, spillDir, connection, catalog } = this.#opened
    await this.#tables?.close()
    this.#tables = null
    const link = join(spillDir, `${log.bytes}.duckdb`)
    mkdirSync(spillDir, { recursive: true, mode: 0o700 })
    try {
      linkSync(path, link)
      writeFileSync(logPathOf(link), log.joined(), { mode: 0o600 })
      await runStatement(
        connection,
        `ATTACH OR REPLACE ${sqlString(link)} AS ${sqlIdentifier(catalog)} (READ_ONLY, TYPE duckdb)`,
      )
      // DuckDB does not miss a log that was deleted meanwhile, but this call does.
      unlinkSync(logPathOf(link))
      this.#shownBytes = log.bytes
    } finally {
      for (const made of [link, logPathOf(link)]) rmSync(made, { force: true })
    }
  }
}
