/** Does the work of a session: runs its queries in the mesh, and holds their results. */
import { background } from '../../../../base/background.ts'
import { toRequest } from '../../../../client/request.ts'
import type { QueryValue } from '../../../../query-protocol/core/query-value.ts'
import type { Timer } from '../../../../base/time/clock.ts'
import { decodeDescription, toDescription } from '../../../../query-protocol/description.ts'
import type { QueryResponse } from '../../../../query-protocol/types.ts'
import type { QueryRequest } from '../../../../query-protocol/wire/types.ts'
import type { RowColumn } from '../../wire/server-messages.ts'
import { TIMEOUT_MS_MAX } from '../../../../query-protocol/wire/messages.ts'
import type { ColumnField } from '../../../../query-protocol/results/column-field.ts'
import { openCatalog, withClientPosition } from '../../catalog/catalog.ts'
import { toListText } from '../../catalog/rewriting/operators.ts'
import type { Catalog, StatementPlan } from '../../catalog/types.ts'
import { type CopyIn, openCopyIn } from '../../encoding/copy/copy-in.ts'
import { openCopyOut, type RunQuery } from '../../encoding/copy/copy-out.ts'
import { typeOfField } from '../../encoding/types.ts'
import type { SessionDeps } from '../../session.ts'
import type { SessionSettings } from '../../settings/session-settings.ts'
import type { Description, Fetched, Opened, Work, WorkResults } from '../machine/work.ts'
import { LockWork } from '../locks/lock-work.ts'
import { SessionError } from '../session-error.ts'
import { MeshTransaction, type SendRequest } from './mesh-transaction.ts'
import { SessionCopy } from './session-copy.ts'
import { ResultCursor } from './result-cursor.ts'
import { readToEnd } from '../../../../query-protocol/results/encoded-result.ts'

type WorkOf<Kind extends Work['kind']> = Extract<Work, { readonly kind: Kind }>

const KEEP_ALIVE_MS = 10_000

interface Cursor {
  fetch(rowsMax: number, formats: readonly number[]): Promise<Fetched>
  close(): Promise<void>
  /** Buffers the remaining rows, so that the transaction can run another statement. */
  hold?(): Promise<void>
  keepAlive?(): void
}

export class MeshWork {
  readonly #deps: SessionDeps
  readonly #settings: SessionSettings
  readonly #catalog: Catalog
  readonly #copy: SessionCopy
  readonly #locks: LockWork
  readonly #closed = new AbortController()
  readonly #cursors = new Map<number, Cursor>()
  #transaction: MeshTransaction | null = null
  /** Resolves when the latest commit or rollback has ended. */
  #ending: Promise<unknown> = Promise.resolve()
  #running = new AbortController()
  #keepAliveTimer: Timer | null = null
  /** Takes the data of COPY FROM STDIN. */
  #incoming: CopyIn | null = null
  readonly #ask: RunQuery = (sql, parameters) => this.#run(sql, parameters)

  constructor(deps: SessionDeps, settings: SessionSettings) {
    this.#deps = deps
    this.#settings = settings
    const { inspection, login } = deps
    this.#locks = new LockWork(deps, settings, () => this.close())
    this.#copy = new SessionCopy(inspection, login.database)
    this.#catalog = openCatalog(inspection, login.database, {
      user: login.user,
      setting: (name) => settings.get(name),
    })
  }

  get #timeZone(): { readonly timeZone: string } {
    return { timeZone: this.#settings.get('TimeZone') }
  }

  /** @throws MeshError, SessionError */
  async perform(work: Work): Promise<unknown> {
    switch (work.kind) {
      case 'describe':
        return await this.#describe(work.sql)
      case 'open':
        return await this.#open(work)
      case 'fetch':
        return await this.#fetch(work)
      case 'close':
        await this.#cursors.get(work.cursor)?.close()
        this.#drop(work.cursor)
        return null
      case 'copy-out':
        return await this.#copyOut(work)
      case 'copy-in':
        this.#incoming = await openCopyIn(work.statement, this.#ask, this.#timeZone)
        return this.#incoming
      case 'copy-push':
        await this.#incoming?.push(work.data)
        return null
      case 'copy-end':
        return await this.#incoming?.end()
      case 'begin':
        await this.#begin(work.access)
        return null
      case 'commit':
      case 'rollback':
        await this.#end(work.kind)
        return null
      case 'lock':
        return await this.#locks.lock(work.lock, work.mayWait, this.#nextSignal())
      case 'unlock':
        await this.#locks.unlock(work.locks)
        return null
    }
  }

  /** Cancels the running statement. */
  cancel(): void {
    this.#running.abort()
  }

  /** Cancels all queries, and rolls back an open transaction. */
  close(): void {
    this.#closed.abort()
    // A commit cannot be cancelled, and the next holder of the locks must see it.
    background(this.#ending.then(() => this.#locks.close()))
    this.#keepAliveTimer?.cancel()
  }

  async #describe(sql: string): Promise<Description> {
    const response = await this.#run(sql, [], { ask: toDescription })
    const { parameters, columns } = decodeDescription(response)
    await readToEnd(response.batches)
    return {
      parameters: parameters.map((field) => typeOfField(field).typeId),
      columns: columnsOf(columns),
    }
  }

  async #open({ cursor, sql, parameters }: WorkOf<'open'>): Promise<Opened> {
    const response = await this.#run(sql, parameters)
    const opened = new ResultCursor(response, this.#timeZone)
    this.#cursors.set(cursor, opened)
    if (this.#cursors.size === 1) this.#keepAlive()
    const { route } = response
    const warnings = this.#settings.noticesOf(response.warnings)
    if (route === null) return { columns: opened.columns, notice: null, warnings }
    this.#copy.handleRoute(route)
    return { columns: opened.columns, notice: this.#settings.handleRoute(route), warnings }
  }

  async #copyOut({ cursor, statement, sql }: WorkOf<'copy-out'>): Promise<WorkResults['copy-out']> {
    const { inspection, login } = this.#deps
    const isDuckDb = inspection.engineOf(login.database)?.kind === 'duckdb'
    const run: RunQuery = (query, parameters) => this.#run(query, parameters, { hinted: sql })
    const opened = await openCopyOut(statement, run, { ...this.#timeZone, isDuckDb })
    this.#cursors.set(cursor, opened)
    const { columnCount, isBinary, warnings } = opened
    return { columnCount, isBinary, warnings: this.#settings.noticesOf(warnings) }
  }

  async #fetch({ cursor, rowsMax, formats }: WorkOf<'fetch'>): Promise<Fetched> {
    const found = this.#cursors.get(cursor)
    if (found === undefined) throw new SessionError('34000', 'the result was closed')
    const fetched = await found.fetch(rowsMax, formats)
    if (fetched.isAtEnd && fetched.rows < rowsMax) this.#drop(cursor)
    return fetched
  }

  #drop(cursor: number): void {
    this.#cursors.delete(cursor)
    if (this.#cursors.size === 0) this.#keepAliveTimer?.cancel()
  }

  /** Keeps results open while their client pauses. */
  #keepAlive(): void {
    this.#keepAliveTimer?.cancel()
    this.#keepAliveTimer = this.#deps.inspection.clock.setTimer(KEEP_ALIVE_MS, () => {
      for (const cursor of this.#cursors.values()) cursor.keepAlive?.()
      this.#keepAlive()
    })
  }

  async #begin(access: 'read' | 'write'): Promise<void> {
    const request = {
      ...this.#request('BEGIN', []),
      access,
      hints: this.#settings.strictHintOf(''),
    }
    this.#transaction = await MeshTransaction.begin(this.#send, request, this.#closed.signal)
  }

  async #end(step: 'commit' | 'rollback'): Promise<void> {
    const transaction = this.#transaction
    if (step === 'commit') await this.#holdCursors()
    this.#transaction = null
    const ending = transaction?.end(step, this.#request(step.toUpperCase(), []))
    this.#ending = Promise.allSettled([ending])
    await ending
  }

  /** Returns the signal that cancels the statement that starts now. */
  #nextSignal(): AbortSignal {
    this.#running = new AbortController()
    return AbortSignal.any([this.#closed.signal, this.#running.signal])
  }

  /**
   * Runs a statement. `ask` can wrap it, for example to describe it instead. `hinted` is the
   * client's text with the hints, if the statement was derived from it.
   */
  async #run(
    sql: string,
    values: readonly QueryValue[],
    {
      ask = (asked) => asked,
      hinted = sql,
    }: { ask?: (sql: string) => string; hinted?: string } = {},
  ): Promise<QueryResponse> {
    const signal = this.#nextSignal()
    if (this.#locks.hasLocks) await this.#locks.confirm(signal)
    const plan = await this.#catalog.plan(sql)
    const parameters = withLists(values, plan)
    try {
      if (plan.kind === 'catalog')
        return await this.#catalog.query(ask(plan.sql), parameters, signal)
      const request = this.#request(ask(plan.sql), parameters)
      const strict = this.#settings.strictHintOf(hinted)
      if (this.#transaction === null)
        return await this.#send(
          { ...request, hints: { ...this.#settings.hintsOf(hinted), ...strict } },
          signal,
        )
      await this.#holdCursors()
      return await this.#transaction.execute({ ...request, hints: strict }, signal)
    } catch (error) {
      throw withClientPosition(error, plan)
    }
  }

  /** Buffers all open results, because a transaction runs one statement at a time. */
  async #holdCursors(): Promise<void> {
    if (this.#transaction === null) return
    for (const cursor of this.#cursors.values()) await cursor.hold?.()
  }

  readonly #send: SendRequest = (request, signal) =>
    this.#deps.inspection.query(request, signal, this.#deps.rights)

  #request(sql: string, parameters: readonly QueryValue[]): QueryRequest {
    const timeoutMs = this.#settings.statementTimeoutMs ?? TIMEOUT_MS_MAX
    const request = toRequest(sql, { database: this.#deps.login.database, parameters, timeoutMs })
    const timeZone = engineZone(this.#settings.get('TimeZone'))
    return { ...request, dividesIntegers: true, ...(timeZone === null ? {} : { timeZone }) }
  }
}

/**
 * Returns the engine's name for a time zone; null for UTC, and for offsets that no zone has.
 * `<+02>-02` is two hours ahead of UTC.
 */
function engineZone(timeZone: string): string | null {
  if (/^(?:Etc\/)?UTC$/i.test(timeZone)) return null
  const [, sign, hours] = /^<([+-])(\d\d)(?::00)?>/.exec(timeZone) ?? []
  // The `Etc/GMT` names have inverted signs.
  if (hours !== undefined) return `Etc/GMT${sign === '+' ? '-' : '+'}${Number(hours)}`
  return /^[A-Za-z][\w+/-]*$/.test(timeZone) ? timeZone : null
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
