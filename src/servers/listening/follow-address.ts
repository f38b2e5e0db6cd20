/** Opens the port of a server, and moves it when its address comes late or is replaced. */
import { once } from 'node:events'
import { Server } from 'node:net'
import type { HostPort } from '../../base/options/values.ts'
import type { Clock } from '../../base/time/clock.ts'
import { AddressWatch, firstHost } from '../../mesh/transport/address-watch.ts'
import { hostAddresses, reasonForIpv6 } from '../../mesh/transport/host-addresses.ts'
import { followListenHost } from '../../mesh/transport/named-address.ts'
import type { TransportOptions } from '../../mesh/transport/options.ts'
import { type ListenDeps, listenForClients } from './listen.ts'

interface FollowDeps extends ListenDeps {
  readonly server: Server
  readonly reusePort?: boolean
  readonly node: {
    readonly dataDir: string
    readonly clock: Clock
    readonly options: Pick<TransportOptions, 'advertise'>
    onClose(name: string, close: () => Promise<void>): void
  }
  /** Called with the first address and with each later one. */
  announce(address: HostPort): Promise<void>
}

/**
 * Widens `0.0.0.0` to both IP versions if other hosts come by IPv6. A server beyond loopback
 * demands TLS and a login at each of its addresses.
 */
function widened({ listen, serverName, node, log }: FollowDeps): FollowDeps['listen'] {
  if (listen === 'auto' || listen.host !== '0.0.0.0') return listen
  const reason = reasonForIpv6(node.options.advertise?.host, hostAddresses())
  if (reason === null) return listen
  log.info({ host: listen.host }, `${reason}, so ${serverName} listens on [::], not ${listen.host}`)
  return { ...listen, host: '::' }
}

/** @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE */
export async function listenAndFollow(deps: FollowDeps): Promise<void> {
  const { flag, server, serverName, node, log, announce } = deps
  const listen = widened(deps)
  const { dataDir, clock } = node
  const choose =
    listen === 'auto' ? null : await followListenHost(listen.host, { flag, dataDir, log })
  if (listen === 'auto' || choose === null)
    return await announce(await listenForClients({ ...deps, listen }))
  const first = { ...listen, host: await firstHost(listen.host, choose, log) }
  let bound = await listenForClients({ ...deps, listen: first })
  let isClosed = false
  /** True from the close of the old port until the new one is open. */
  let isMoving = false
  const check = async (): Promise<boolean> => {
    const host = await choose()
    if (host === null) return false
    if (isClosed || (!isMoving && (host === bound.host || !server.listening))) return true
    isMoving = true
    // The close() of an HTTP server would also end its idle connections.
    if (server.listening) Server.prototype.close.call(server)
    await once(server.listen({ ...bound, host, reusePort: deps.reusePort }), 'listening')
    isMoving = false
    bound = { ...bound, host }
    await announce(bound)
    return true
  }
  const watch = new AddressWatch({ check, clock, log })
  node.onClose(`address of ${serverName}`, () => {
    isClosed = true
    watch.stop()
    return Promise.resolve()
  })
  await announce(bound)
  watch.start()
}
