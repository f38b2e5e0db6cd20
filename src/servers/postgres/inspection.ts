/** The view of the running node that the PostgreSQL server and its sessions need. */
import type { Configured } from '../../base/options/reload.ts'
import type { ClientServices } from './open-client-services.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { FollowedSession, RelayedSession } from '../../queries/log/relayed-queries.ts'
import type { EventView } from '../../monitoring/events/views.ts'
import type { NodeInspection } from '../../monitoring/inspection.ts'
import type { ServerInspection } from '../inspection.ts'
import type { AdvisoryLocks } from './stand-in/advisory-locks/open-advisory-locks.ts'
import type { ServerTargets } from './relay/links/server-targets.ts'
import type { TlsOptions } from './protection.ts'
import type { Pauses } from '../../databases/pauses/pauses.ts'
import type { SteeredClient } from './steering/local-steering.ts'

interface Options extends TlsOptions {
  /** The server only checks whether seeds or `join` are set: peers may then supply the users. */
  readonly seeds: readonly unknown[]
  readonly join: unknown
  readonly databases: ReadonlyArray<{ readonly name: string }>
}

export interface PostgresInspection
  extends
    ServerInspection,
    Configured<Options>,
    Pick<NodeInspection, 'engineProcesses' | 'dataDir'> {
  /** Connections to PostgreSQL servers of the mesh, for sessions that speak the protocol. */
  readonly postgresServers: ServerTargets
  readonly postgresClients: ClientServices
  readonly pauses: Pick<Pauses, 'has' | 'wait' | 'onResume'>
  /** The clients that operators see. */
  readonly listedClients: Set<SteeredClient>
  readonly advisoryLocks: Pick<AdvisoryLocks, 'linkFor'>
  /** Returns the local engine of a database. */
  engineOf(database: string): QueryEngine | undefined
  /** Records the statements of a relayed session as queries of this node. */
  followRelayed(session: RelayedSession): FollowedSession
  /** Logs the event and reports it to the node's subscribers. */
  publish(event: EventView): void
  /** Adds the address for PostgreSQL clients to the status and to the runtime file. */
  announcePostgres(address: string): Promise<void>
  /** A stopping node stays a member until `serveOn` resolves, which it does within `boundMs`. */
  beforeLeave(serveOn: (boundMs: number) => Promise<void>): void
}
