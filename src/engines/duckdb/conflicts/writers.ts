/**
 * The open write transactions of a database, and the version of its schema. A writer counts as open
 * from before its BEGIN until after its COMMIT, so it learns of each commit that it may not see.
 */
import duckdb from '@duckdb/node-bindings'
import { cancelledError } from '../../engine-errors.ts'
import type { EngineConnection } from '../connections/engine-connection.ts'
import { engineThreads } from '../connections/engine-threads.ts'
import { SchemaVersion } from '../schema-version.ts'
import type { StatementClassifier } from '../statements/classifier.ts'
import { OldRows } from './old-rows.ts'
import { Writer, type WriterDeps } from './writer.ts'

export class Writers implements WriterDeps {
  readonly classifier: StatementClassifier
  readonly oldRows: OldRows
  readonly #database: duckdb.Database
  readonly #open = new Set<Writer>()
  readonly #committing = new Set<Writer>()
  #schema = new SchemaVersion()
  #commits = 0

  constructor(
    database: duckdb.Database,
    classifier: StatementClassifier,
    oldestSnapshotMs: () => number,
  ) {
    this.oldRows = new OldRows(oldestSnapshotMs)
    this.#database = database
    this.classifier = classifier
  }

  get open(): readonly Writer[] {
    return [...this.#open]
  }

  /** Counts the commits that have begun. */
  get commits(): number {
    return this.#commits
  }

  /** The version that a new transaction sees; null while a commit changes it. */
  get schema(): SchemaVersion | null {
    for (const { changesSchema } of this.#committing) if (changesSchema) return null
    return this.#schema
  }

  /** Returns the version that a transaction sees. If that is in doubt, it gets one of its own. */
  async schemaAt(begin: () => Promise<void>): Promise<SchemaVersion> {
    const { schema } = this
    await begin()
    return schema !== null && schema === this.schema ? schema : new SchemaVersion()
  }

  async outside<T>(work: (connection: duckdb.Connection) => Promise<T>): Promise<T> {
    const connection = await duckdb.connect(this.#database)
    return await work(connection).finally(() => duckdb.disconnect_sync(connection))
  }

  /**
   * Begins a transaction on the connection. Call `end` when it is over.
   * @throws MeshError ERR_QUERY_CANCELLED; the engine's own error
   */
  begin(connection: EngineConnection, signal: AbortSignal, isSingle = false): Promise<Writer> {
    return engineThreads.run(signal, async () => {
      if (signal.aborted) throw cancelledError({ started: 'no' })
      const writer = new Writer(connection, this.#schema, isSingle, this)
      this.#open.add(writer)
      try {
        writer.schema = await this.schemaAt(() => connection.frame('beginWrite'))
        return writer
      } catch (error) {
        this.end(writer)
        throw error
      }
    })
  }

  /**
   * The signal has no effect once DuckDB's commit has begun. After a failure, the caller rolls the
   * connection back.
   * @throws MeshError ERR_TRANSACTION_CONFLICT, ERR_QUERY_CANCELLED; the engine's own error
   */
  async commit(writer: Writer, signal: AbortSignal): Promise<void> {
    await writer.occupy()
    // A serializable writer commits alone, so that its check holds until others can see it.
    // A change of the schema waits too, because `autocommit` may not have its snapshot yet.
    const earlier = [...this.#committing].filter(
      (one) => one.isSerializable || writer.isSerializable || writer.changesSchema,
    )
    this.#committing.add(writer)
    for (const { ended } of earlier) await ended
    await engineThreads.run(signal, async () => {
      await writer.prepareCommit()
      if (signal.aborted) throw cancelledError()
      this.#commits++
      // After a failure DuckDB has either undone the commit, or given the database up.
      await writer.connection.frame('commit')
    })
    this.#handleCommitted(writer)
  }

  /**
   * Runs work whose last call of DuckDB commits by itself. All its calls see `schema`. Returns
   * null, without running it, if that version is outdated or another writer commits alone.
   */
  async autocommit<T>(
    connection: EngineConnection,
    schema: SchemaVersion,
    work: (writer: Writer) => Promise<T>,
  ): Promise<T | null> {
    if (schema !== this.schema || [...this.#committing].some((one) => one.isSerializable))
      return null
    const writer = new Writer(connection, schema, true, this)
    this.#open.add(writer)
    this.#committing.add(writer)
    this.#commits++
    try {
      await writer.occupy()
      const value = await work(writer)
      this.#handleCommitted(writer)
      return value
    } finally {
      this.end(writer)
    }
  }

  #handleCommitted(writer: Writer): void {
    if (writer.changesSchema) this.#schema = new SchemaVersion()
    const changes = [...writer.footprint].filter(([, use]) => !use.startsWith('lock'))
    this.end(writer)
    this.oldRows.handleCommit(changes)
    for (const { unseen } of this.#open) unseen.add(changes)
  }

  /** Call it after a rollback, which `Writer.occupy` must precede. Idempotent. */
  end(writer: Writer): void {
    this.#open.delete(writer)
    this.#committing.delete(writer)
    writer.handleEnded()
  }
}
