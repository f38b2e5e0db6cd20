import type duckdb from '@duckdb/node-bindings'
import type { TableDigest, TableReport } from '../file-tables.ts'
import { Engine } from './duckdb-engine.ts'
import type { DuckDbOptions } from './duckdb-options.ts'
import type { StatementClassifier } from './statements/classifier.ts'
import { DatabaseTables } from '../files/tables/database-tables.ts'

/** Serves a DuckDB file, which a primary writes. */
export class DatabaseFileEngine extends Engine {
  readonly #tables: DatabaseTables

  constructor(options: DuckDbOptions, instance: duckdb.Database, classifier: StatementClassifier) {
    super(
      options,
      instance,
      classifier,
      null,
      options.role === 'primary' ? null : 'ERR_NOT_PRIMARY',
    )
    const { database, log } = options
    this.#tables = new DatabaseTables({ database, instance, log, writes: () => this.writes })
  }

  override tables(): Promise<readonly TableReport[]> {
    return this.#tables.reports()
  }

  override tableDigests(): Promise<readonly TableDigest[] | null> {
    return this.#tables.digests()
  }

  override async close(): Promise<void> {
    await this.#tables.close()
    await super.close()
  }
}
