/** Makes the requests of a session from its settings, and sends them with its rights. */
import { TEMPORARY_MARK } from '../../../sql/hidden-schemas.ts'
import { toRequest } from '../../../client/request.ts'
import { SessionPositions } from '../../../client/session-positions.ts'
import { checkCarried } from '../../../databases/copies/carried-position.ts'
import { readOnlyTransactionError } from '../../../engines/engine-errors.ts'
import { isWriteForbidden } from '../../../query-protocol/core/client-rights.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { TIMEOUT_MS_MAX } from '../../../query-protocol/wire/messages.ts'
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import type { EmulationDeps } from '../../inspection.ts'
import type { SessionSettings } from '../../../postgres-protocol/settings/session-settings.ts'
import { engineZone } from '../../engine-zone.ts'

const SESSION = 'own'

export class SessionRequests {
  readonly #deps: EmulationDeps
  readonly #settings: SessionSettings
  readonly #positions = new SessionPositions()
  /** The last value of `reedbase.after` that has been taken. */
  #after = ''

  constructor(deps: EmulationDeps, settings: SessionSettings) {
    this.#deps = deps
    this.#settings = settings
  }

  /** A session reads its own writes at any consistency if the database has followers. */
  readonly send = (
    request: QueryRequest,
    signal: AbortSignal,
    rights = this.#deps.rights,
  ): Promise<QueryResponse> => {
    if (this.hasNewAfter) return this.takeAfter().then(() => this.send(request, signal, rights))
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
    return after !== '' && after !== this.#after
  }

  /** Lets all later reads see the position in `reedbase.after`. @throws MeshError */
  async takeAfter(): Promise<void> {
    const [{ inspection, login }, { after }] = [this.#deps, this.#settings]
    const position = await checkCarried(inspection.postgresServers.ownerOf(login.database), after)
    this.#positions.raise(login.database, SESSION, position)
    this.#after = after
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

  create(
    sql: string,
    parameters: readonly QueryValue[],
    timeoutMs = this.#settings.statementTimeoutMs ?? TIMEOUT_MS_MAX,
  ): QueryRequest {
    const marked = /pg_temp_[0-9a-f]{16}/.test(sql) ? sql + TEMPORARY_MARK : sql
    const request = toRequest(marked, {
      database: this.#deps.login.database,
      parameters,
      timeoutMs,
    })
    const timeZone = engineZone(this.#settings.get('TimeZone'))
    const dividesIntegers = this.#settings.get('reedbase.dialect') !== 'duckdb'
    return {
      ...request,
      connection: this,
      dividesIntegers,
      lockTimeoutMs: this.#settings.lockTimeoutMs ?? undefined,
      ...(timeZone === null ? {} : { timeZone }),
    }
  }
}
