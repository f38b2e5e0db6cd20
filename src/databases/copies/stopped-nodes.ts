/** Tells a peer whose node has stopped from one whose link may be dropping all packets. */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import type { RemoteCopiesDeps } from './remote-copies.ts'

const PEERS_MAX = 1_024

/**
 * A node has stopped if it has said goodbye, or if its host refuses connections to its port.
 * `unknown` is for one that is not in the table, and may have left long ago.
 */
export function followStoppedNodes(
  mesh: Pick<Mesh, 'onConnection'>,
  members: RemoteCopiesDeps['members'],
): (peerId: string) => boolean | 'unknown' {
  const isRefusing = new RecentMap<string, boolean>(PEERS_MAX)
  mesh.onConnection(({ peerId, kind }) => {
    if (kind !== 'closed') isRefusing.set(peerId, kind === 'refused')
  })
  return (peerId) => {
    if (isRefusing.get(peerId) === true) return true
    const member = members.members().find(({ signed }) => signed.record.peerId === peerId)
    return member === undefined ? 'unknown' : member.state === 'left'
  }
}
