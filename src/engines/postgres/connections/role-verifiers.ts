/** Reads what the server checks when a role logs in, for clients that log in by SCRAM at a node. */
import { hash } from 'node:crypto'
import { RecentMap } from '../../../base/core/recent-map.ts'
import { codeOf } from '../error-fields.ts'
import type { ServerWatch } from '../server-watch.ts'
import type { ConnectionTarget } from './connection-target.ts'
import { MeshClient, roleConfig } from './mesh-client.ts'
import { cut } from './query-run.ts'
import { MeshError } from '../../../base/errors.ts'
import { stopAtChallenge } from './scram-client.ts'
import type { Semaphore } from '../../../base/semaphore.ts'

/** Finds a catalog with verifiers that the node's role may read. */
const SOURCE_QUERY = `SELECT CASE
  WHEN pg_catalog.has_column_privilege('pg_catalog.pg_authid', 'rolname', 'SELECT')
    AND pg_catalog.has_column_privilege('pg_catalog.pg_authid', 'rolpassword', 'SELECT') THEN 'pg_authid'
  WHEN pg_catalog.has_table_privilege('pg_catalog.pg_shadow', 'SELECT') THEN 'pg_shadow' END`
const VERIFIERS: Readonly<Record<string, string>> = {
  pg_authid: 'SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = $1::pg_catalog.name',
  pg_shadow: 'SELECT passwd FROM pg_catalog.pg_shadow WHERE usename = $1::pg_catalog.name',
}
/**
 * The version of all that chooses a line of `pg_hba.conf`, and the role's OID and limits if it may
 * connect now.
 */
const TERMS = `pg_catalog.concat(pg_catalog.pg_conf_load_time(), ' ',
    (SELECT pg_catalog.sum(pg_catalog.hashtextextended(member || ' ' || roleid::pg_catalog.regrole, 0)) FROM pg_catalog.pg_auth_members)),
  (SELECT pg_catalog.concat_ws(' ', role.oid, rolsuper, rolconnlimit, datconnlimit)
    FROM pg_catalog.pg_roles AS role, pg_catalog.pg_database AS own
    WHERE rolname = $1::pg_catalog.name AND datname = $2::pg_catalog.name AND rolcanlogin AND datallowconn
      AND (rolvaliduntil > pg_catalog.now()) IS NOT FALSE
      AND pg_catalog.has_database_privilege(role.oid, own.oid, 'CONNECT'))`
/** Age of an answer that has no version: a pooler's, or that the node may read no verifier. */
const UNVERSIONED_MS = 1_000
const ROLES_MAX = 10_000

type Row = ReadonlyArray<string | null>
type Source = (user: string) => Promise<Row | undefined>

export interface RoleVerifiersDeps {
  readonly target: ConnectionTarget
  readonly probes: Semaphore
  /** The places where the node's role may have the grant, which holds for one database. */
  readonly queries: ReadonlyArray<ServerWatch['query']>
  readonly pool: { readonly isDirect: boolean; readonly names: { readonly database: string } }
}

export class RoleVerifiers {
  readonly #deps: RoleVerifiersDeps
  #source: Promise<Source | null> | null = null
  #sourceMs = 0
  readonly #methods = new RecentMap<string, { version: string; fits: Promise<boolean | null> }>(
    ROLES_MAX,
  )

  constructor(deps: RoleVerifiersDeps) {
    this.#deps = deps
  }

  /**
   * Returns the role's stored password; empty if there is no such role, or it has none. Null: the
   * node may not read it, or a login is checked against something else.
   */
  async find(user: string): Promise<string | null> {
    const [stored, rules] = (await this.#read(user)) ?? []
    if (stored === undefined) return null
    const verifier = stored ?? ''
    const period = Math.floor(performance.now() / UNVERSIONED_MS)
    const version = `${verifier} ${this.#deps.pool.isDirect ? rules : period}`
    let method = this.#methods.get(user)
    if (method?.version !== version)
      method = { version, fits: this.#deps.probes.run(() => this.#asksFor(user, verifier)) }
    this.#methods.set(user, method)
    const fits = await method.fits
    if (fits === null) this.#methods.delete(user)
    // A server that is too full to say must not make the client show its password.
    return fits === false ? null : verifier
  }

  /** Identifies all that the server would check at the role's login. Null: ask it by a login. */
  async termsOf(user: string): Promise<string | null> {
    const row = this.#deps.pool.isDirect ? await this.#read(user) : undefined
    return row === undefined || row.includes(null) ? null : hash('sha256', row.join('\0'))
  }

  async #read(user: string): Promise<Row | undefined> {
    const row = await (await (this.#source ??= this.#findSource()))?.(user)
    if (row !== undefined || performance.now() - this.#sourceMs < UNVERSIONED_MS) return row
    return await (
      await (this.#source = this.#findSource())
    )?.(user)
  }

  async #findSource(): Promise<Source | null> {
    const { queries, pool } = this.#deps
    this.#sourceMs = performance.now()
    for (const query of queries) {
      const verifier = VERIFIERS[(await query(SOURCE_QUERY, []))?.[0]?.[0] ?? '']
      if (verifier === undefined) continue
      const sql = `SELECT (${verifier}), ${TERMS}`
      return async (user) => (await query(sql, [user, pool.names.database]))?.[0]
    }
    return null
  }

  /**
   * Begins a login, and leaves before the proof. Returns whether the server asks for SCRAM with the
   * verifier's salt, which a pooler may not; null if it cannot say.
   */
  async #asksFor(user: string, verifier: string): Promise<boolean | null> {
    const client = new MeshClient(
      roleConfig(this.#deps.target, { user, password: null, mayBeTrusted: false }),
    )
    const { promise, resolve } = Promise.withResolvers<boolean | null>()
    const fail = (error: unknown): void =>
      resolve(error instanceof MeshError || /^(?:28|08P01)/.test(codeOf(error)) ? false : null)
    client.on('error', fail)
    stopAtChallenge(client, ({ salt, iterations }) => {
      const [, start] = /^SCRAM-SHA-256\$([^$]*)/.exec(verifier) ?? []
      resolve(start === undefined || start === `${iterations}:${salt}`)
    })
    client.connect().then(() => resolve(false), fail)
    return await promise.finally(() => cut(client))
  }
}
