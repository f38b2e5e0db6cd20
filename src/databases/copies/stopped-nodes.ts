/** Tells a peer whose node has stopped from one whose link may be dropping all packets. */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import type { RemoteCopiesDeps } from './remote-copies.ts'

const PEERS_MAX = 1_024

/** A node has stopped if it has said goodbye, or if its host refuses connections to its port. */
export function followStoppedNodes(
  mesh: Pick<Mesh, 'onConnection'>,
  members: RemoteCopiesDeps['members'],
): (peerId: string) => boolean {
  const isRefusing = new RecentMap<string, boolean>(PEERS_MAX)
  mesh.onConnection(({ peerId, kind }) => {
    if (kind !== 'closed') isRefusing.set(peerId, kind === 'refused')
  })
  return (peerId) =>
    isRefusing.get(peerId) === true ||
    members
      .members()
      .every(({ signed, state }) => signed.record.peerId !== peerId || state === 'left')
}
