/** Opens the port of a server for clients. */
import type { Server } from 'node:net'
import { MeshError } from '../../base/errors.ts'
import type { HostPort } from '../../base/options/values.ts'
import type { Log } from '../../base/log.ts'
import { guardServer } from '../../base/streams/guarded-events.ts'

export interface ListenDeps {
  /** Name of the server in errors and the log, such as `HTTP`. */
  readonly serverName: string
  readonly flag: string
  /** `auto` means the default address, or a free port on its host if the port is taken. */
  readonly listen: HostPort | 'auto'
  readonly defaultAddress: HostPort
  readonly log: Log
  readonly server: Pick<Server, 'address' | 'on' | 'emit'>
  open(address: HostPort): Promise<unknown>
}

/** @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE */
export async function listenForClients(deps: ListenDeps): Promise<HostPort> {
  const { serverName, listen, defaultAddress, log, open, server } = deps
  const { host, port } = listen === 'auto' ? defaultAddress : listen
  try {
    await open({ host, port })
  } catch (error) {
    const isTaken = (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
    if (listen !== 'auto') throw explain(error as Error, isTaken, deps, listen)
    if (!isTaken) throw error
    await open({ host, port: 0 })
    log.info({ port }, `Port ${port} is in use, so ${serverName} listens on a free port`)
  }
  guardServer(server)
  // Accepting can fail, for example without free file descriptors. The server goes on listening.
  server.on('error', (error: NodeJS.ErrnoException) => {
    // A move to another address reports its own failure.
    if (error.syscall !== 'listen')
      log.warn({ err: error }, `${serverName} could not accept a connection: ${error.message}`)
  })
  const bound = server.address()
  return { host, port: typeof bound === 'object' && bound !== null ? bound.port : port }
}

function explain(
  cause: Error,
  isTaken: boolean,
  { serverName, flag }: ListenDeps,
  { host, port }: HostPort,
): MeshError {
  const init = { details: { host, port }, cause }
  return isTaken
    ? new MeshError(
        'ERR_PORT_BUSY',
        `${serverName} cannot listen on ${host}:${port}: port in use`,
        {
          ...init,
          nextStep: `Stop the program that uses the port, or choose another with ${flag}; port 0 picks a free one, off disables ${serverName}.`,
        },
      )
    : new MeshError(
        'ERR_ADDRESS_UNAVAILABLE',
        `${serverName} cannot listen on ${host}:${port}: ${cause.message}`,
        init,
      )
}
