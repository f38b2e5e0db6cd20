/** The view of the running node that the relay needs. */
import type { Pauses } from '../databases/pauses/pauses.ts'
import type { QueryEngine } from '../engines/engine.ts'
import type { EventView } from '../monitoring/events/views.ts'
import type { NodeInspection } from '../monitoring/inspection.ts'
import type { SessionDeps } from '../postgres-protocol/session.ts'
import type { FollowedSession, RelayedSession } from '../queries/log/relayed-queries.ts'
import type { RoleLinks } from './links/role-links.ts'
import type { ServerTargets } from './links/server-targets.ts'

/** The session of another client, at any node. */
export interface SignalTarget {
  /** The role of its login; null if it runs as the node's. */
  readonly role: string | null
  /** Cancels its statement, or ends it. Returns false if it has gone. @throws MeshError */
  signal(ends: boolean): Promise<boolean>
}

export interface RelayInspection extends Pick<NodeInspection, 'peerId' | 'name' | 'clock'> {
  /** Connections to PostgreSQL servers of the mesh. */
  readonly postgresServers: ServerTargets
  readonly postgresClients: {
    readonly cancels: { find(database: string, processId: number): Promise<SignalTarget | null> }
    readonly codeVersions: { at(database: string, peerId: string): Promise<string | null> }
  }
  readonly pauses: Pick<Pauses, 'has' | 'wait' | 'versionOf'>
  /** Returns the local engine of a database. */
  engineOf(database: string): QueryEngine | undefined
  /** Records the statements of a relayed session as queries of this node. */
  followRelayed(session: RelayedSession): FollowedSession
  /** Logs the event and reports it to the node's subscribers. */
  publish(event: EventView): void
}

export interface RelayDeps extends SessionDeps {
  /** The connections of the client's own role, if a server has checked its login. */
  readonly role?: RoleLinks | undefined
  readonly inspection: RelayInspection
}
