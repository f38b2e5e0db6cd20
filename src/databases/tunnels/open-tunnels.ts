/** Opens the tunnels through which nodes lend each other connections to PostgreSQL servers. */
import { openPlane, type Stoppable } from '../../base/closers.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { Engines } from '../local/open-engines.ts'
import { SERVED_PER_PEER_MAX, ServedTunnels } from './served-tunnels.ts'
import { TUNNELS_PROTOCOL } from './tunnel-frames.ts'
import { Tunnels } from './tunnels.ts'

export interface TunnelsDeps extends Pick<PlaneDeps, 'clock' | 'log'> {
  readonly options: { readonly queryTransport: 'auto' | 'libp2p' }
  readonly engines: Pick<Engines, 'engines'>
  readonly membership: MembershipPlane
}

export interface TunnelsPlane extends Stoppable {
  readonly toPeers: Pick<Tunnels, 'take'>
  readonly served: ServedTunnels
  counters(): Readonly<Record<string, number>>
}

export async function openTunnels(deps: TunnelsDeps): Promise<TunnelsPlane> {
  const { engines, membership, clock, log } = deps
  return await openPlane(log, async (closers) => {
    const { mesh, nameOf, self, permissions, partitions } = membership
    const open = mesh.openShared.bind(mesh)
    const streams =
      deps.options.queryTransport === 'auto'
        ? { open, openAlone: mesh.openAlone.bind(mesh) }
        : { open }
    const toPeers = new Tunnels({ streams, nameOf, clock, log })
    closers.add('sessions at other nodes', () => toPeers.stop())
    membership.listeners.add({ handleUnreachable: (peerId) => toPeers.handlePeerDown(peerId) })
    const served = new ServedTunnels({
      engines: engines.engines,
      permissions,
      refusalOf: (access) => partitions.refusalOf(access),
      selfName: self.name,
      clock,
    })
    closers.add('sessions of other nodes', () => served.stop())
    const limits = { inboundStreamsMax: SERVED_PER_PEER_MAX, isDirect: true }
    await mesh.handle(TUNNELS_PROTOCOL, served.accept, limits)
    return { toPeers, served, counters: () => ({ ...toPeers.counters, lent: served.borrowed }) }
  })
}
