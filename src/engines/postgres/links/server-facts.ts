/** Reads what a new login to a database would get, so that no session gets older defaults. */
import type { ServerWatch } from '../server-watch.ts'

/**
 * A pooler may know the database by another name. Before PostgreSQL 17 the catalog has no
 * `dathasloginevt`, so that the outer column stands in.
 */
const QUERY = `SELECT
  (SELECT pg_catalog.sum(pg_catalog.hashtextextended(setting::text, 0)) FROM pg_catalog.pg_db_role_setting AS setting WHERE setdatabase IN (0, own.oid)),
  pg_catalog.pg_conf_load_time(),
  own.dathasloginevt
FROM (SELECT false AS dathasloginevt) AS older, LATERAL (
  SELECT oid, dathasloginevt FROM pg_catalog.pg_database WHERE datname IN ($1, pg_catalog.current_database())
  ORDER BY datname = $1 DESC LIMIT 1) AS own`
/** Callers wait this long for the watch, and then go by the reading before. */
const ANSWER_MS = 1_000
/** Beyond so many logins in a second, they share a reading of this age. */
const MANY_LOGINS = 50
const SHARED_MS = 50

export interface ServerFacts {
  /** Changes with `ALTER DATABASE … SET` and `ALTER ROLE … SET`. */
  readonly settings: string
  /** Changes when the server reloads its configuration. */
  readonly loadedAt: string
  readonly hasLoginTriggers: boolean
}

type Query = (sql: string) => ReturnType<ServerWatch['query']>

export class ServerFactsReader {
  readonly #query: Query
  readonly #onFacts: (facts: ServerFacts) => void
  /** When the latest question that has ended was asked. */
  #askedMs = -Infinity
  #logins = { count: 0, untilMs: 0 }
  /** The question under way, and the end of the wait for it. */
  #asking: Promise<void> | null = null

  constructor(query: Query, onFacts: (facts: ServerFacts) => void) {
    this.#query = query
    this.#onFacts = onFacts
  }

  /** Counts a login, and returns how old its facts may be. */
  ageForLogin(nowMs: number): number {
    if (nowMs >= this.#logins.untilMs) this.#logins = { count: 0, untilMs: nowMs + 1_000 }
    return ++this.#logins.count > MANY_LOGINS ? SHARED_MS : 0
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
    const answered = this.#query(QUERY).then((rows) => {
      this.#asking = null
      this.#askedMs = askedMs
      const [settings, loadedAt, triggers] = rows?.[0] ?? []
      if (loadedAt === undefined) return
      this.#onFacts({
        settings: settings ?? '',
        loadedAt: loadedAt ?? '',
        hasLoginTriggers: triggers === 't',
      })
    })
    await Promise.race([answered, tooLate])
    clearTimeout(timer)
  }
}
