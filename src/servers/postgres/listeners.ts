/** The TCP port and the Unix socket at which PostgreSQL clients connect. */
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { canTellUsers, loadUnixOwners } from '../../base/callers/own-user.ts'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { MeshError } from '../../base/errors.ts'
import { type HostPort, writeHostPort } from '../../base/options/values.ts'
import { readDirectly } from '../../base/streams/direct-socket.ts'
import { guardServer } from '../../base/streams/guarded-events.ts'
import { listenAndFollow } from '../listening/follow-address.ts'
import type { PostgresInspection } from './inspection.ts'
import { UnixSocket } from './unix-socket.ts'

/** The port is not 5432, so that a PostgreSQL server can still start on this host. */
const DEFAULT_ADDRESS = { host: '127.0.0.1', port: 7432 }

/** TCP keep-alive detects vanished client hosts within a few minutes. */
const KEEP_ALIVE_MS = 60_000

/** More than the connections that the kernel keeps waiting for a port. */
const LAST_ACCEPTS_MAX = 1_000

type Accept = (socket: Socket, isUnix: boolean) => void

export class Listeners {
  readonly #inspection: PostgresInspection
  readonly #accept: Accept
  readonly #servers: Server[] = []
  readonly #closings: Array<Promise<unknown>> = []
  #unix: UnixSocket | null = null
  #port = DEFAULT_ADDRESS.port
  #accepted = 0

  constructor(inspection: PostgresInspection, accept: Accept) {
    this.#inspection = inspection
    this.#accept = accept
  }

  /** @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE, ERR_OPTION_INVALID */
  async open(): Promise<void> {
    const { listen, socketDir, sharePort } = this.#inspection.options.postgres
    if (sharePort && process.platform !== 'linux')
      throw new MeshError('ERR_OPTION_INVALID', 'nodes can share a port only on Linux', {
        nextStep: 'Leave out postgres.sharePort, and give clients the ports of several nodes.',
      })
    if (listen !== 'off')
      await this.#openPort(sharePort && listen === 'auto' ? DEFAULT_ADDRESS : listen)
    if (socketDir !== null) await this.#openSocket(socketDir)
  }

  /** Takes no new client. The connected ones stay. */
  async stop(): Promise<void> {
    const { log } = this.#inspection
    await this.#unix
      ?.leave()
      .catch((err: unknown) => log.warn({ err }, 'the socket was not removed'))
    await this.#acceptWaiting()
    for (const server of this.#servers.splice(0))
      this.#closings.push(new Promise((resolve) => server.close(resolve)))
  }

  /** Resolves when the last client has left, after `stop`. */
  async untilUnused(): Promise<void> {
    await Promise.all(this.#closings)
  }

  /** The kernel would reset these connections, and their clients would try no other node. */
  async #acceptWaiting(): Promise<void> {
    const last = this.#accepted + LAST_ACCEPTS_MAX
    await nextTurn()
    for (let seen = -1; seen < this.#accepted && seen < last; await nextTurn())
      seen = this.#accepted
  }

  async #openPort(listen: HostPort | 'auto'): Promise<void> {
    const inspection = this.#inspection
    const { log, formerPorts, options } = inspection
    const reusePort = options.postgres.sharePort
    const server = this.#createServer(false)
    await listenAndFollow({
      serverName: 'PostgreSQL protocol',
      flag: '--postgres-listen',
      listen,
      defaultAddress: { ...DEFAULT_ADDRESS, port: formerPorts.postgres ?? DEFAULT_ADDRESS.port },
      log,
      open: (address) => once(server.listen({ ...address, reusePort }), 'listening'),
      server,
      reusePort,
      node: inspection,
      announce: async (bound) => {
        const address = writeHostPort(bound)
        this.#port = bound.port
        await inspection.announcePostgres(address)
        log.info({ address }, `Serving PostgreSQL clients on ${address}`)
      },
    })
  }

  async #openSocket(folder: string): Promise<void> {
    const { log, options } = this.#inspection
    // The first login must not wait for the native library.
    if (await canTellUsers()) await loadUnixOwners()
    const server = this.#createServer(true)
    this.#unix = new UnixSocket(folder, this.#port, log)
    const { path } = this.#unix
    await this.#unix.open(server, options.postgres.sharePort)
    guardServer(server)
    server.on('error', (err) => log.warn({ err }, `${path} could not accept a connection`))
    log.info({ path }, `Serving PostgreSQL clients at ${path}`)
  }

  #createServer(isUnix: boolean): Server {
    const tcp = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
    const server = createServer(isUnix ? {} : tcp, (accepted) => {
      const socket = readDirectly(accepted)
      // A client may reset its connection while the code loads. A `close` event follows.
      socket.on('error', () => undefined)
      this.#accepted++
      this.#accept(socket, isUnix)
    })
    this.#servers.push(server)
    return server
  }
}
