/** Reads what a new login to a database would get, so that no session gets older defaults. */
import { systemClock } from '../../../base/time/system-clock.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import type { ServerWatch } from '../server-watch.ts'

/**
 * A pooler may know the database by another name. Before PostgreSQL 17 the catalog has no
 * `dathasloginevt`, so that the outer column stands in.
 */
const QUERY = `SELECT
  (SELECT pg_catalog.sum(pg_catalog.hashtextextended(setting::text, 0)) FROM pg_catalog.pg_db_role_setting AS setting WHERE setdatabase IN (0, own.oid)),
  pg_catalog.pg_conf_load_time(),
  own.dathasloginevt,
  (SELECT pg_catalog.encode(pg_catalog.convert_to(pg_catalog.json_agg(pg_catalog.json_build_array(
      CASE WHEN setrole <> 0 THEN pg_catalog.pg_get_userbyid(setrole) END, entry) ORDER BY setrole, setdatabase)::text, 'UTF8'), 'hex')
    FROM pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) AS entry
    WHERE setdatabase IN (0, own.oid) AND entry ILIKE 'reedbase.%')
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
  /** The `reedbase.…` settings of roles and of the database, the strongest last. */
  readonly meshSettings: readonly RoleSetting[]
}

/** An entry `name=value` with its role; null if it holds for all. */
type RoleSetting = readonly [role: string | null, entry: string]

/** Returns the `reedbase.…` settings that a login as the role begins with. */
export function meshSettingsOf(
  settings: readonly RoleSetting[],
  user: string | undefined,
): Record<string, string> {
  const own = settings.filter(([role]) => role === null || role === user)
  return Object.fromEntries(
    own.map(([, entry]) => {
      const equals = entry.indexOf('=')
      return [entry.slice(0, equals).toLowerCase(), entry.slice(equals + 1)]
    }),
  )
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
    const answered = this.#query(QUERY).then((rows) => {
      this.#asking = null
      this.#askedMs = askedMs
      const [settings, loadedAt, triggers, mesh] = rows?.[0] ?? []
      if (loadedAt === undefined) return
      this.#onFacts({
        settings: settings ?? '',
        loadedAt: loadedAt ?? '',
        hasLoginTriggers: triggers === 't',
        meshSettings: mesh
          ? (JSON.parse(Buffer.from(mesh, 'hex').toString()) as RoleSetting[])
          : [],
      })
    })
    await waitAtMost(systemClock, ANSWER_MS, answered)
  }
}
