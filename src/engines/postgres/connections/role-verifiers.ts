/** Reads the SCRAM verifiers of the server's roles, for clients that log in by SCRAM at a node. */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { codeOf } from '../error-fields.ts'
import type { ServerWatch } from '../server-watch.ts'
import type { ConnectionTarget } from './connection-target.ts'
import { MeshClient, roleConfig } from './mesh-client.ts'
import { cut } from './query-run.ts'

/** Finds a catalog with verifiers that the node's role may read. */
const SOURCE_QUERY = `SELECT CASE
  WHEN pg_catalog.has_column_privilege('pg_catalog.pg_authid', 'rolname', 'SELECT')
    AND pg_catalog.has_column_privilege('pg_catalog.pg_authid', 'rolpassword', 'SELECT') THEN 'pg_authid'
  WHEN pg_catalog.has_table_privilege('pg_catalog.pg_shadow', 'SELECT') THEN 'pg_shadow' END`
const VERIFIER_QUERIES: Readonly<Record<string, string>> = {
  pg_authid: 'SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = $1::pg_catalog.name',
  pg_shadow: 'SELECT passwd FROM pg_catalog.pg_shadow WHERE usename = $1::pg_catalog.name',
}
/** Logins of a role share one look at `pg_hba.conf` and the node's rights for this long. */
const CACHED_MS = 1_000
const CACHED_MAX = 1_000

interface Known {
  /** Infinity until the server has answered. */
  untilMs: number
  /** The query for the role's verifier; null if the role cannot log in by its keys. */
  readonly query: Promise<string | null>
}

export class RoleVerifiers {
  readonly #target: ConnectionTarget
  readonly #query: ServerWatch['query']
  readonly #known = new RecentMap<string, Known>(CACHED_MAX)

  constructor(target: ConnectionTarget, query: ServerWatch['query']) {
    this.#target = target
    this.#query = query
  }

  /**
   * Returns the role's stored password; empty if there is no such role, or it has none. Null: the
   * node may not read it, or the server checks this role in another way than SCRAM.
   */
  async find(user: string): Promise<string | null> {
    if (this.#target.roles !== 'server') return null
    let known = this.#known.get(user)
    if (known === undefined || known.untilMs < performance.now()) {
      known = { untilMs: Infinity, query: this.#queryFor(user) }
      this.#known.set(user, known)
    }
    const query = await known.query
    known.untilMs = Math.min(known.untilMs, performance.now() + CACHED_MS)
    const rows = query === null ? null : await this.#query(query, [user])
    return rows === null ? null : (rows[0]?.[0] ?? '')
  }

  async #queryFor(user: string): Promise<string | null> {
    const query = VERIFIER_QUERIES[(await this.#query(SOURCE_QUERY, []))?.[0]?.[0] ?? '']
    return query !== undefined && (await this.#asksForScram(user)) ? query : null
  }

  /** Begins a login without a password, as psql does, to see which method the server asks for. */
  async #asksForScram(user: string): Promise<boolean> {
    const client = new MeshClient(
      roleConfig(this.#target, { user, password: null, mayBeTrusted: false }),
    )
    const { promise, resolve } = Promise.withResolvers<boolean>()
    client.on('error', () => resolve(false))
    client.connection.once('authenticationSASL', () => resolve(true))
    client.connect().then(
      () => resolve(false),
      // A server that is too full to say must not make the client show its password.
      (error: unknown) => resolve(codeOf(error).startsWith('53')),
    )
    return await promise.finally(() => cut(client))
  }
}
