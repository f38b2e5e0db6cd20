/**
 * A database in memory, whose tables the node defines with statements of its own. Queries cannot
 * write them, and are sandboxed like those of any other database.
 */
import duckdb from '@duckdb/node-bindings'
import { Engine } from './duckdb-engine.ts'
import type { DuckDbOptions } from './duckdb-options.ts'
import { applySandbox, configuration } from './instance.ts'
import type { MemoryContent, OwnStatement } from './memory-content.ts'
import { openDatabase, runStatement } from './raw-database.ts'
import { StatementClassifier } from './statements/classifier.ts'
import { NO_MACROS } from './statements/function-lookup.ts'

export class MemoryEngine extends Engine {
  /** Makes and changes tables; no query runs on it. */
  readonly #connection: duckdb.Connection
  #defining: Promise<void> = Promise.resolve()

  private constructor(
    options: DuckDbOptions,
    database: duckdb.Database,
    classifier: StatementClassifier,
    connection: duckdb.Connection,
  ) {
    super(options, database, classifier, null, 'ERR_READ_ONLY')
    this.#connection = connection
  }

  static async open(options: DuckDbOptions, content: MemoryContent): Promise<MemoryEngine> {
    const database = await openDatabase(':memory:', configuration(options, ''))
    try {
      const connection = await duckdb.connect(database)
      await applySandbox(connection, content.files, content.folders)
      const classifier = await StatementClassifier.create(await duckdb.connect(database), NO_MACROS)
      const engine = new MemoryEngine(options, database, classifier, connection)
      await engine.define(content.statements)
      return engine
    } catch (error) {
      duckdb.close_sync(database)
      throw error
    }
  }

  /** Applies the statements atomically. Running queries keep the tables that they began with. */
  async define(statements: readonly OwnStatement[]): Promise<void> {
    const defining = this.#defining.then(() => this.#define(statements))
    this.#defining = defining.catch(() => undefined)
    await defining
  }

  async #define(statements: readonly OwnStatement[]): Promise<void> {
    await runStatement(this.#connection, 'BEGIN')
    try {
      for (const { sql, parameters = [] } of statements) {
        const statement = await duckdb.prepare(this.#connection, sql)
        parameters.forEach((text, index) => duckdb.bind_varchar(statement, index + 1, text))
        await duckdb.execute_prepared(statement)
        duckdb.destroy_prepare_sync(statement)
      }
      await runStatement(this.#connection, 'COMMIT')
    } catch (error) {
      await runStatement(this.#connection, 'ROLLBACK')
      throw error
    }
  }

  override async close(): Promise<void> {
    await this.#defining
    duckdb.disconnect_sync(this.#connection)
    await super.close()
  }
}
