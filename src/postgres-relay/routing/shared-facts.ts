/**
 * The facts that the sessions of one database and role share: classified statements, greetings,
 * routes, a listener and the primary's defaults. Sessions of different roles share none of these.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import type { RelayInspection } from '../inspection.ts'
import type { RoleLinks } from '../links/role-links.ts'
import { PrimaryIsolation } from '../blocks/default-isolation.ts'
import { StatementAccess } from '../statement-access.ts'
import { LeftRoutes } from './left-routes.ts'

const SHARED_MAX = 1_000

export interface SessionLogin {
  readonly inspection: RelayInspection
  readonly database: string
  /** The connections of the client's own role; absent if the session runs as the node's. */
  readonly role?: RoleLinks | undefined
}

export interface SharedFacts {
  readonly statements: StatementAccess
  /** Judges the statements of read-only clients. */
  readonly readerStatements: StatementAccess
  readonly isolation: PrimaryIsolation
  readonly leftRoutes: LeftRoutes
  /** The login of the latest session, with which the node asks its own questions. */
  role: RoleLinks | undefined
}

/** The facts by database and role, for a local engine or else for the node. */
const shared = new WeakMap<object, Map<string, SharedFacts>>()
const ofEngines = new WeakMap<PostgresEngine, StatementAccess>()

export function sharedFactsOf(login: SessionLogin): SharedFacts {
  const { inspection, database, role } = login
  const engine = inspection.engineOf(database)
  const local = engine?.kind === 'postgres' ? (engine as PostgresEngine) : null
  const known = shared.get(local ?? inspection) ?? new RecentMap<string, SharedFacts>(SHARED_MAX)
  shared.set(local ?? inspection, known)
  const key = JSON.stringify([database, role?.user])
  const facts = known.get(key) ?? createFacts(login, local)
  known.set(key, facts)
  facts.role = role?.copy()
  const { catalogEngine, hasOtherCopies } = inspection.postgresServers.ownerOf(database)
  if (catalogEngine?.kind === 'postgres' && hasOtherCopies)
    statementsAt(catalogEngine as PostgresEngine, ownerOf(login), login.inspection.clock).warmUp()
  return facts
}

function ownerOf({ inspection: { postgresServers }, database }: SessionLogin): () => Database {
  return () => postgresServers.ownerOf(database)
}

function statementsAt(
  engine: PostgresEngine,
  owner: () => Database,
  clock: Clock,
): StatementAccess {
  const known = ofEngines.get(engine) ?? new StatementAccess(() => engine, owner, clock)
  ofEngines.set(engine, known)
  return known
}

function createFacts(login: SessionLogin, local: PostgresEngine | null): SharedFacts {
  const { inspection, database, role } = login
  const [servers, owner] = [inspection.postgresServers, ownerOf(login)]
  const latest = servers.classifierOf(database, () => facts.role)
  const isOfLocal = local !== null && role === undefined
  const statements = isOfLocal
    ? statementsAt(local, owner, inspection.clock)
    : new StatementAccess(() => local ?? latest(), owner, inspection.clock)
  const facts: SharedFacts = {
    statements,
    // A statement may run on the primary, and use code there that the local replica lacks.
    readerStatements:
      local !== null
        ? new StatementAccess(
            () => (local.role === 'primary' && local.isReady() ? local : latest()),
            owner,
            inspection.clock,
          )
        : statements,
    isolation: new PrimaryIsolation(
      (sql) => servers.ask(database, sql, { role: facts.role, access: 'write' }),
      inspection.clock,
    ),
    leftRoutes: new LeftRoutes(),
    role,
  }
  return facts
}
