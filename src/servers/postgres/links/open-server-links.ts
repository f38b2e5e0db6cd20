/** Opens the plane that joins PostgreSQL clients' sessions with servers, here and at peers. */
import { TUNNEL_PROTOCOL } from '../wire/tunnel-frames.ts'
import { openPlane, type Stoppable } from '../../../base/closers.ts'
import type { Queries, QueriesNeeds } from '../../../queries/open-queries.ts'
import { ServedTunnels } from './served-tunnels.ts'
import { ServerPlaces } from './server-targets.ts'
import { Tunnels, TUNNELS_MAX } from './tunnels.ts'

export interface ServerLinksNeeds extends QueriesNeeds {
  readonly queries: Queries
}

export interface ServerLinksPlane extends Stoppable {
  readonly places: ServerPlaces
  readonly served: ServedTunnels
  counters(): Readonly<Record<string, number>>
}

export async function openServerLinks(needs: ServerLinksNeeds): Promise<ServerLinksPlane> {
  const { engines, membership, peers, queries, clock, log } = needs
  return await openPlane(log, async (closers) => {
    const { mesh, nameOf, self, permissions, partitions } = membership
    const tunnels = new Tunnels({ streams: mesh, nameOf, clock })
    closers.add('sessions at other nodes', () => tunnels.stop())
    membership.listeners.add({ handleUnreachable: (peerId) => tunnels.handlePeerDown(peerId) })
    const served = new ServedTunnels({
      engines: engines.engines,
      permissions,
      refusalOf: (access) => partitions.refusalOf(access),
      selfName: self.name,
      clock,
    })
    closers.add('sessions of other nodes', () => served.stop())
    engines.listeners.add({ handleOffers: () => served.recheck() })
    await mesh.handle(TUNNEL_PROTOCOL, (stream) => served.accept(stream), {
      // A peer may have two connections while keys change.
      inboundStreamsMax: 2 * TUNNELS_MAX,
      isDirect: true,
    })
    const places = new ServerPlaces({
      engines: engines.engines,
      engineKinds: (database) => peers.directory.engineKinds(database),
      localView: (database) => peers.directory.localView(database),
      peerViews: (database) => peers.directory.peerViews(database),
      placement: queries.service.placement,
      accessOf: (database, sql) => queries.service.accessOf(database, sql),
      sessions: queries.service.sessions,
      tunnels,
      handleRefusal: (peerId, error) => peers.refusals.handleRefusal(peerId, error),
      clock,
    })
    return { places, served, counters: () => ({ ...tunnels.counters, lent: served.lent }) }
  })
}
