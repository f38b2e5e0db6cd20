/** Makes the requests of a session from its settings, and sends them with its rights. */
import { refuseHiddenSchemas, TEMPORARY_MARK } from '../../../sql/hidden-schemas.ts'
import { toRequest } from '../../../client/request.ts'
import { SessionPositions } from '../../../client/session-positions.ts'
import { checkCarried } from '../../../databases/copies/carried-position.ts'
import type { Database } from '../../../databases/database.ts'
import { readOnlyTransactionError } from '../../../engines/engine-errors.ts'
import { isWriteForbidden } from '../../../query-protocol/core/client-rights.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { TIMEOUT_MS_MAX } from '../../../query-protocol/wire/messages.ts'
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import type { EmulationDeps } from '../../inspection.ts'
import type { SessionSettings } from '../../../postgres-protocol/settings/session-settings.ts'
import { type ListedObjects, textRows } from '../../catalog/engine-objects.ts'
import { engineZone } from '../../engine-zone.ts'
import { ClientStatement } from './client-statement.ts'

const SESSION = 'own'

export class SessionRequests {
  readonly statement = new ClientStatement()
  readonly #deps: EmulationDeps
  readonly #settings: SessionSettings
  readonly #isOwnSchema: (schema: string) => boolean
  readonly #positions = new SessionPositions()
  /** The last value of `reedbase.after` that has been taken, and the primary's history then. */
  #taken = { after: '', history: '' }

  constructor(
    deps: EmulationDeps,
    settings: SessionSettings,
    isOwnSchema: (schema: string) => boolean,
  ) {
    this.#isOwnSchema = isOwnSchema
    this.#deps = deps
    this.#settings = settings
  }

  /** A session reads its own writes at any consistency if the database has followers. */
  readonly send = (
    request: QueryRequest,
    signal: AbortSignal,
    rights = this.#deps.rights,
  ): Promise<QueryResponse> => {
    if (this.hasNewAfter)
      return this.takeAfter(signal).then(() => this.send(request, signal, rights))
    const { inspection } = this.#deps
    const { isReplicated } = inspection.postgresServers.ownerOf(request.database)
    const send = (asked: QueryRequest): Promise<QueryResponse> =>
      inspection.query(asked, signal, rights)
    return isReplicated ? this.#positions.send(request, send, SESSION) : send(request)
  }

  get position(): string {
    return this.#positions.of(this.#deps.login.database, SESSION)
  }

  get hasNewAfter(): boolean {
    const { after } = this.#settings
    return after !== '' && after !== this.#taken.after
  }

  /** Whether the value has been taken before a failover, and so needs a new verdict. */
  get hasDoubtedAfter(): boolean {
    return this.#settings.after !== '' && this.#owner.reads.history !== this.#taken.history
  }

  get #owner(): Database {
    return this.#deps.inspection.postgresServers.ownerOf(this.#deps.login.database)
  }

  /** Lets all later reads see the position in `reedbase.after`. @throws MeshError */
  async takeAfter(signal: AbortSignal): Promise<void> {
    const [{ inspection, login }, { after }] = [this.#deps, this.#settings]
    const { history } = this.#owner.reads
    const position = await checkCarried(this.#owner, after, { clock: inspection.clock, signal })
    this.#positions.raise(login.database, SESSION, position)
    this.#taken = { after, history }
  }

  /**
   * Sends a query outside of the engine's transactions. A read-only session gives up its right to
   * write, so that a read that turns out to write is refused.
   */
  async sendAlone(request: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    if (!this.#settings.asksReadOnly) return await this.send(request, signal)
    const { login, rights } = this.#deps
    const reader = { client: login.user, databases: 'all', ...rights, writes: false } as const
    try {
      return await this.send(request, signal, reader)
    } catch (error) {
      if (!isWriteForbidden(error, reader)) throw error
      throw readOnlyTransactionError({ started: 'no' }, error)
    }
  }

  /**
   * Returns a function that runs the node's queries for a statement, with the consistency that the
   * statement must have. Null if that is no more than the node's default.
   */
  readerFor(
    sql: string,
    signal: () => AbortSignal,
  ): ((query: string) => Promise<ListedObjects>) | null {
    const { consistency = null, maxStalenessMs = null } = this.#settings.hintsOf(sql)
    const hasLevel = consistency !== null || maxStalenessMs !== null
    if (!hasLevel && this.#settings.after === '') return null
    const hints = hasLevel ? { consistency, maxStalenessMs } : {}
    return async (query) =>
      await textRows(
        await this.send({ ...this.create(query, []), hints, isOfNode: true }, signal(), null),
      )
  }

  create(
    sql: string,
    parameters: readonly QueryValue[],
    timeoutMs = this.#settings.statementTimeoutMs ?? TIMEOUT_MS_MAX,
  ): QueryRequest {
    // The translation may have decoded a name, so check the text that the engine gets.
    if (/pg_temp_[0-9a-f]{16}|reedbase:temporary/.test(sql))
      refuseHiddenSchemas(sql, this.#isOwnSchema)
    const request = toRequest(/pg_temp_[0-9a-f]{16}/.test(sql) ? sql + TEMPORARY_MARK : sql, {
      database: this.#deps.login.database,
      parameters,
      timeoutMs,
    })
    const timeZone = engineZone(this.#settings.get('TimeZone'))
    const dividesIntegers = this.#settings.get('reedbase.dialect') !== 'duckdb'
    return {
      ...request,
      ...this.statement.originOf(sql),
      isTranslated: true,
      dividesIntegers,
      lockTimeoutMs: this.#settings.lockTimeoutMs ?? undefined,
      ...(timeZone === null ? {} : { timeZone }),
    }
  }
}
