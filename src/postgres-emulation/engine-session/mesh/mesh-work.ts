/** Does the work of a session: runs its queries in the mesh, and holds their results. */
import { background } from '../../../base/background.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { withBlockingCause } from '../../../query-protocol/blocked-write.ts'
import { decodeDescription, toDescription } from '../../../query-protocol/description.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import { findHintComments } from '../../../sql/hint-comments.ts'
import { decodeHints, type RouteHints } from '../../../sql/hints.ts'
import { CURRENT_MARK, SERIALIZABLE_MARK } from '../../../sql/isolation-marks.ts'
import { firstWord } from '../../../sql/statements.ts'
import type { RowColumn } from '../../../postgres-protocol/wire/server-messages.ts'
import { TIMEOUT_MS_MAX } from '../../../query-protocol/wire/messages.ts'
import type { ColumnField } from '../../../query-protocol/results/column-field.ts'
import { openCatalog } from '../../catalog/catalog.ts'
import { errorOfPlan } from '../../dialect/client-text.ts'
import { Planner } from '../../dialect/planner.ts'
import { declaredType } from '../../catalog/declared-objects.ts'
import { nameParts } from '../../dialect/syntax/statement-text.ts'
import type { ClientParameters } from '../../dialect/typed/parameters.ts'
import { type ListedObjects, objectsQuery, textRows } from '../../catalog/engine-objects.ts'
import type { SchemaStatement } from '../../dialect/schema/translate.ts'
import { toListText } from '../../catalog/rewriting/operators.ts'
import type { Catalog, CatalogSession, StatementPlan } from '../../catalog/types.ts'
import { type CopyIn, openCopyIn } from '../../encoding/copy/copy-in.ts'
import { openCopyOut } from '../../encoding/copy/copy-out.ts'
import type { RunQuery } from '../../encoding/copy/run-query.ts'
import type { CopyStatement } from '../../encoding/copy/copy-statement.ts'
import { typeOfField, withJsonb } from '../../encoding/types.ts'
import type { EmulationDeps } from '../../inspection.ts'
import { AFTER, uncommittedPosition } from '../../../postgres-protocol/settings/mesh-settings.ts'
import type { SessionSettings } from '../../../postgres-protocol/settings/session-settings.ts'
import type { Description, Opened, Work, WorkResults } from '../machine/work.ts'
import { TemporaryTables } from '../../temporary-tables/temporary-tables.ts'
import { LockWork } from '../locks/lock-work.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { UNTRANSLATED_MARK } from '../../../sql/table-record.ts'
import { namedViolation, readClue } from '../violated-constraints.ts'
import { MeshTransaction } from './mesh-transaction.ts'
import { NO_ROWS, OpenCursors } from './open-cursors.ts'
import { SchemaWork } from './schema-work.ts'
import { SessionCopy } from './session-copy.ts'
import { SessionRequests } from './session-requests.ts'
import { untilNoConflict } from './until-no-conflict.ts'
import { ReadTimeout } from './read-timeout.ts'
import { ResultCursor } from './result-cursor.ts'
import { readToEnd } from '../../../query-protocol/results/encoded-result.ts'

type WorkOf<Kind extends Work['kind']> = Extract<Work, { readonly kind: Kind }>

const CHANGES_TABLES: ReadonlySet<string> = new Set(['CREATE', 'ALTER', 'DROP', 'COMMENT'])

/**
 * Shortest timeout for the begin of a write. A primary that takes no writes holds a begin for
 * 250 ms before it refuses, and only that refusal tells the client the cause.
 */
const REFUSAL_MS = 400

interface RunOptions {
  /** Describes the statement instead of running it. */
  readonly describes?: boolean
  /** The client's text with the hints, if the statement was derived from it. */
  readonly hinted?: string
  /** The query only prepares or completes the client's statement. */
  readonly isStep?: boolean
  /** Replaces `statement_timeout`. */
  readonly timeoutMs?: number | undefined
}

export class MeshWork {
  readonly #deps: EmulationDeps
  readonly #settings: SessionSettings
  readonly #catalog: Catalog
  readonly #planner: Planner
  readonly #copy: SessionCopy
  readonly #locks: LockWork
  readonly #temporary: TemporaryTables
  readonly #requests: SessionRequests
  readonly #closed = new AbortController()
  readonly #cursors: OpenCursors
  #transaction: MeshTransaction | null = null
  /** Resolves when the latest commit or rollback has ended. */
  #ending: Promise<unknown> = Promise.resolve()
  /** Null without a transaction that may write, and for engines other than DuckDB. */
  #schema: SchemaWork | null = null
  #running = new AbortController()
  /** Takes the data of COPY FROM STDIN. */
  #incoming: CopyIn | null = null
  readonly #ask: RunQuery = (sql, parameters, options) =>
    this.#run(sql, parameters, { isStep: options?.carriesRows !== true })

  readonly #isBusy: () => boolean

  /** @param isBusy whether the session is working for its client */
  constructor(deps: EmulationDeps, settings: SessionSettings, isBusy: () => boolean) {
    this.#isBusy = isBusy
    this.#deps = deps
    this.#settings = settings
    const { inspection, login } = deps
    this.#requests = new SessionRequests(deps, settings, (schema) => this.#temporary.isOwn(schema))
    this.#cursors = new OpenCursors(inspection.clock)
    this.#locks = new LockWork(deps, settings, () => this.close())
    this.#copy = new SessionCopy(inspection, login.database)
    this.#temporary = new TemporaryTables({
      isDuckDb: () => {
        this.#nextSignal()
        return this.#isDuckDb()
      },
      lock: (lock) => this.#locks.lockTables(lock, this.#nextSignal()),
      isInTransaction: () => this.#transaction !== null,
      unlock: (lock) => this.#locks.unlock([lock]),
      run: async (sql) => await textRows(await this.#run(sql, [], { isStep: true })),
    })
    const session: CatalogSession = {
      user: login.user,
      setting: (name) => (settings.isMissing(name) ? undefined : settings.get(name)),
      readOwn: (sql) => this.#readOwn(sql),
      readerFor: (sql) => this.#requests.readerFor(sql, () => this.#signal),
      temporarySchema: () => this.#temporary.schema,
    }
    this.#catalog = openCatalog(inspection, login.database, session)
    this.#planner = new Planner({
      inspection,
      database: login.database,
      session,
      catalog: this.#catalog,
    })
  }

  /** The settings that decide how values are read and written. */
  get #formats(): { readonly timeZone: string; readonly intervalStyle: string } {
    return {
      timeZone: this.#settings.get('TimeZone'),
      intervalStyle: this.#settings.get('IntervalStyle'),
    }
  }

  /** @throws MeshError, SessionError */
  async perform(work: Work): Promise<unknown> {
    this.#requests.statement.handleWork(work)
    switch (work.kind) {
      case 'describe':
        return await this.#temporary.withSchema(work.sql, (sql) => this.#describe({ ...work, sql }))
      case 'open':
        return await this.#temporary.withSchema(work.sql, (sql) => this.#open({ ...work, sql }))
      case 'fetch':
        return await this.#cursors.fetch(work.cursor, work.rowsMax, work.formats)
      case 'close':
        await this.#cursors.close(work.cursor)
        return null
      case 'copy-out':
        return await this.#copyOut(work)
      case 'copy-in':
        this.#incoming = await openCopyIn(
          await this.#resolveCopy(work.statement),
          this.#ask,
          this.#formats,
        )
        return this.#incoming
      case 'copy-push':
        await this.#incoming?.push(work.data)
        return null
      case 'copy-end': {
        const rows = await this.#incoming?.end()
        return { rows, warnings: this.#settings.noticesOf(this.#incoming?.warnings) }
      }
      case 'begin':
        this.#nextSignal()
        await this.#begin(work.access)
        return null
      case 'commit':
      case 'rollback': {
        const hasChangedTables = this.#schema?.hasChangedTables === true
        await this.#end(work.kind)
        if (hasChangedTables) await this.#temporary.releaseIfEmpty()
        return null
      }
      case 'take-after':
        await this.#takeAfter()
        return null
      case 'discard-sequences':
        this.#planner.sequences.discard()
        return null
      case 'has-temporary':
        return this.#temporary.schema !== undefined
      case 'discard-temporary':
        await this.#temporary.discard()
        return null
      case 'lock':
        return await this.#lock(work)
      case 'unlock':
        await this.#locks.unlock(work.locks)
        return null
    }
  }

  /** The value of `reedbase.position`. @throws SettingError */
  get position(): string {
    if (this.#schema !== null) throw uncommittedPosition()
    return this.#requests.position
  }

  async #takeAfter(): Promise<void> {
    const isDoubted = this.#transaction === null && this.#requests.hasDoubtedAfter
    if (!this.#requests.hasNewAfter && !isDoubted) return
    // A read-only transaction stays on the state with which it has begun.
    if (this.#transaction !== null && this.#schema === null)
      throw new SessionError('25001', `${AFTER} must be set before the transaction's first query`)
    await this.#requests.takeAfter(this.#nextSignal())
  }

  /** The client has sent something. */
  handleActivity(): void {
    this.#transaction?.handleActivity()
  }

  /** Cancels the running statement. */
  cancel(): void {
    this.#running.abort()
  }

  /** Cancels all queries, and rolls back an open transaction. */
  close(): void {
    this.#closed.abort()
    this.#running.abort()
    // A commit cannot be cancelled, and the next holder of the locks must see it.
    background(this.#ending.then(() => this.#locks.close()))
    background(this.#cursors.closeAll())
  }

  async #lock({ lock, mayWait }: WorkOf<'lock'>): Promise<boolean> {
    const isGranted = await this.#locks.lock(lock, mayWait, this.#nextSignal())
    if (isGranted && this.#schema !== null)
      await this.#mark(CURRENT_MARK).catch(async (error: unknown) => {
        await this.#locks.unlock([lock])
        throw error
      })
    return isGranted
  }

  /** Asks the engine for more isolation of the open transaction. */
  async #mark(mark: string): Promise<void> {
    await this.#read(`SELECT 1 AS mark ${mark}`)
  }

  get #isSerializable(): boolean {
    return this.#settings.get('transaction_isolation') === 'serializable'
  }

  /** The holder of an advisory lock must see what the last holder has written, at any node. */
  get #lockHints(): Partial<RouteHints> {
    return this.#locks.hasLocks ? { consistency: 'strong' } : {}
  }

  /** Plans a statement of the client, and uses the plan. `hinted` is the text with its hints. */
  async #withPlan<T>(
    {
      sql,
      hinted = sql,
      ...client
    }: ClientParameters & { readonly sql: string; readonly hinted?: string },
    use: (plan: StatementPlan, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const signal = this.#nextSignal()
    const asking = this.#asking(hinted, signal)
    return await this.#planner.withPlan(sql, { ...client, asking }, (plan) => use(plan, signal))
  }

  #asking(hinted: string, signal: AbortSignal): (isChange: boolean) => RunQuery {
    return (isChange) => (question, parameters) => {
      const hints = {
        ...this.#lockHints,
        ...this.#settings.hintsOf(hinted),
        ...decodeHints(findHintComments(hinted).texts.join()),
      }
      const request = ofNode(this.#requests.create(question, parameters))
      if (!isChange || this.#transaction !== null) return this.#dispatch(request, hints, {}, signal)
      const ask = (route: Partial<RouteHints>): Promise<QueryResponse> =>
        this.#dispatch({ ...request, access: 'write' }, route, {}, signal)
      return ask(hints).catch((error: unknown) => {
        // A follower answers such questions itself, and may lack a table that the write would find.
        if (!(error instanceof MeshError) || error.details['kind'] !== 'Catalog') throw error
        return ask({ ...hints, consistency: 'strong' })
      })
    }
  }

  async #resolveCopy(statement: CopyStatement, hinted = ''): Promise<CopyStatement> {
    const { source, direction } = statement
    if (source.kind === 'query') return statement
    const asking = this.#asking(hinted, this.#nextSignal())
    const name = await this.#temporary.withSchema(source.name, (written) =>
      this.#planner.resolveTable(written, direction === 'in' ? 'change' : 'read', asking),
    )
    return { ...statement, source: { ...source, name, path: nameParts(name) } }
  }

  #describe({ sql, typeIds = [] }: WorkOf<'describe'>): Promise<Description> {
    return this.#withPlan({ sql, values: null, typeIds }, async (plan, signal) => {
      const response = await this.#runPlan(sql, plan, [], signal, { describes: true })
      const { parameters, columns } = decodeDescription(response)
      await readToEnd(response.batches)
      return {
        parameters: plan.typed?.typeIds ?? parameters.map((field) => typeOfField(field).typeId),
        columns: withCharTypes(columnsOf(withJsonb(columns, plan.typed?.areJsonb)), plan),
      }
    })
  }

  #open(work: WorkOf<'open'>): Promise<Opened> {
    const { sql, parameters: values, typeIds = [] } = work
    return this.#withPlan({ sql, values, typeIds }, (plan, signal) =>
      this.#openPlan(work, plan, signal),
    )
  }

  async #openPlan(
    { cursor, sql, parameters, areJsonb, isRead }: WorkOf<'open'>,
    plan: StatementPlan,
    signal: AbortSignal,
  ): Promise<Opened> {
    if (plan.change !== undefined && this.#locks.hasLocks) await this.#locks.confirm(signal)
    const changed = plan.change === undefined ? null : await this.#change(plan.change, sql)
    if (changed !== null) {
      await this.#temporary.releaseIfEmpty()
      this.#cursors.add(cursor, NO_ROWS)
      this.#planner.types.forget()
      return {
        columns: [],
        notice: null,
        warnings: this.#settings.warningsOf([
          ...(plan.warnings ?? []),
          ...changed.map((message) => ({ message })),
        ]),
      }
    }
    const timeoutMs = isRead === true ? this.#settings.statementTimeoutMs : null
    const { clock } = this.#deps.inspection
    const timeout = timeoutMs === null ? null : new ReadTimeout(clock, timeoutMs, signal)
    const run = (sent: StatementPlan): Promise<QueryResponse> =>
      timeout?.during(() =>
        this.#runPlan(sql, sent, parameters, timeout.signal, { timeoutMs: TIMEOUT_MS_MAX }),
      ) ?? this.#runPlan(sql, sent, parameters, signal)
    const response = await this.#planner.sequences.run(plan, run)
    const opened = new ResultCursor(response, {
      ...this.#formats,
      areJsonb: areJsonb ?? plan.typed?.areJsonb,
    })
    this.#cursors.add(cursor, timeout?.limit(opened) ?? opened)
    if (plan.afterwards !== undefined)
      await readToEnd((await this.#run(plan.afterwards, [], { isStep: true })).batches)
    const { route } = response
    const warnings = [
      ...this.#settings.warningsOf(plan.warnings),
      ...this.#settings.noticesOf(response.warnings),
    ]
    const columns = await this.#catalog.withDeclaredTypes(
      plan.resolved?.sql ?? sql,
      withCharTypes(opened.columns, plan),
    )
    if (route === null) return { columns, notice: null, warnings }
    this.#copy.handleRoute(route)
    return { columns, notice: this.#settings.handleRoute(route), warnings }
  }

  async #copyOut(work: WorkOf<'copy-out'>): Promise<WorkResults['copy-out']> {
    const { source } = work.statement
    if (source.kind !== 'query')
      return await this.#copyPlan(
        { ...work, statement: await this.#resolveCopy(work.statement, work.sql) },
        null,
      )
    const sql = await this.#temporary.withSchema(source.sql, (text) => Promise.resolve(text))
    const query = { sql, hinted: work.sql, values: [], typeIds: [] }
    return await this.#withPlan(query, (plan) =>
      this.#copyPlan(work, plan.kind === 'mesh' ? plan : null, plan.warnings),
    )
  }

  /** @param plan the plan of the query in COPY, which must not be rewritten again */
  async #copyPlan(
    { cursor, statement, sql: hinted }: WorkOf<'copy-out'>,
    plan: StatementPlan | null,
    differences?: StatementPlan['warnings'],
  ): Promise<WorkResults['copy-out']> {
    const { inspection, login } = this.#deps
    const isDuckDb = inspection.engineOf(login.database)?.kind === 'duckdb'
    const run: RunQuery = (sql, _parameters, given) => {
      const options = { hinted, isStep: given?.carriesRows !== true }
      return plan === null
        ? this.#run(sql, [], options)
        : this.#runPlan(sql, { ...plan, sql }, [], this.#signal, options)
    }
    const source =
      plan === null ? statement.source : ({ kind: 'query', sql: plan.sql, offset: 0 } as const)
    const session = { ...this.#formats, isDuckDb, areJsonb: plan?.typed?.areJsonb }
    const opened = await openCopyOut({ ...statement, source }, run, session)
    this.#cursors.add(cursor, opened)
    const { columnCount, isBinary, warnings } = opened
    return {
      columnCount,
      isBinary,
      warnings: [...this.#settings.warningsOf(differences), ...this.#settings.noticesOf(warnings)],
    }
  }

  async #begin(access: 'read' | 'write'): Promise<void> {
    const { timeoutMs, ...begin } = this.#requests.create('BEGIN', [])
    const { consistency = null, maxStalenessMs = null } = this.#settings.hintsOf('')
    const level = access === 'read' && {
      ...(consistency !== null && { consistency }),
      ...(maxStalenessMs !== null && { maxStalenessMs }),
    }
    const hints = { ...level, ...this.#settings.strictHintOf(''), ...this.#lockHints }
    // The timeout of this request would limit the whole transaction, and not one statement.
    const request = { ...begin, access, hints, timeoutMs: TIMEOUT_MS_MAX }
    const { clock, postgresServers } = this.#deps.inspection
    let refusal: MeshError | null = null
    const onBlocked = (error: MeshError): void => {
      refusal = error
    }
    const mayBeBlocked =
      access === 'write' && postgresServers.ownerOf(request.database).isReplicated
    const limitMs = mayBeBlocked ? Math.max(timeoutMs, REFUSAL_MS) : timeoutMs
    const timeoutError = (): MeshError =>
      withBlockingCause(
        notStarted('ERR_QUERY_TIMEOUT', `the transaction did not begin within ${timeoutMs} ms`),
        refusal,
      )
    const create = (sql: string): QueryRequest => this.#requests.create(sql, [])
    const deps = { clock, send: this.#requests.send, create, isBusy: this.#isBusy }
    this.#transaction = await withDeadline(
      { clock, timeoutMs: limitMs, signal: this.#closed.signal, timeoutError },
      (signal) => MeshTransaction.begin(deps, { ...request, onBlocked }, signal),
    )
    this.handleActivity()
    this.#planner.types.handleTransaction(true)
    if (access === 'read' || !this.#catalog.isDuckDb) return
    this.#schema = new SchemaWork({
      run: (sql) => this.#execute(sql),
      readCommitted: (sql) => this.#readCommitted(sql),
      mayDefer: () => this.#catalog.mayDefer(),
      noteDeferring: (mayDefer) => this.#catalog.noteDeferring(mayDefer),
    })
    if (!this.#isSerializable) return
    await this.#mark(SERIALIZABLE_MARK).catch(async (error: unknown) => {
      await this.#end('rollback')
      throw error
    })
  }

  /**
   * Changes tables, in a transaction of its own if none is open. Returns the warnings; null if the
   * engine is not DuckDB or has no transactions, and so must take the statement as it is.
   */
  async #change(statement: SchemaStatement, sql: string): Promise<readonly string[] | null> {
    if (!(await this.#isDuckDb())) return null
    this.#requests.statement.handleSchemaChange()
    if (this.#transaction !== null) return (await this.#schema?.change(statement, false)) ?? null
    return await untilNoConflict(
      this.#deps.inspection.clock,
      this.#signal,
      this.#settings,
      async (isRepeated) => {
        this.#requests.statement.handleSchemaChange()
        // Translating a statement changes its text.
        const anew = isRepeated ? (await this.#planner.plan(sql)).change : undefined
        return await this.#changeAlone(anew ?? statement)
      },
    )
  }

  /** A node without a copy does not know the database's engine, and asks. */
  async #isDuckDb(): Promise<boolean> {
    const { inspection, login } = this.#deps
    if (inspection.engineOf(login.database)?.kind !== undefined) return this.#catalog.isDuckDb
    return (await this.#askDuckDb(objectsQuery(['schemas']))) !== null
  }

  async #changeAlone(statement: SchemaStatement): Promise<readonly string[] | null> {
    try {
      await this.#begin('write')
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_TRANSACTION_UNSUPPORTED') return null
      throw error
    }
    try {
      const warnings = (await this.#schema?.change(statement, true)) ?? null
      await this.#end('commit')
      return warnings
    } finally {
      await this.#end('rollback')
    }
  }

  /** Runs one of the session's own statements in its transaction. */
  async #execute(sql: string): Promise<QueryResponse> {
    await this.#holdCursors()
    const transaction = this.#transaction as MeshTransaction
    try {
      return await transaction.execute(this.#requests.create(sql, []), this.#signal)
    } catch (error) {
      throw withoutPosition(error)
    }
  }

  async #read(sql: string): Promise<ListedObjects> {
    return await textRows(await this.#execute(sql))
  }

  #readOwn(sql: string): Promise<ListedObjects> | null {
    if (this.#schema?.hasChangedTables === true) return this.#read(sql)
    if (this.#temporary.schema === undefined) return null
    const request = { ...ofNode(this.#requests.create(sql, [])), hints: this.#lockHints }
    return this.#requests.send(request, this.#signal).then(textRows)
  }

  /** Reads outside of the session's transaction, as a write: those run on the primary only. */
  async #readCommitted(sql: string): Promise<ListedObjects> {
    const request = { ...this.#requests.create(sql, []), access: 'write' } as const
    return await textRows(await this.#requests.send(request, this.#signal))
  }

  /** Like `#readCommitted`; null if the primary's engine lacks DuckDB's `duckdb_…()` functions. */
  async #askDuckDb(sql: string): Promise<ListedObjects | null> {
    try {
      return await this.#readCommitted(sql)
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_SQL') return null
      throw error
    }
  }

  async #end(step: 'commit' | 'rollback'): Promise<void> {
    const [transaction, schema] = [this.#transaction, this.#schema]
    try {
      if (step === 'commit') {
        this.#nextSignal()
        await this.#holdCursors()
        await schema?.beforeCommit()
      }
    } catch (error) {
      await this.#end('rollback')
      throw error
    }
    this.#transaction = null
    this.#schema = null
    this.#planner.types.handleTransaction(false)
    const ending = transaction?.end(step, this.#requests.create(step.toUpperCase(), []))
    this.#ending = Promise.allSettled([ending])
    await ending
    if (schema?.hasChangedTables === true) this.#catalog.handleChange()
  }

  /** Returns the signal that cancels the statement that starts now. */
  #nextSignal(): AbortSignal {
    if (!this.#closed.signal.aborted) this.#running = new AbortController()
    return this.#signal
  }

  get #signal(): AbortSignal {
    return this.#running.signal
  }

  /** Runs a statement that COPY has written for DuckDB. */
  async #run(
    sql: string,
    values: readonly QueryValue[],
    options?: RunOptions,
  ): Promise<QueryResponse> {
    const signal = this.#nextSignal()
    const plan = await this.#planner.plan(sql)
    return await this.#runPlan(sql, plan, values, signal, options)
  }

  async #runPlan(
    sql: string,
    plan: StatementPlan,
    values: readonly QueryValue[],
    signal: AbortSignal,
    { describes = false, isStep = false, hinted = sql, timeoutMs }: RunOptions = {},
  ): Promise<QueryResponse> {
    if (this.#locks.hasLocks) await this.#locks.confirm(signal)
    const verb = firstWord(sql, 'duckdb')
    const resolved = plan.resolved?.sql ?? sql
    const ask = (text: string): string => (describes ? toDescription(text) : text)
    const changesTables = CHANGES_TABLES.has(verb)
    if (changesTables) this.#schema?.handleChange()
    else if (verb !== 'SELECT') await this.#schema?.beforeWrite(resolved)
    const parameters = plan.typed?.values ?? withLists(plan.resolved?.values ?? values, plan)
    try {
      if (plan.kind === 'catalog')
        return await this.#catalog.query(
          { ...plan, sql: ask(plan.sql) },
          parameters,
          signal,
          hinted,
        )
      const isMarked = this.#transaction === null && verb !== 'SELECT' && this.#isSerializable
      const own = changesTables && this.#catalog.isDuckDb ? plan.sql + UNTRANSLATED_MARK : plan.sql
      const text = isMarked ? `${own}\n${SERIALIZABLE_MARK}` : own
      const hints = { ...this.#lockHints, ...this.#settings.hintsOf(hinted) }
      const strict = this.#settings.strictHintOf(hinted)
      const dispatch = (mark: string): Promise<QueryResponse> => {
        const request = this.#requests.create(ask(text + mark), parameters, timeoutMs)
        return this.#dispatch(
          describes ? ofNode(request) : { ...request, isStep },
          hints,
          strict,
          signal,
        )
      }
      return await (this.#schema?.send(dispatch) ?? dispatch(''))
    } catch (error) {
      throw errorOfPlan(await this.#withConstraintName(error, resolved), plan)
    } finally {
      if (changesTables) {
        this.#catalog.handleChange()
        this.#planner.types.forget()
      }
    }
  }

  /** Sends a request in the open transaction, or else where the hints of `route` lead. */
  async #dispatch(
    request: QueryRequest,
    route: Partial<RouteHints>,
    strict: Partial<RouteHints>,
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    if (this.#transaction === null)
      return await this.#requests.sendAlone({ ...request, hints: { ...route, ...strict } }, signal)
    await this.#holdCursors()
    return await this.#transaction.execute({ ...request, hints: strict }, signal)
  }

  /** Adds the name of a violated constraint to an error in which DuckDB only describes it. */
  async #withConstraintName(error: unknown, sql: string): Promise<unknown> {
    const clue = error instanceof MeshError ? readClue(error.message) : null
    if (clue === null) return error
    const changed = await this.#catalog.changedTable(sql, clue.kind === 'still referenced')
    return (changed && namedViolation(clue, changed)) ?? error
  }

  /** Buffers all open results, because a transaction runs one statement at a time. */
  async #holdCursors(): Promise<void> {
    if (this.#transaction !== null) await this.#cursors.holdAll()
  }
}

/** Removes the position from the error of a statement that the client did not write. */
function withoutPosition(error: unknown): unknown {
  if (!(error instanceof MeshError)) return error
  const { code, message, nextStep, details } = error
  const rest = Object.entries(details).filter(([name]) => name !== 'position')
  return new MeshError(code, message, { nextStep, details: Object.fromEntries(rest), cause: error })
}

/** Converts array parameters from PostgreSQL's text form to the engine's. */
function withLists(values: readonly QueryValue[], { lists }: StatementPlan): readonly QueryValue[] {
  if (lists === undefined) return values
  return values.map((value, index) =>
    typeof value === 'string' && lists.has(index + 1) ? toListText(value) : value,
  )
}

function columnsOf(fields: readonly ColumnField[]): RowColumn[] {
  return fields.map((field) => {
    const { typeId, typeBytes, typeModifier } = typeOfField(field)
    return { name: field.name, typeId, typeBytes, typeModifier, isBinary: false }
  })
}

/** Describes texts as `varchar(n)` or `char(n)`, whose values have the same bytes. */
function withCharTypes(columns: readonly RowColumn[], { typed }: StatementPlan): RowColumn[] {
  return columns.map((column, at) => {
    const declared = typed?.declared?.[at]
    if (declared?.name.endsWith('char') !== true || declared.isArray) return column
    const { type, modifier } = declaredType({ type: 'VARCHAR', declared }, () => undefined)
    return { ...column, typeId: type.id, typeModifier: modifier }
  })
}

function ofNode(request: QueryRequest): QueryRequest {
  return { ...request, isOfNode: true }
}
