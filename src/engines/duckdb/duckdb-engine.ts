/**
 * DuckDB in the node's process, behind the engine port: runs queries and transactions on an open
 * database (open-duckdb.ts).
 */
import duckdb from '@duckdb/node-bindings'
import { anySignal } from '../../base/any-signal.ts'
import { MeshError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import {
  type Access,
  type BeginOptions,
  type DatabaseRole,
  type EngineRequest,
  type EngineTransaction,
  type Statement,
  readOnlyError,
} from '../engine.ts'
import { NO_WARNINGS, type QueryWarning } from '../../query-protocol/core/warnings.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { readOnlyTransactionError, replicaError } from '../engine-errors.ts'
import type { EncodedStart } from '../result-stream.ts'
import { runAsWriter } from './conflicts/run-as-writer.ts'
import type { StatementSummary } from './conflicts/waiting-transaction.ts'
import type { Writer } from './conflicts/writer.ts'
import { Writers } from './conflicts/writers.ts'
import { ConnectionPool } from './connections/connection-pool.ts'
import type { EngineConnection } from './connections/engine-connection.ts'
import { engineThreads } from './connections/engine-threads.ts'
import { DuckDbTransaction, type TransactionStatement } from './connections/engine-transaction.ts'
import { QueryRun } from './connections/query-run.ts'
import { RunFailures } from './connections/run-failures.ts'
import type { TableDigest, TableReport } from '../file-tables.ts'
import type { DuckDbEngine, DuckDbOptions } from './duckdb-options.ts'
import { kindOfWrite } from './file/schema-changes.ts'
import { resultOf, withSchemaWarnings } from './results/engine-result.ts'
import { withShownComments } from './schema/shown-comments.ts'
import { ResultEncoder } from './results/result-encoder.ts'
import { isReadOnlyViolation, readFailure } from './sql-error.ts'
import { isShort, type StatementClassifier } from './statements/classifier.ts'
import { SchemaVersion } from './schema-version.ts'
import { checkMarks, type SchemaIdentity, versionOf } from './statements/check-marks.ts'
import { ComputedNames } from './statements/computed-names.ts'
import { HiddenCheckpoints } from './statements/hidden-checkpoints.ts'
import { describedSql, describeStatement } from './statements/description.ts'
import {
  type InspectedRequest,
  type OpenOptions,
  openAs,
  openingOf,
  openStatement,
  prepareStatement,
  queryOn,
} from './statements/open-statement.ts'
import { noteWrite } from './statements/quick-insert.ts'
import { ANY } from './statements/table-uses.ts'
import type { HeldTables } from '../files/tables/held-tables.ts'
import type { CheckTables, LiveTables } from '../files/tables/live-tables.ts'
import { isolationLevelOf, readMarks, SERIALIZABLE_MARK } from '../../sql/isolation-marks.ts'
import { isStaleMark, SCHEMA_VERSION_QUERY } from '../../sql/column-marks.ts'
import type { TableReferences } from './statements/table-references.ts'
import { NAMES_QUERY } from '../../sql/stored-names.ts'
import { asksForRecord } from '../../sql/table-record.ts'

export interface OwnBeginOptions extends BeginOptions {
  /** The transaction is known to change the schema later. */
  readonly isMigration?: boolean
}

interface Execution extends Omit<OpenOptions, 'schema'> {
  readonly access: Access
  readonly isDescription: boolean
  readonly signal: AbortSignal
  readonly held?: HeldTables
}

type Started = readonly [EncodedStart, ResultEncoder]
type Run = Pick<QueryRun, 'connection' | 'call' | 'opened' | 'fetch' | 'fetchAhead'>

/** The data files as a transaction found them at its begin. */
interface TransactionTables {
  readonly held: HeldTables
  readonly check: CheckTables
}

/** A longer insert has enough rows that its caller may want to cancel it. */
const QUICK_CHARS_MAX = 8_192
const TRANSACTIONS_MAX_DEFAULT = 32

export class Engine implements DuckDbEngine {
  readonly kind = 'duckdb'
  readonly database: string
  readonly role: DatabaseRole
  readonly isReadOnly: boolean
  protected readonly writers: Writers
  protected readonly ownsInstance: boolean = true
  readonly #threads = engineThreads.share()
  readonly #tables: LiveTables | null
  readonly #instance: duckdb.Database
  readonly #classifier: StatementClassifier
  readonly #failures: RunFailures
  readonly #pool: ConnectionPool
  /** A separate pool, so that long transactions do not keep queries waiting. */
  readonly #transactionPool: ConnectionPool
  /** Error code that refuses writes; null if writes are allowed. */
  readonly #writeRefusal: 'ERR_READ_ONLY' | 'ERR_NOT_PRIMARY' | null
  readonly #log: Log
  /** Such an engine serves one of many states, so that its end is no news. */
  readonly #isFollowed: boolean
  /** Whether the tables are in a DuckDB file, so that only this engine's writers change them. */
  readonly #isFile: boolean
  readonly #closing = new AbortController()
  readonly #running = new Map<EngineConnection, InspectedRequest>()
  #isClosed = false
  readonly #hiddenCheckpoints = new HiddenCheckpoints()
  #writes = 0

  constructor(
    options: DuckDbOptions,
    instance: duckdb.Database,
    classifier: StatementClassifier,
    tables: LiveTables | null,
    writeRefusal: 'ERR_READ_ONLY' | 'ERR_NOT_PRIMARY' | null,
  ) {
    this.database = options.database
    this.role = options.role
    this.writers = new Writers(instance, classifier, () => this.oldestSnapshotMs)
    this.#tables = tables
    this.#instance = instance
    this.#classifier = classifier
    this.#pool = new ConnectionPool(instance, {
      connectionsMax: options.concurrentQueriesMax,
      waitingMax: options.waitingQueriesMax ?? options.concurrentQueriesMax * 4,
    })
    this.#transactionPool = new ConnectionPool(instance, {
      connectionsMax: options.transactionsMax ?? TRANSACTIONS_MAX_DEFAULT,
      waitingMax: 0,
    })
    this.isReadOnly = writeRefusal === 'ERR_READ_ONLY'
    this.#writeRefusal = writeRefusal
    this.#log = options.log
    this.#failures = new RunFailures({
      engine: this,
      tables,
      log: options.log,
      newRun: async (request, signal) =>
        this.#runOn(await this.#pool.acquire(signal), request, signal),
    })
    this.#isFollowed = options.isFollowed === true
    this.#isFile = tables === null && options.memory === undefined
  }

  isReady(): boolean {
    return !this.#closing.signal.aborted
  }

  counts(): { running: number; waiting: number } {
    return { running: this.#pool.busy, waiting: this.#pool.waiting }
  }

  /** The statements outside of transactions that hold a connection. */
  get runningStatements(): Statement[] {
    return Array.from(this.#running.values(), ({ sql, parameters }) => ({ sql, parameters }))
  }

  get hasTransactions(): boolean {
    return this.#transactionPool.busy > 0
  }

  /** No open snapshot is older than this time. */
  protected get oldestSnapshotMs(): number {
    return Math.min(this.#pool.busySinceMs, this.#transactionPool.busySinceMs)
  }

  /** Writes that have ended, successful or not. */
  protected get writes(): number {
    return this.#writes
  }

  /** Counts writes for a DuckDB file. A file that another program changes gets a new instance. */
  dataVersion(): Promise<string | null> {
    return this.#tables?.version() ?? Promise.resolve(String(this.#writes))
  }

  tables(): Promise<readonly TableReport[]> {
    return this.#tables?.reports() ?? Promise.resolve([])
  }

  tableDigests(): Promise<readonly TableDigest[] | null> {
    return this.#tables?.digests() ?? Promise.resolve(null)
  }

  classify(sql: string, signal?: AbortSignal): Promise<Access> {
    return this.#classifier.classify(sql, signal)
  }

  tablesOf(sql: string): readonly string[] {
    return this.#classifier.tablesOf(sql)
  }

  /** @throws MeshError as `classify` */
  protected async summarize(request: EngineRequest): Promise<StatementSummary> {
    const { sql, signal } = asStatement(request)
    const { outline, access, isDescription, tables } = await this.#classifier.inspect(sql, signal)
    const isLookup = isDescription === true || asksForRecord(sql) || sql === NAMES_QUERY
    const { changes, showsRows } =
      access === 'read'
        ? { changes: [], showsRows: !isLookup }
        : await this.#classifier.uses.read(outline)
    const { locks, isSerializable, mayWait } = readMarks(sql)
    const isDefinition = changes.some(([, change]) => change === 'alter')
    const changed = changes.flatMap(([table, change]) => (change === 'insert' ? [] : table))
    const locked = locks.length > 0 ? tables : []
    const taken = isSerializable || isDefinition ? [ANY] : [...changed, ...locked]
    const isLock = showsRows && !isDefinition && changed.length + locked.length > 0
    return { outline, isLookup, showsRows, mayWait, isLock, isDefinition, taken }
  }

  async #inspect(asked: EngineRequest): Promise<InspectedRequest> {
    const inspection = await this.#classifier.inspect(asked.sql, asked.signal)
    const text = inspection.isDescription === true ? describedSql(asked.sql) : asked.sql
    const sql = this.#isFile && inspection.access === 'read' ? withShownComments(text) : text
    return { ...asked, sql, inspection }
  }

  async execute(asked: EngineRequest): Promise<EngineResult> {
    const request = await this.#inspect(asked)
    const { inspection } = request
    const { references, isDescription = false } = inspection
    const access = request.isWrite === true ? 'write' : inspection.access
    if (access === 'write' && this.#writeRefusal !== null) throw this.#refuseWrite()
    const signal = anySignal([request.signal, this.#closing.signal])
    const isWhole = access === 'write' || isShort(inspection, request.sql)
    const execution = {
      access,
      isWhole,
      isDescription,
      signal,
    }
    const isLookup = asksForRecord(asked.sql) || asked.sql === NAMES_QUERY
    if (this.#tables === null || references === null || isLookup)
      return await this.#execute(request, execution)
    const held = await this.#tables.hold(outlined(references, isDescription), signal)
    return await this.#execute(request, { ...execution, held, onBegun: held.release }).finally(
      held.release,
    )
  }

  async #execute(request: InspectedRequest, execution: Execution): Promise<EngineResult> {
    const { access, isWhole, isDescription, signal, onBegun, held } = execution
    const { outline, references, callsMacro } = request.inspection
    const run = this.#runOn(await this.#pool.acquire(signal), request, signal)
    const fail = (error: unknown): Promise<MeshError> => this.#failures.end(run, request, error)
    const respond = ([start, encoder]: Started): EngineResult => {
      // The response does not wait for the connection's release.
      if (start.complete || signal.aborted) background(run.end())
      return resultOf(run, start, encoder, fail)
    }
    const mayBeQuick = access === 'write' && this.#isFile && request.sql.length <= QUICK_CHARS_MAX
    let writer: Writer | null = null
    try {
      if (isDescription) {
        await this.#checkMarks(run, request, this.#isFile ? this.writers.schema : null, 'read')
        return await this.#describe(run, request)
      }
      const inserted = mayBeQuick ? await this.#insertQuickly(run, request) : null
      if (inserted !== null) return respond(inserted)
      if (access === 'write') writer = await run.beginWrite(this.writers)
      const isWritable = this.#writeRefusal === null
      let schema = writer?.schema ?? (isWritable ? this.writers.schema : null)
      // A read that has passed in a read-only transaction needs none again with the same schema.
      const isProven = writer === null && schema?.provenReads.get(outline) === true
      if (writer === null && isWritable && !isProven)
        schema = await this.writers.schemaAt(() => run.begin())
      const identity = schema ?? (this.#isFile ? this.writers.schema : null)
      const mayHavePlan = (isProven || !isWritable) && request.parameters.length > 0
      const plans = mayHavePlan ? identity?.readPlans : undefined
      const plan = plans?.get(request.sql)
      if (plan === undefined) await this.#checkMarks(run, request, identity, access)
      if (!isProven) await this.#checkViews(run, request, schema)
      if (request.sql === SCHEMA_VERSION_QUERY)
        request = await this.#withVersions(request, identity)
      // Only a read that comes again is worth listing the tables, which a migration keeps changing.
      const options = { isWhole, schema: isProven ? schema : null, onBegun }
      let encoder: ResultEncoder
      let warnings = NO_WARNINGS
      if (writer === null) {
        const opening = plan ?? (await openingOf(run, request, options))
        if (plan === undefined) plans?.set(request.sql, opening)
        encoder = new ResultEncoder((await openAs(run, request, opening, options)).result, run)
      } else [encoder, warnings] = await this.#openAsWriter(run, request, access, writer)
      if (isProven && schema !== this.writers.schema) {
        await run.end()
        return await this.#execute(request, execution)
      }
      // The values of a statement may choose the view that it reads.
      if (writer === null && references?.computesName === false && callsMacro === false)
        schema?.provenReads.set(outline, true)
      const start = await encoder.start()
      if (writer !== null && mayBeQuick && start.complete) await noteWrite(outline, writer, run)
      if (writer !== null) await run.commit(this.writers, writer)
      held?.release()
      // A table may have got a new state just before the snapshot was taken.
      if (references !== null) held?.check(references)
      return withSchemaWarnings(respond([start, encoder]), warnings)
    } catch (error) {
      throw await fail(error)
    } finally {
      if (writer !== null) this.#handleWrite(writer.changesSchema)
    }
  }

  /** Runs an insert without BEGIN and COMMIT. Returns null if the statement needs them. */
  async #insertQuickly(run: QueryRun, request: InspectedRequest): Promise<Started | null> {
    const [{ schema }, { outline }] = [this.writers, request.inspection]
    if (schema?.quickInserts.get(outline) !== true) return null
    const { isSerializable, locks } = readMarks(request.sql)
    if (isSerializable || locks.length > 0) return null
    const insert = async (writer: Writer): Promise<duckdb.Result> => {
      await this.#checkMarks(run, request, schema, 'write')
      await writer.claim((await this.#classifier.uses.read(outline)).changes)
      const opening = openStatement(run, request, { isWhole: true, schema })
      return (await opening.finally(() => this.#handleWrite(false))).result
    }
    return await run.uninterrupted(async () => {
      const result = await this.writers.autocommit(run.connection, schema, insert)
      if (result === null) return null
      try {
        const encoder = new ResultEncoder(result, run)
        return [await encoder.start(), encoder] as const
      } catch (cause) {
        const message = 'the insert is committed, but its result cannot be read'
        throw new MeshError('ERR_QUERY_AMBIGUOUS', message, { cause })
      }
    })
  }

  #checkMarks(
    run: Pick<QueryRun, 'call'>,
    request: InspectedRequest,
    schema: SchemaIdentity,
    access: Access,
  ): Promise<void> {
    return checkMarks(request.sql, {
      schema,
      prepare: (sql) => prepareStatement(run, sql, request),
      query: this.#isFile ? queryOn(run) : null,
      isWrite: access === 'write',
    })
  }

  async #checkViews(
    run: Pick<QueryRun, 'call'>,
    { inspection }: InspectedRequest,
    schema: SchemaIdentity,
  ): Promise<void> {
    if (!this.#isFile || this.#writeRefusal !== null) return
    const version = schema instanceof SchemaVersion ? schema : new SchemaVersion()
    await this.#hiddenCheckpoints.check(inspection, version, queryOn(run))
  }

  /** Turns `SCHEMA_VERSION_QUERY` into a query that returns its answer. */
  async #withVersions(
    request: InspectedRequest,
    schema: SchemaIdentity,
  ): Promise<InspectedRequest> {
    const version = (await this.#tables?.version()) ?? versionOf(schema)
    return {
      ...request,
      sql: `SELECT '${version}' AS schema_version, '${this.#writes}' AS data_version`,
    }
  }

  #runOn(connection: EngineConnection, request: InspectedRequest, signal: AbortSignal): QueryRun {
    this.#running.set(connection, request)
    return new QueryRun({
      connection,
      signal,
      threads: this.#threads,
      log: this.#log,
      release: (state) => {
        this.#running.delete(connection)
        this.#pool.release(connection, state)
      },
    })
  }

  async begin(options: OwnBeginOptions): Promise<EngineTransaction> {
    const { access, signal: callers } = options
    if (access === 'write' && this.#writeRefusal !== null) throw this.#refuseWrite()
    const signal = anySignal([callers, this.#closing.signal])
    const tables = (await this.#tables?.holdAll(signal)) ?? null
    try {
      return await this.#begin({ ...options, signal }, tables)
    } finally {
      tables?.held.release()
    }
  }

  async #begin(
    { access, signal, isMigration = false }: OwnBeginOptions,
    tables: TransactionTables | null,
  ): Promise<EngineTransaction> {
    const connection = await this.#transactionPool.acquire(signal)
    let changesSchema = false
    const before = this.writers.schema
    const computedNames = new ComputedNames()
    const transaction = await DuckDbTransaction.begin({
      connection,
      writers: access === 'write' ? this.writers : null,
      signal,
      threads: this.#threads,
      log: this.#log,
      release: (state) => {
        // Clear the classifier's cache after a rollback, too: it may hold changes that are undone.
        if (access === 'write') this.#handleWrite(changesSchema)
        this.#transactionPool.release(connection, state)
      },
      start: async (statement, request, writer) => {
        changesSchema ||= writer !== null && kindOfWrite(request) !== 'rows'
        if (writer !== null) writer.isMigration = isMigration
        const schema = writer?.schema ?? readSchema
        const inspected = await this.#inspect(asStatement(request))
        // The classifier knows today's catalog. An older snapshot may still hold temporary tables.
        if (before === null || before !== this.writers.schema)
          await computedNames.check(inspected.sql, queryOn(statement))
        return await this.#startInTransaction(statement, inspected, writer, tables, schema)
      },
      translate: (error) => this.#failures.translate(error, signal, ''),
    })
    // A reader whose version of the schema is unknown has one of its own.
    const isKnown = this.#isFile && before !== null && before === this.writers.schema
    const readSchema: object = isKnown ? before : transaction
    return transaction
  }

  async #startInTransaction(
    statement: TransactionStatement,
    request: InspectedRequest,
    writer: Writer | null,
    tables: TransactionTables | null,
    schema: SchemaIdentity,
  ): Promise<EngineResult> {
    const { inspection } = request
    const { access, references } = inspection
    if (references !== null) tables?.check(outlined(references, inspection.isDescription))
    if (access === 'write' && writer === null) throw readOnlyTransactionError({ started: 'no' })
    const fail = (error: unknown): Promise<MeshError> => {
      if (!isStaleMark(error)) statement.fail()
      const isWrite = !(error instanceof MeshError) && isReadOnlyViolation(readFailure(error))
      return this.#failures.end(
        statement,
        request,
        isWrite ? readOnlyTransactionError({}, error) : error,
      )
    }
    try {
      await this.#checkMarks(statement, request, schema, access)
      if (inspection.isDescription === true) return await this.#describe(statement, request)
      await this.#checkViews(statement, request, schema)
      let encoder: ResultEncoder
      let warnings = NO_WARNINGS
      if (writer === null) {
        const opened = await openStatement(statement, request, { isWhole: false, schema: null })
        encoder = new ResultEncoder(opened.result, statement)
      } else [encoder, warnings] = await this.#openAsWriter(statement, request, access, writer)
      const start = await encoder.start()
      if (start.complete) await statement.end()
      else statement.markStreaming()
      return withSchemaWarnings(resultOf(statement, start, encoder, fail), warnings)
    } catch (error) {
      throw await fail(error)
    }
  }

  /** A change of the schema may have redefined a macro, and so what a statement does. */
  #handleWrite(changesSchema: boolean): void {
    this.#writes++
    if (changesSchema) this.#classifier.forget()
  }

  async #openAsWriter(
    run: Run,
    request: InspectedRequest,
    access: Access,
    writer: Writer,
  ): Promise<[ResultEncoder, readonly QueryWarning[]]> {
    const marks = readMarks(request.sql)
    const effect = access === 'read' ? 'read' : kindOfWrite(request) === 'rows' ? 'rows' : 'schema'
    if (effect === 'schema') this.#hiddenCheckpoints.handleDefinition(request.sql)
    const { result, hiddenColumns, warnings } = await runAsWriter(
      writer,
      { ...request, outline: request.inspection.outline, effect, marks },
      {
        call: (work) => run.call(work),
        open: (sql, isWhole) =>
          openStatement(
            run,
            { ...request, sql },
            { isWhole, schema: writer.changesSchema ? null : writer.schema },
          ),
      },
    )
    return [new ResultEncoder(result, run, hiddenColumns), warnings]
  }

  async #describe(
    run: Pick<QueryRun, 'call' | 'end'>,
    text: InspectedRequest,
  ): Promise<EngineResult> {
    const described = await describeStatement(text.sql, (sql) => prepareStatement(run, sql, text))
    await run.end()
    return described
  }

  /** Returns the error for a refused write. The write has changed nothing. */
  #refuseWrite(): MeshError {
    return this.isReadOnly ? readOnlyError(this) : replicaError(this.database)
  }

  /** Closes when the last query and transaction has ended. Refuses new ones. */
  async retire(): Promise<void> {
    await Promise.all([this.#pool.close(), this.#transactionPool.close()])
    await this.close()
  }

  /** Cancels all queries and transactions, and refuses new ones. */
  protected async interrupt(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.#pool.close(), this.#transactionPool.close()])
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await Promise.all([this.interrupt(), this.#tables?.close()])
    await this.#classifier.close()
    if (this.ownsInstance) duckdb.close_sync(this.#instance)
    const { database } = this
    this.#log[this.#isFollowed ? 'debug' : 'info']({ database }, `Database ${database} is closed.`)
  }
}

/** The description of a statement shows no rows, so no doubt can change it. */
function outlined(references: TableReferences, isDescription = false): TableReferences {
  return isDescription ? { ...references, isOutline: true } : references
}

/** Turns `SET TRANSACTION` into a query without rows. A snapshot meets each level but one. */
function asStatement(request: EngineRequest): EngineRequest {
  const level = isolationLevelOf(request.sql)
  if (level === null) return request
  const mark = level === 'serializable' ? SERIALIZABLE_MARK : ''
  return { ...request, sql: `SELECT true AS "Success" WHERE false ${mark}` }
}
