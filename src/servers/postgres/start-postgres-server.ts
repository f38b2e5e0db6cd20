/**
 * Serves PostgreSQL's wire protocol, so that its clients can query the mesh by changing their host
 * and port. The database name is that of the mesh.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import type { PostgresInspection } from './inspection.ts'
import { isLoopback } from '../../base/net/loopback.ts'
import type { LoadedTls } from '../listening/tls-files.ts'
import type { Clients } from './clients.ts'
import type { ConnectionMetrics } from './connection-metrics.ts'
import { Listeners } from './listeners.ts'
import type { PostgresUsers } from './login/users.ts'
import { prepareTls, RELOADED_TLS } from './protection.ts'

export interface PostgresServerDeps {
  readonly inspection: PostgresInspection
  /** Certificate and key; null if connections are not encrypted. */
  readonly tls: LoadedTls | null
  readonly users: PostgresUsers
  /** Null if the system recognizes the node's own user. */
  readonly ownerSecret: string | null
  readonly observer: ConnectionMetrics
}

/**
 * Returns a function that gives the certificate in use, which a reload may replace.
 * @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE, ERR_POSTGRES_UNPROTECTED
 */
export async function startPostgresServer({
  inspection,
  tls,
  users,
  ownerSecret,
  observer,
}: PostgresServerDeps): Promise<() => LoadedTls | null> {
  const { log } = inspection
  const { listen, sharePort } = inspection.options.postgres
  checkUsers(inspection, users)
  let tlsInUse = tls
  let clients: Clients | null = null
  const load = async (): Promise<Clients> => {
    if (clients !== null) return clients
    const { Clients } = await import('./clients.ts')
    if (clients === null) {
      clients = new Clients({ inspection, users, ownerSecret, observer })
      clients.useTls(tlsInUse)
    }
    return clients
  }
  const listeners = new Listeners(inspection, (socket, isUnix) =>
    background(
      load().then((loaded) => loaded.accept(socket, isUnix)),
      () => socket.destroy(),
    ),
  )
  if (sharePort) {
    // The first clients of a node that joins a busy port must not wait for its code.
    await load()
    inspection.beforeLeave(async (boundMs) => {
      await listeners.stop()
      log.info({ boundMs }, 'The node takes no new PostgreSQL clients, and serves its open ones')
      await waitAtMost(inspection.clock, boundMs, listeners.untilUnused())
    })
  }
  inspection.onDrain(async (boundMs) => await clients?.drain(boundMs))
  inspection.onReload(RELOADED_TLS, (options) =>
    prepareTls({ ...options, postgres: { ...options.postgres, listen } }, tlsInUse, {
      log,
      apply: (next) => {
        tlsInUse = next
        clients?.useTls(next)
      },
    }),
  )
  inspection.onClose('PostgreSQL protocol', async () => {
    await listeners.stop()
    clients?.close()
    await listeners.untilUnused()
  })
  await listeners.open()
  return () => tlsInUse
}

/**
 * Refuses to listen beyond loopback without users, unless peers may supply them, or a server checks
 * its own roles.
 */
function checkUsers(inspection: PostgresInspection, { isEmpty }: PostgresUsers): void {
  const { postgres, seeds, join, databases } = inspection.options
  const isAlone = seeds.length === 0 && join === null
  if (!isEmpty || !isAlone || typeof postgres.listen !== 'object') return
  const { host } = postgres.listen
  if (isLoopback(host) || inspection.postgresClients.lookup.hasServerRoles) return
  if (databases.some(({ name }) => inspection.postgresServers.hasServerRoles(name))) return
  throw new MeshError(
    'ERR_POSTGRES_UNPROTECTED',
    `PostgreSQL clients cannot be served on ${host}, which other hosts can reach, without users`,
    {
      nextStep: 'Add the first user with rdb users:add, or listen on 127.0.0.1.',
      details: { host },
    },
  )
}
