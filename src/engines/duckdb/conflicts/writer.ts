/**
 * One open write transaction. Before each statement it claims the tables that the statement uses.
 * The claim fails if it conflicts with one of another open writer, or with a commit that this
 * transaction does not see. So of two writers, the later one gives way.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import type { IsolationMarks } from '../../../sql/isolation-marks.ts'
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import type { Statement } from '../../engine.ts'
import { lockTimeoutError } from '../../engine-errors.ts'
import type { EngineConnection } from '../connections/engine-connection.ts'
import { interruptible } from '../connections/interruptible.ts'
import { strings } from '../raw-database.ts'
import { ChangeFollower } from '../schema/change-follower.ts'
import type { FollowUp } from '../schema/followed-change.ts'
import { type Query, SchemaVersion } from '../schema-version.ts'
import { readFailure } from '../sql-error.ts'
import type { StatementClassifier } from '../statements/classifier.ts'
import { estimateRows } from '../statements/estimate-rows.ts'
import { type SchemaView, tablesRead } from '../statements/read-tables.ts'
import { ANY } from '../statements/table-uses.ts'
import { countUpdatedRows } from '../statements/updated-rows.ts'
import { fold } from '../../../sql/names.ts'
import { nameValue } from '../../../sql/quoting.ts'
import {
  addsChildren,
  conflictError,
  findConflict,
  inPlace,
  removesParents,
  withTriggers,
} from './find-conflict.ts'
import { Footprint, type TableUse } from './footprint.ts'
import { buildsIndex, type OldRows } from './old-rows.ts'

/** From this many rows on, an UPDATE is worth claiming its whole table. */
const BULK_ROWS = 2_000
/**
 * A change of a table's definition waits this long for its open writers, and keeps new ones out.
 */
const ALTER_WAIT_MS = 2_000
const POLL_MS = 10

export interface WriterStatement extends Statement {
  readonly outline: string
  readonly effect: 'read' | 'rows' | 'schema'
  readonly marks: IsolationMarks
  /** Whether the caller speaks PostgreSQL's SQL. */
  readonly dividesIntegers?: boolean | undefined
  readonly signal: AbortSignal
  readonly lockTimeoutMs?: number | undefined
}

export interface WriterDeps {
  readonly open: readonly Writer[]
  readonly oldRows: OldRows
  readonly classifier: StatementClassifier
  /** Runs work on a connection that sees the newest commits, and whose errors harm nobody. */
  outside<T>(work: (connection: duckdb.Connection) => Promise<T>): Promise<T>
}

/** The ids of locked rows, by the mode of the lock. */
export interface LockedRows {
  readonly table: string
  readonly update: Set<bigint>
  readonly share: Set<bigint>
}

export class Writer implements SchemaView {
  readonly connection: EngineConnection
  readonly writers: WriterDeps
  readonly classifier: StatementClassifier
  readonly footprint = new Footprint()
  /** The changes that were committed since the transaction began. */
  readonly unseen = new Footprint()
  /** By the table's name as SQL spells it. */
  readonly locks = new Map<string, LockedRows>()
  schema: SchemaVersion
  isSerializable = false
  changesSchema = false
  /** It will change the schema. A new unique index would take each moved row for a duplicate. */
  isMigration = false
  /** The transaction has only one statement. */
  readonly #isSingle: boolean
  readonly #ended = Promise.withResolvers<void>()
  /** The tables that a serializable transaction has read. */
  readonly #read = new Set<string>()
  /** Commits that the transaction should see and does not; null if there are none. */
  #missed: Footprint | null = null
  #follower: ChangeFollower | null = null
  #hasRun = false
  #isBusy = false
  /** Resolves when the queries of other writers on the connection have ended. */
  #visits: Promise<unknown> = Promise.resolve()
  /** Such a query has failed, which aborts the transaction. */
  #isAborted = false

  constructor(
    connection: EngineConnection,
    schema: SchemaVersion,
    isSingle: boolean,
    writers: WriterDeps,
  ) {
    this.connection = connection
    this.schema = schema
    this.#isSingle = isSingle
    this.writers = writers
    this.classifier = writers.classifier
  }

  readonly query: Query = async (sql) => await strings(await duckdb.query(this.connection.raw, sql))

  get ended(): Promise<void> {
    return this.#ended.promise
  }

  get others(): Writer[] {
    return this.writers.open.filter((other) => other !== this)
  }

  /** Keeps other writers off the connection, until `rest`. Never rejects. */
  async occupy(): Promise<void> {
    this.#isBusy = true
    await this.#visits
  }

  rest(): void {
    this.#isBusy = false
  }

  /** Runs a query of another writer. Returns no rows if the connection cannot run it now. */
  readonly visit: Query = (sql) => {
    if (this.#isBusy) return Promise.resolve([])
    const rows = this.#visits
      .then(() => this.query(sql))
      .catch(() => {
        this.#isAborted = true
        return []
      })
    this.#visits = rows
    return rows
  }

  /**
   * Prepares the connection for a statement, and returns the statement's changes.
   * @throws MeshError ERR_TRANSACTION_CONFLICT, ERR_SQL; the engine's own error
   */
  async beforeStatement(statement: WriterStatement): Promise<readonly TableUse[]> {
    const { outline, effect } = statement
    await this.#noteReads(statement)
    if (effect === 'read') return []
    this.changesSchema ||= effect === 'schema'
    const { changes } = await this.classifier.uses.read(
      effect === 'schema' ? statement.sql : outline,
    )
    const isInPlace = await this.#updatesInPlace(statement, changes)
    if (effect === 'schema' && changes.every(([, change]) => change === 'alter'))
      await this.#claimDefinitions(changes, statement)
    else await this.claim(isInPlace ? inPlace(changes) : changes)
    if (effect === 'schema' && buildsIndex(statement.sql))
      await this.writers.oldRows.untilGone(this, changes, statement.signal)
    await this.connection.updateInPlace(isInPlace)
    return changes
  }

  afterStatement({ outline, effect }: WriterStatement, changedRows: number): void {
    if (effect === 'schema') this.schema = new SchemaVersion()
    else if (changedRows >= BULK_ROWS) this.schema.smallUpdates.delete(outline)
  }

  /**
   * Prepares what must follow a change of the schema. Returns null if nothing must.
   * @throws as `beforeStatement`
   */
  async followChange(statement: WriterStatement): Promise<FollowUp | null> {
    this.#follower ??= new ChangeFollower(this.query)
    return await this.#follower.begin(statement, async (sql) => {
      const step = { ...statement, sql, outline: sql }
      await this.beforeStatement(step)
      await this.query(sql)
      this.afterStatement(step, 0)
    })
  }

  /** @throws MeshError ERR_TRANSACTION_CONFLICT; the engine's own error */
  async claim(uses: readonly TableUse[]): Promise<void> {
    if (!this.footprint.add(uses)) return
    const reason = await this.#findConflict(uses, this.#overlapping())
    if (reason !== null) throw conflictError(reason)
  }

  /** @throws MeshError ERR_TRANSACTION_CONFLICT; the engine's own error */
  async prepareCommit(): Promise<void> {
    if (this.#isAborted) throw conflictError('has failed to look at the rows of this one')
    await this.#follower?.beforeCommit()
    if (this.changesSchema && this.unseen.changes(ANY)) await this.#checkNewKeys()
    // A transaction that has only read is serializable at its snapshot.
    if (!this.isSerializable || !this.footprint.changes(ANY)) return
    if (await this.#isOutdated([...this.#read], this.unseen))
      throw conflictError('has changed the schema, or a table that this serializable one has read')
  }

  /**
   * Returns the error to report for a failed statement. An upsert does not see a key that was
   * committed after its snapshot, and DuckDB then refuses it as a duplicate.
   */
  explain(error: unknown, sql: string): unknown {
    if (error instanceof MeshError || !this.#overlapping(true).changes(ANY)) return error
    const { kind, message } = readFailure(error)
    const isDuplicate = kind === 'Constraint' && message.startsWith('Duplicate key')
    if (!isDuplicate || !outlineSql(sql).tokens.some(isUpsertWord)) return error
    return conflictError(`may have added the same key: ${message}`)
  }

  handleEnded(): void {
    this.#isBusy = true
    this.#ended.resolve()
  }

  /** DuckDB alters the newest rows, so only open writers and other definitions are in the way. */
  async #claimDefinitions(uses: readonly TableUse[], statement: WriterStatement): Promise<void> {
    const { signal, lockTimeoutMs = Infinity } = statement
    if (!this.footprint.add(uses)) return
    const startedMs = performance.now()
    for (const other of this.others)
      while (this.others.includes(other)) {
        const reason = await this.#findConflict(uses, other.footprint)
        if (reason === null) break
        const waitedMs = performance.now() - startedMs
        if (waitedMs > lockTimeoutMs) throw lockTimeoutError(lockTimeoutMs)
        if (signal.aborted || waitedMs > ALTER_WAIT_MS) throw conflictError(reason)
        await sleep(POLL_MS)
      }
    const altered = new Footprint([...this.unseen].filter(([, use]) => use === 'alter'))
    const reason = await this.#findConflict(uses, altered)
    if (reason !== null) throw conflictError(reason)
  }

  /** A new foreign key alters both of its tables, and was checked only against the snapshot. */
  async #checkNewKeys(): Promise<void> {
    const unseen = await withTriggers(this.unseen, this)
    for (const key of await this.schema.foreignKeys(this.query)) {
      const mayBeNew = [key.parent, key.child].every((table) => this.footprint.has(table, 'alter'))
      if (mayBeNew && (removesParents(unseen, key) || addsChildren(unseen, key)))
        throw conflictError(`has changed ${key.child} or ${key.parent} beside their foreign key`)
    }
  }

  async #findConflict(uses: readonly TableUse[], others: Footprint): Promise<string | null> {
    if (others.tables.length === 0) return null
    return await findConflict(
      await withTriggers(uses, this),
      await withTriggers(others, this),
      this,
    )
  }

  /** A writer that is not busy is not committing. */
  #overlapping(onlyBusy = false): Footprint {
    const others = this.others.filter((other) => !onlyBusy || other.#isBusy)
    return new Footprint(this.unseen, ...others.map(({ footprint }) => footprint))
  }

  /**
   * An UPDATE in place is up to a hundred times faster, and keeps the order of the rows. But DuckDB
   * misses its conflicts, so it claims the whole table.
   */
  async #updatesInPlace(
    statement: WriterStatement,
    changes: readonly TableUse[],
  ): Promise<boolean> {
    if (this.changesSchema || this.isMigration) return true
    const isAlone = this.#isSingle && this.others.length === 0
    if (isAlone && !(await this.#maySetInterval(changes))) return true
    const all = await withTriggers(changes, this)
    const updated = all.tables.filter((table) => all.has(table, 'update'))
    if (updated.length === 0) return false
    // DuckDB's own foreign keys refuse every other update of a row that they refer to.
    const referenced = await this.schema.list('referenced', this.query)
    if ([...referenced.keys()].some((table) => all.has(table, 'update'))) return true
    const others = this.#overlapping()
    if (updated.some((table) => others.takesRows(table))) return false
    const { smallUpdates } = this.schema
    if (smallUpdates.get(statement.outline) === true) return false
    const rows = await this.writers.outside((on) =>
      interruptible(on, statement.signal, async () => {
        const expected = (await estimateRows(on, statement)) ?? 0
        return (await countUpdatedRows(on, statement, BULK_ROWS)) ?? expected
      }),
    )
    if (rows < BULK_ROWS) smallUpdates.set(statement.outline, true)
    return rows >= BULK_ROWS
  }

  /** In place, DuckDB skips a new value that equals the old one, as `30 days` does `1 month`. */
  async #maySetInterval(changes: readonly TableUse[]): Promise<boolean> {
    const assigned = changes.filter(([, change]) => change.startsWith('set '))
    if (assigned.length === 0) return false
    const intervals = await this.schema.list('intervals', this.query)
    return assigned.some(([table, change]) =>
      intervals.get(table)?.some(([, name = '']) => {
        const column = fold(name.startsWith('"') ? nameValue(name) : name)
        return change === `set ${ANY}` || change === `set ${column}`
      }),
    )
  }

  async #noteReads({ outline, marks }: WriterStatement): Promise<void> {
    if (marks.isSerializable && this.#hasRun && !this.isSerializable)
      throw new MeshError('ERR_SQL', 'the isolation level must be set before any other statement', {
        details: { kind: 'TransactionContext' },
        nextStep: 'Name the level when the transaction begins.',
      })
    this.isSerializable ||= marks.isSerializable
    this.#hasRun = true
    if (this.isSerializable || this.#missed !== null) {
      const tables = (this.changesSchema ? null : await tablesRead(outline, this)) ?? [ANY]
      for (const table of tables) this.#read.add(table)
      if (this.#missed !== null && (await this.#isOutdated(tables, this.#missed)))
        throw conflictError(
          'has changed what the statement reads, after this one began and before it got its advisory lock',
        )
    }
    if (marks.isCurrent && this.unseen.changes(ANY)) this.#missed = new Footprint(this.unseen)
  }

  async #isOutdated(read: readonly string[], commits: Footprint): Promise<boolean> {
    if (!commits.changes(ANY)) return false
    const all = await withTriggers(commits, this)
    return all.has(ANY, 'alter') || read.some((table) => all.changes(table))
  }
}

function isUpsertWord({ kind, text }: SqlToken, at: number, tokens: readonly SqlToken[]): boolean {
  const words = `${text} ${tokens[at + 1]?.text}`
  return kind === 'word' && /^(?:ON CONFLICT|INSERT OR|MERGE INTO)$/.test(words)
}
