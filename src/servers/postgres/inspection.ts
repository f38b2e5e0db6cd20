/** What the PostgreSQL server and its sessions need from the running node. */
import type { Configured } from '../../base/options/reload.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { FollowedSession, RelayedSession } from '../../queries/log/relayed-queries.ts'
import type { EventView } from '../../monitoring/events/views.ts'
import type { NodeInspection } from '../../monitoring/inspection.ts'
import type { ServerInspection } from '../inspection.ts'
import type { ServerTargets } from './links/server-targets.ts'
import type { TlsOptions } from './protection.ts'

interface Options extends TlsOptions {
  /** Only their presence is read: a node that joins others may get its users from them. */
  readonly seeds: readonly unknown[]
  readonly join: unknown
}

export interface PostgresInspection
  extends ServerInspection, Configured<Options>, Pick<NodeInspection, 'engineProcesses'> {
  /** Connections to PostgreSQL servers of the mesh, for sessions that speak the protocol. */
  readonly postgresServers: ServerTargets
  /** The local engine of a database. */
  engineOf(database: string): QueryEngine | undefined
  /** Adds the statements of a PostgreSQL client's session to the queries. */
  followRelayed(session: RelayedSession): FollowedSession
  /** Logs the event and tells everybody who follows the events of this node. */
  publish(event: EventView): void
  /** Adds the address for PostgreSQL clients to the status and to the runtime file. */
  announcePostgres(address: string): Promise<void>
}
