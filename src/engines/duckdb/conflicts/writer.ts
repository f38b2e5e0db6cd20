/** One open write transaction: what it has run, and what it sees. */
import { MeshError } from '../../../base/errors.ts'
import type { IsolationMarks } from '../../../sql/isolation-marks.ts'
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import type { EngineConnection } from '../connections/engine-connection.ts'
import { readFailure } from '../sql-error.ts'
import type { Query } from './catalog.ts'
import type { View } from './find-conflict.ts'
import { Footprint } from './footprint.ts'
import { queryOn, Schema, type Snapshot } from './snapshots.ts'
import { namedFootprint, planFootprint, type Statement } from './statement-plan.ts'

/** Statements are planned when another writer appears, or when this many have collected. */
const UNPLANNED_MAX = 64
const UNPLANNED_CHARACTERS_MAX = 1 << 20
const CACHED_CHARACTERS_MAX = 8_192
const MAY_RENAME = /\brename\b/i
const MAY_CHANGE_IN_WITH = /^(?=[^]*\bwith\b)[^]*\b(?:insert|update|delete|merge|truncate)\b/i

export interface StatementFacts {
  readonly effect: 'read' | 'rows' | 'schema'
  readonly marks: IsolationMarks
}

/** The writer runs a statement, or has ended, so that another cannot look at its rows. */
export class WriterBusyError extends Error {
  override readonly name = 'WriterBusyError'
}

export function conflictError(reason: string): MeshError {
  return new MeshError('ERR_TRANSACTION_CONFLICT', `a concurrent transaction ${reason}`, {
    details: { kind: 'TransactionContext' },
  })
}

export interface WriterDeps {
  readonly nextSeniority: () => number
  /** Called before a statement of the writer changes the schema. */
  readonly onSchemaChange: (writer: Writer) => void
}

export class Writer {
  readonly connection: EngineConnection
  readonly snapshot: Snapshot
  /** Holds only the statements that have been planned; see `plan`. */
  readonly footprint = new Footprint()
  readonly query: Query
  /** Of two open writers in conflict, the one with the lower number stays. Null until it writes. */
  seniority: number | null
  isSerializable = false
  /** Another writer's query has failed on the connection, which aborts its transaction. */
  isAborted = false
  /**
   * Another writer has changed the schema meanwhile, even without a commit. Its indexes decide at
   * once which way an UPDATE takes, so a plan may not show the way that was taken.
   */
  hasMetSchemaChange = false
  readonly #deps: WriterDeps
  readonly #ended = Promise.withResolvers<void>()
  #schema: Schema
  readonly #unplanned = new Set<Statement>()
  #unplannedCharacters = 0
  #hasRun = false
  /** Commits that the transaction should see and does not; null if there are none. */
  #missed: Footprint | null = null
  #isBusy = false
  /** Resolves when another writer's query on the connection has ended. */
  #visit: Promise<unknown> = Promise.resolve()

  constructor(
    connection: EngineConnection,
    snapshot: Snapshot,
    seniority: number | null,
    deps: WriterDeps,
  ) {
    this.connection = connection
    this.snapshot = snapshot
    this.query = queryOn(connection)
    this.seniority = seniority
    this.#deps = deps
    this.#schema = snapshot.schema
  }

  get ended(): Promise<void> {
    return this.#ended.promise
  }

  /** Keeps other writers off the connection, until `rest`. Never rejects. */
  async occupy(): Promise<void> {
    this.#isBusy = true
    await this.#visit
  }

  rest(): void {
    this.#isBusy = false
  }

  /** Returns the connection for the queries of another writer. They throw WriterBusyError. */
  visit(): Query {
    return async (sql) => {
      if (this.#isBusy || this.isAborted) throw new WriterBusyError()
      const rows = this.query(sql)
      this.#visit = rows.catch(() => (this.isAborted = true))
      return await rows
    }
  }

  /**
   * Records a statement before it runs.
   * @throws MeshError ERR_TRANSACTION_CONFLICT, ERR_SQL; the engine's own error
   */
  async handleStatement(statement: Statement, { effect, marks }: StatementFacts): Promise<void> {
    if (marks.isSerializable) this.makeSerializable()
    this.#hasRun = true
    if (this.#missed !== null) await this.#checkMissed(this.#missed, statement)
    const { since } = this.snapshot
    if (marks.isCurrent && since.isChange) this.#missed = new Footprint().add(since)
    if (effect !== 'read' || marks.locks.length > 0) this.seniority ??= this.#deps.nextSeniority()
    if (effect === 'schema') {
      // The query of a CREATE TABLE may change rows in its WITH clause.
      if (MAY_CHANGE_IN_WITH.test(statement.sql)) await this.#addUnplanned(statement)
      // Earlier statements need the schema that they have seen.
      await this.plan()
      this.footprint.changesSchema = this.footprint.mayReadAny = true
      this.#deps.onSchemaChange(this)
    } else if (effect === 'rows' || this.isSerializable) await this.#addUnplanned(statement)
  }

  /**
   * Call it after a statement that has changed the schema. `isExpanded` says that DuckDB has run it
   * as several. @throws the engine's own error
   */
  async handleSchemaChanged(sql: string, isExpanded: boolean): Promise<void> {
    this.#schema = new Schema()
    this.footprint.fillsColumn ||= isExpanded
    if (!MAY_RENAME.test(sql)) return
    for (const [name, { id }] of (await this.view()).catalog.tables)
      this.footprint.addName(id, name)
  }

  /** @throws MeshError ERR_SQL */
  makeSerializable(): void {
    if (this.#hasRun && !this.isSerializable)
      throw new MeshError('ERR_SQL', 'the isolation level must be set before any other statement', {
        details: { kind: 'TransactionContext' },
        nextStep: 'Name the level when the transaction begins.',
      })
    this.isSerializable = true
  }

  /**
   * Returns the error to report for a failed statement. An upsert does not see a key that was
   * committed after its snapshot, and DuckDB then refuses it as a duplicate.
   */
  explain(error: unknown, sql: string): unknown {
    if (error instanceof MeshError || this.snapshot.isLatest) return error
    const { kind, message } = readFailure(error)
    const isDuplicate = kind === 'Constraint' && message.startsWith('Duplicate key')
    if (!isDuplicate || !outlineSql(sql).tokens.some(isUpsertWord)) return error
    return conflictError(`may have added the same key: ${message}`)
  }

  /** Completes the footprint. @throws the errors of `query` */
  async plan(query = this.query): Promise<void> {
    for (const statement of this.#unplanned) {
      this.footprint.add(await this.#footprintOf(statement, this.isSerializable, query))
      if (this.hasMetSchemaChange) await this.#doubtWays(query)
      this.#unplanned.delete(statement)
    }
    this.#unplannedCharacters = 0
  }

  /** @throws the errors of `query` */
  async view(query = this.query): Promise<View> {
    return await this.#schema.viewThrough(query)
  }

  handleEnded(): void {
    this.#isBusy = true
    this.#ended.resolve()
  }

  async #addUnplanned({ sql, parameters }: Statement): Promise<void> {
    if (this.#unplanned.size >= UNPLANNED_MAX) await this.plan()
    else if (this.#unplannedCharacters >= UNPLANNED_CHARACTERS_MAX) await this.plan()
    this.#unplanned.add({ sql, parameters })
    for (const value of [sql, ...parameters])
      if (typeof value === 'string' || value instanceof Uint8Array)
        this.#unplannedCharacters += value.length
  }

  async #doubtWays(query: Query): Promise<void> {
    const { tables } = (await this.view(query)).catalog
    for (const [table, use] of this.footprint.tables)
      if (use.ways.size > 0) use.addAllWays(tables.get(table)?.types.keys() ?? [])
  }

  async #checkMissed(missed: Footprint, statement: Statement): Promise<void> {
    if ((await this.#footprintOf(statement, true, this.query)).readsChangeOf(missed))
      throw conflictError(
        'has changed what the statement reads, after this one began and before it got its advisory lock',
      )
  }

  /** Statements of one outline change the same tables. A value may name a table to read. */
  async #footprintOf(statement: Statement, needsReads: boolean, query: Query): Promise<Footprint> {
    const { plans } = this.#schema
    const { sql, parameters } = statement
    const key = needsReads ? `reads ${sql}` : outlineSql(sql).text
    const known = plans.get(key)
    if (known !== undefined) return known
    const footprint =
      (await planFootprint(query, statement)) ??
      namedFootprint((await this.view(query)).catalog, sql)
    const mayDiffer = this.hasMetSchemaChange || (needsReads && parameters.length > 0)
    if (!mayDiffer && key.length <= CACHED_CHARACTERS_MAX) plans.set(key, footprint)
    return footprint
  }
}

function isUpsertWord({ kind, text }: SqlToken, at: number, tokens: readonly SqlToken[]): boolean {
  const words = `${text} ${tokens[at + 1]?.text}`
  return kind === 'word' && /^(?:ON CONFLICT|INSERT OR|MERGE INTO)$/.test(words)
}
