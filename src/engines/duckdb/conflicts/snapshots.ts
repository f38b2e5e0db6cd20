/**
 * The committed states at which open write transactions began. A state that a commit leaves behind
 * is kept readable by a read-only transaction, for as long as a writer still works on it.
 */
import duckdb from '@duckdb/node-bindings'
import { LruMap } from '../../../base/core/lru-map.ts'
import { EngineConnection } from '../connections/engine-connection.ts'
import { strings } from '../raw-database.ts'
import { type Catalog, type Query, readCatalog } from './catalog.ts'
import type { View } from './find-conflict.ts'
import { Footprint } from './footprint.ts'

const PLANS_MAX = 1_024
const IDLE_READERS_MAX = 4

export function queryOn({ raw }: EngineConnection): Query {
  return async (sql) => await strings(await duckdb.query(raw, sql))
}

/** The catalog and the statement plans of one version of the schema. */
export class Schema {
  /** Footprints of statements, by their outlines. */
  readonly plans = new LruMap<Footprint>(PLANS_MAX)
  #catalog: Catalog | null = null

  /** The query must see this version of the schema. */
  async viewThrough(query: Query): Promise<View> {
    return { query, catalog: (this.#catalog ??= await readCatalog(query)) }
  }
}

export class Snapshot {
  readonly schema: Schema
  /** All that was committed after this state. */
  readonly since = new Footprint()
  /** The number of open writers that began here. */
  writers = 0
  /** False once a later commit has begun. */
  isLatest = true
  /** A connection whose transaction sees this state; null until one is needed. */
  reader: EngineConnection | null = null

  constructor(schema: Schema) {
    this.schema = schema
  }
}

/** Callers hold the lock of `Writers`, so that no commit runs meanwhile. */
export class Snapshots {
  readonly #database: duckdb.Database
  readonly #older = new Set<Snapshot>()
  readonly #idle: EngineConnection[] = []
  /** Resolves when the readers that were dropped have ended their transactions. */
  #releasing = Promise.resolve()
  #current = new Snapshot(new Schema())
  /** The schema that a new transaction sees; null while a commit may change it. */
  settledSchema: Schema | null = this.#current.schema

  constructor(database: duckdb.Database) {
    this.#database = database
  }

  get current(): Snapshot {
    return this.#current
  }

  get released(): Promise<void> {
    return this.#releasing
  }

  get hasUnusedReader(): boolean {
    const all = [...this.#older, this.#current]
    return all.some(({ writers, reader }) => writers === 0 && reader !== null)
  }

  /** @throws the engine's own error */
  async view(snapshot: Snapshot): Promise<View> {
    return await snapshot.schema.viewThrough(queryOn(await this.#readerOf(snapshot)))
  }

  /** Keeps the current state readable if writers need it. @throws the engine's own error */
  async beforeCommit(): Promise<void> {
    this.dropUnused()
    if (this.#current.writers > 0) await this.#readerOf(this.#current)
    // A reader that nobody needs would prevent the checkpoint that may be part of the commit.
    else if (this.#older.size === 0) await this.#releasing
  }

  /** Runs the commit of a footprint. @throws the errors of `commit` */
  async commit(footprint: Footprint, commit: () => Promise<void>): Promise<void> {
    const left = this.#current
    left.isLatest = false
    this.#older.add(left)
    this.#current = new Snapshot(footprint.changesSchema ? new Schema() : left.schema)
    if (footprint.changesSchema) this.settledSchema = null
    // After a failure DuckDB has either undone the commit, or given the database up.
    await commit()
    this.settledSchema = this.#current.schema
    for (const { since } of this.#older) since.add(footprint)
  }

  dropUnused(): void {
    for (const snapshot of [...this.#older, this.#current]) {
      if (snapshot.writers > 0) continue
      this.#older.delete(snapshot)
      const { reader } = snapshot
      snapshot.reader = null
      if (reader !== null) this.#releasing = this.#releasing.then(() => this.#release(reader))
    }
  }

  /** Call it when no writer is open. */
  async close(): Promise<void> {
    this.dropUnused()
    await this.#releasing
    for (const reader of this.#idle.splice(0)) reader.close()
  }

  async #readerOf(snapshot: Snapshot): Promise<EngineConnection> {
    if (snapshot.reader !== null) return snapshot.reader
    if (snapshot !== this.#current) throw new Error('a snapshot that a writer needs is gone')
    const reader = this.#idle.pop() ?? (await EngineConnection.open(this.#database))
    try {
      await reader.frame('begin')
    } catch (error) {
      reader.close()
      throw error
    }
    return (snapshot.reader = reader)
  }

  async #release(reader: EngineConnection): Promise<void> {
    // Closing the connection ends its transaction, too.
    const [ended] = await Promise.allSettled([reader.frame('rollback')])
    if (ended.status === 'fulfilled' && this.#idle.length < IDLE_READERS_MAX)
      this.#idle.push(reader)
    else reader.close()
  }
}
