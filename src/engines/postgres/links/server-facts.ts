/** Reads what the pool must know of its server: the room for connections, and what a login gets. */
import type { ServerWatch } from '../server-watch.ts'

const QUERY = `SELECT
  pg_catalog.current_setting('max_connections')::int - pg_catalog.current_setting('superuser_reserved_connections')::int
    - COALESCE(pg_catalog.current_setting('reserved_connections', true)::int, 0),
  (SELECT pg_catalog.sum(pg_catalog.pg_stat_get_db_numbackends(oid)) FROM pg_catalog.pg_database),
  NULLIF(datconnlimit, -1),
  (SELECT pg_catalog.sum(pg_catalog.hashtextextended(setting::text, 0)) FROM pg_catalog.pg_db_role_setting AS setting WHERE setdatabase IN (0, own.oid)),
  pg_catalog.pg_conf_load_time(),
  EXISTS (SELECT FROM pg_catalog.pg_event_trigger WHERE evtevent = 'login' AND evtenabled <> 'D')
FROM pg_catalog.pg_database AS own WHERE datname = pg_catalog.current_database()`
/** Callers wait this long for the watch, and then go by the reading before. */
const ANSWER_MS = 1_000

export interface ServerFacts {
  /** Connections that the server allows ordinary roles, and those that it has, in all databases. */
  readonly connectionsMax: number
  readonly connections: number
  readonly databaseConnectionsMax: number
  /** Changes with `ALTER DATABASE … SET` and `ALTER ROLE … SET`. */
  readonly settings: string
  /** Changes when the server reloads its configuration. */
  readonly loadedAt: string
  readonly hasLoginTriggers: boolean
}

export class ServerFactsReader {
  readonly #query: ServerWatch['query']
  readonly #onFacts: (facts: ServerFacts) => void
  /** When the latest question that has ended was asked. */
  #askedMs = -Infinity
  /** The question under way, and the end of the wait for it. */
  #asking: Promise<void> | null = null

  constructor(query: ServerWatch['query'], onFacts: (facts: ServerFacts) => void) {
    this.#query = query
    this.#onFacts = onFacts
  }

  /** Whether the facts were read at that time or later, as far as the server answers. */
  isReadSince(sinceMs: number): boolean {
    return this.#askedMs >= sinceMs
  }

  /** Resolves once the facts are as new as that time. Concurrent callers share a question. */
  async readSince(sinceMs: number): Promise<void> {
    // The question under way may be older.
    await this.#asking
    if (!this.isReadSince(sinceMs)) await (this.#asking ??= this.#ask())
  }

  async #ask(): Promise<void> {
    const askedMs = performance.now()
    const { promise: tooLate, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, ANSWER_MS)
    const answered = this.#query(QUERY, []).then((rows) => {
      this.#asking = null
      this.#askedMs = askedMs
      const [max, connections, databaseMax, settings, loadedAt, triggers] = rows?.[0] ?? []
      if (max === undefined) return
      this.#onFacts({
        connectionsMax: Number(max),
        connections: Number(connections),
        databaseConnectionsMax: Number(databaseMax ?? Infinity),
        settings: settings ?? '',
        loadedAt: loadedAt ?? '',
        hasLoginTriggers: triggers === 't',
      })
    })
    await Promise.race([answered, tooLate])
    clearTimeout(timer)
  }
}
