/**
 * The open write transactions of a database. Each begins and commits under one lock, so that it is
 * known exactly which commits a transaction does not see. Before its commit, a transaction is
 * compared with those commits, and with the open transactions that wrote before it did
 * (find-conflict.ts). A transaction that meets no other pays for none of this.
 */
import type duckdb from '@duckdb/node-bindings'
import { background } from '../../../base/background.ts'
import { MeshError } from '../../../base/errors.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { cancelledError } from '../../engine-errors.ts'
import type { EngineConnection } from '../connections/engine-connection.ts'
import { engineThreads } from '../connections/engine-threads.ts'
import { readFailure } from '../sql-error.ts'
import { Changes, findConflict } from './find-conflict.ts'
import { type Schema, Snapshots } from './snapshots.ts'
import { conflictError, Writer, WriterBusyError, type WriterDeps } from './writer.ts'

export class Writers implements WriterDeps {
  readonly #snapshots: Snapshots
  readonly #open = new Set<Writer>()
  /** The number of connections bounds the queue. */
  readonly #lock = new Semaphore({
    slots: 1,
    waitingMax: Infinity,
    abortError: () => cancelledError({ started: 'no' }),
  })
  #seniority = 0
  #commits = 0
  #dropping = Promise.resolve()

  constructor(database: duckdb.Database) {
    this.#snapshots = new Snapshots(database)
  }

  get open(): readonly Writer[] {
    return [...this.#open]
  }

  /** Counts the commits that have begun. */
  get commits(): number {
    return this.#commits
  }

  /** The schema that a new transaction sees; null while a commit may change it. */
  get settledSchema(): Schema | null {
    return this.#snapshots.settledSchema
  }

  /** Returns the schema that a reader's transaction sees; null if it changed during `begin`. */
  async schemaAt(begin: () => Promise<void>): Promise<Schema | null> {
    const schema = this.#snapshots.settledSchema
    await begin()
    return schema === this.#snapshots.settledSchema ? schema : null
  }

  nextSeniority(): number {
    return ++this.#seniority
  }

  onSchemaChange(writer: Writer): void {
    for (const other of this.#open) other.hasMetSchemaChange ||= other !== writer
  }

  /**
   * Begins a transaction on the connection. Call `end` when it is over.
   * @throws MeshError ERR_QUERY_CANCELLED; the engine's own error
   */
  begin(connection: EngineConnection, signal: AbortSignal, seniority?: number): Promise<Writer> {
    return this.#locked(signal, async () => {
      await connection.frame('beginWrite')
      const snapshot = this.#snapshots.current
      const writer = new Writer(connection, snapshot, seniority ?? null, this)
      writer.hasMetSchemaChange = this.open.some(({ footprint }) => footprint.changesSchema)
      snapshot.writers++
      this.#open.add(writer)
      return writer
    })
  }

  /**
   * The signal has no effect once DuckDB's commit has begun. After a failure, the caller rolls the
   * connection back.
   * @throws MeshError ERR_TRANSACTION_CONFLICT, ERR_QUERY_CANCELLED; the engine's own error
   */
  async commit(writer: Writer, signal: AbortSignal): Promise<void> {
    const commit = (): Promise<void> => writer.connection.frame('commit')
    // A transaction that has only read is serializable at its snapshot.
    if (writer.seniority === null) await engineThreads.run(signal, commit)
    else {
      writer.rest()
      await this.#locked(signal, async () => {
        await writer.occupy()
        await this.#check(writer)
        if (signal.aborted) throw cancelledError()
        this.#forget(writer)
        await this.#snapshots.beforeCommit()
        this.#commits++
        await this.#snapshots.commit(writer.footprint, commit)
      })
    }
    this.end(writer)
  }

  /** Call it after a rollback, which `Writer.occupy` must precede. Idempotent. */
  end(writer: Writer): void {
    this.#forget(writer)
    writer.handleEnded()
    if (!this.#snapshots.hasUnusedReader) return
    this.#dropping = this.#lock.run(() => Promise.resolve(this.#snapshots.dropUnused()))
    background(this.#dropping)
  }

  /** Resolves once nothing that was kept for an ended writer can prevent a checkpoint. */
  async untilReleased(): Promise<void> {
    await this.#dropping
    await this.#snapshots.released
  }

  /** Call it when no writer is open. */
  close(): Promise<void> {
    return this.#lock.run(() => this.#snapshots.close())
  }

  #forget(writer: Writer): void {
    if (this.#open.delete(writer)) writer.snapshot.writers--
  }

  #locked<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    return this.#lock.run(() => engineThreads.run(signal, work), signal)
  }

  /** @throws MeshError ERR_TRANSACTION_CONFLICT */
  async #check(writer: Writer): Promise<void> {
    if (writer.isAborted) throw conflictError('could not be compared with this one')
    if (this.#open.size === 1 && writer.snapshot.isLatest) return
    let reason: string | null
    try {
      await writer.plan()
      reason = await this.#findConflict(writer)
    } catch (error) {
      if (error instanceof MeshError) throw error
      reason = `could not be compared with this one: ${readFailure(error).message}`
    }
    if (reason !== null) throw conflictError(reason)
  }

  async #findConflict(writer: Writer): Promise<string | null> {
    const snapshots = this.#snapshots
    const { footprint, snapshot, seniority } = writer
    if (!footprint.isChange && !footprint.hasLocks) return null
    const own = new Changes(footprint, await snapshots.view(snapshot), await writer.view())
    if (!snapshot.isLatest) {
      if (writer.isSerializable && footprint.isChange && footprint.readsChangeOf(snapshot.since))
        return 'has changed the schema, or a table that this serializable one has read'
      const now = await snapshots.view(snapshots.current)
      const reason = await findConflict(own, new Changes(snapshot.since, own.before, now))
      if (reason !== null) return reason
    }
    for (const other of this.#open) {
      if (other.seniority === null || other.seniority >= (seniority ?? 0)) continue
      const reason = await this.#findOpenConflict(own, other)
      if (reason !== null) return reason
    }
    return null
  }

  /** This only decides who gives way. A writer that is passed over fails at its own commit. */
  async #findOpenConflict(own: Changes, other: Writer): Promise<string | null> {
    const query = other.visit()
    try {
      await other.plan(query)
      const before = await this.#snapshots.view(other.snapshot)
      return await findConflict(own, new Changes(other.footprint, before, await other.view(query)))
    } catch (error) {
      if (error instanceof WriterBusyError) return null
      throw error
    }
  }
}
