/**
 * Serves PostgreSQL's wire protocol, so that its clients can query the mesh by changing their host
 * and port. The database name is that of the mesh.
 */
import { createServer, type Server } from 'node:net'
import { readDirectly } from '../../base/streams/direct-socket.ts'
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import { type HostPort, writeHostPort } from '../../base/options/values.ts'
import type { PostgresInspection } from './inspection.ts'
import { isLoopback } from '../listening/client-address.ts'
import { listenAndFollow } from '../listening/follow-address.ts'
import type { LoadedTls } from '../listening/tls-files.ts'
import type { Clients } from './clients.ts'
import type { ConnectionMetrics } from './connection-metrics.ts'
import type { PostgresUsers } from './login/users.ts'
import { prepareTls, RELOADED_TLS } from './protection.ts'

/** The port is not 5432, so that a PostgreSQL server can still start on this host. */
const DEFAULT_ADDRESS = { host: '127.0.0.1', port: 7432 }

/** TCP keep-alive detects vanished client hosts within a few minutes. */
const KEEP_ALIVE_MS = 60_000

export interface PostgresServerDeps {
  readonly inspection: PostgresInspection
  /** Certificate and key; null if connections are not encrypted. */
  readonly tls: LoadedTls | null
  readonly users: PostgresUsers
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
  observer,
}: PostgresServerDeps): Promise<() => LoadedTls | null> {
  const { log } = inspection
  const { listen } = inspection.options.postgres
  checkUsers(inspection, users)
  let tlsInUse = tls
  let clients: Clients | null = null
  const load = async (): Promise<Clients> => {
    if (clients !== null) return clients
    const { Clients } = await import('./clients.ts')
    if (clients === null) {
      clients = new Clients({ inspection, users, observer })
      clients.useTls(tlsInUse)
    }
    return clients
  }
  const server = createServer(
    { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS },
    (accepted) => {
      const socket = readDirectly(accepted)
      // A client may reset its connection while the code loads. A `close` event follows.
      socket.on('error', () => undefined)
      background(
        load().then((loaded) => loaded.accept(socket)),
        () => socket.destroy(),
      )
    },
  )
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
    const closed = new Promise((resolve) => server.close(resolve))
    clients?.close()
    await closed
  })
  await listenAndFollow({
    serverName: 'PostgreSQL protocol',
    flag: '--postgres-listen',
    listen: listen === 'off' ? 'auto' : listen,
    defaultAddress: {
      ...DEFAULT_ADDRESS,
      port: inspection.formerPorts.postgres ?? DEFAULT_ADDRESS.port,
    },
    log,
    open: (wanted) => open(server, wanted),
    server,
    node: inspection,
    announce: async (bound) => {
      const address = writeHostPort(bound)
      await inspection.announcePostgres(address)
      log.info({ address }, `Serving PostgreSQL clients on ${address}`)
    },
  })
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
  if (isLoopback(host)) return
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

async function open(server: Server, address: HostPort): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  server.once('error', reject)
  server.listen(address, resolve)
  try {
    await promise
  } finally {
    server.off('error', reject)
    server.off('listening', resolve)
  }
}
