/** The view of the running node that the PostgreSQL server and its sessions need. */
import type { Configured } from '../../base/options/reload.ts'
import type { ClientServices } from './open-client-services.ts'
import type { TransportOptions } from '../../mesh/transport/options.ts'
import type { NodeInspection } from '../../monitoring/inspection.ts'
import type { EmulationInspection } from '../../postgres-emulation/inspection.ts'
import type { RelayInspection } from '../../postgres-relay/inspection.ts'
import type { ServerInspection } from '../inspection.ts'
import type { TlsOptions } from './protection.ts'
import type { SteeredClient } from './steering/local-steering.ts'

interface Options extends TlsOptions, Pick<TransportOptions, 'advertise'> {
  /** The server only checks whether seeds or `join` are set: peers may then supply the users. */
  readonly seeds: readonly unknown[]
  readonly join: unknown
  readonly databases: ReadonlyArray<{ readonly name: string }>
}

export interface PostgresInspection
  extends
    ServerInspection,
    Configured<Options>,
    RelayInspection,
    Omit<EmulationInspection, 'postgresServers'>,
    Pick<NodeInspection, 'dataDir'> {
  readonly postgresClients: ClientServices
  /** The clients that operators see. */
  readonly listedClients: Set<SteeredClient>
  /** Adds the address for PostgreSQL clients to the status and to the runtime file. */
  announcePostgres(address: string): Promise<void>
  /** A stopping node stays a member until `serveOn` resolves, which it does within `boundMs`. */
  beforeLeave(serveOn: (boundMs: number) => Promise<void>): void
}
